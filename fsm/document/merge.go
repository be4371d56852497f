package document

// Merge applies a merge patch (RFC 7396) to a node.
func (e *Editor) Merge(target, patch Node) {
	if !patch.isObject() || !target.isObject() {
		e.Replace(target, Compact(e.edit, e.appendPatch(nil, patch)))
		return
	}
	find := target.memberFinder(patch)
	added := Append(e.edit, nil, "{")
	for member := range patch.Children() {
		switch old, found := find(member.label()); {
		case found && member.Type() == Null:
			e.Remove(old)
		case found:
			e.Merge(old, member)
		default:
			added = e.appendMember(added, member)
		}
	}
	if len(added) > len("{") {
		e.Insert(target, AtEnd, Compact(e.edit, Append(e.edit, added, "}")))
	}
}

// appendPatch appends what a patch makes of nothing: its objects lose the members that are null.
func (e *Editor) appendPatch(dst []byte, patch Node) []byte {
	if !patch.isObject() {
		return Append(e.edit, dst, patch.value())
	}
	dst = Append(e.edit, dst, "{")
	for member := range patch.Children() {
		dst = e.appendMember(dst, member)
	}
	return Append(e.edit, dst, "}")
}

// appendMember is appendPatch for a member. dst ends inside an object.
func (e *Editor) appendMember(dst []byte, member Node) []byte {
	if member.Type() == Null {
		return dst
	}
	if dst[len(dst)-1] != '{' {
		dst = Append(e.edit, dst, ",")
	}
	dst = Append(e.edit, dst, member.label())
	return e.appendPatch(dst, member)
}
