package lua

// callOrAssignment reads a statement that begins with an expression.
func (c *compiler) callOrAssignment() {
	e := c.suffixed()
	if e.kind == exprCall {
		c.p.code[e.info] = c.p.code[e.info].withC(1) // no results
		return
	}
	places := []expr{e}
	for c.isPlace(&places[len(places)-1]); c.accept(','); c.isPlace(&places[len(places)-1]) {
		next := c.suffixed()
		if next.kind == exprLocal {
			c.protect(places, next.info)
		}
		places = append(places, next)
		c.limit(len(places)-1, maxNesting-*c.nesting, "variables in assignment")
	}
	c.expect('=')
	n, value := c.list()
	if n == len(places) {
		c.oneResult(&value)
		c.store(&places[n-1], &value)
		places = places[:n-1]
	} else {
		c.adjust(len(places), n, &value)
		if n > len(places) {
			c.free -= n - len(places)
		}
	}
	for i := len(places) - 1; i >= 0; i-- {
		value = newExpr(exprRegister, c.free-1)
		c.store(&places[i], &value)
	}
}

func (c *compiler) isPlace(e *expr) {
	if e.kind < exprLocal || e.kind > exprIndex {
		c.failHere("syntax error")
	}
}

// protect handles statements such as a, t[a] = …. If the statement assigns to a variable that
// an earlier place uses, that place gets a copy of the variable.
func (c *compiler) protect(places []expr, variable int) {
	copied := c.free
	found := false
	for i := range places {
		t := &places[i]
		if (t.kind == exprField || t.kind == exprIndex) && t.info == variable {
			t.info, found = copied, true
		}
		if t.kind == exprIndex && t.key == variable {
			t.key, found = copied, true
		}
	}
	if found {
		c.emit(opMove, copied, variable, 0, 0)
		c.reserve(1)
	}
}
