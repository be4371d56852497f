package commandgen

import (
	"slices"
	"strconv"

	"redoubt/fsm/syntax"
)

// maker returns a random value for an argument.
type maker func(*Generator) string

// makerOf finds the maker of an argument: among the samples of its form, by token and name, by name and type, by name,
// or by type. nil: there is none.
func makerOf(a *syntax.Argument, samples map[string][]string) maker {
	if usual := samples[a.Name]; usual != nil {
		odd := map[string][]string{"integer": oddIntegers, "double": oddFloats, "string": {""}}[a.Kind]
		return either(oneOf(usual...), odd)
	}
	for _, name := range []string{a.Token + " " + a.Name, a.Name + ":" + a.Kind, a.Name, ":" + a.Kind} {
		if m := makers[name]; m != nil {
			return m
		}
	}
	return nil
}

// makers has few entries on purpose: other arguments with a numeric type get a small number. No
// value makes a server allocate much memory or wait for long.
var makers = map[string]maker{
	":key":     (*Generator).anyKey,
	":integer": either(small, oddIntegers),
	":double": either(oneOf("0.5", "-0.25", "1e2", "3", "0.1", "-3.0e-3", "1e20", "-1e-20", "0", "-7", "1.5"),
		oddFloats),
	":pattern": oneOf("*", "*1", "?*", "[a-m]*", "[^s]*", "s*", "*i*", "", `\s*`,
		"[s", "**", "[z-a]*", `\`, "[]", "*}"),

	"value": stored, "arg": stored, "numkeys": repeats, "numfields": repeats, "numids": repeats,
	"numvalues": repeats, "ifeq-value": stored, "ifne-value": stored, "ifdeq-digest": digest, "ifdne-digest": digest,
	"element": member, "pivot": member, "field": member, "member": member, "member1": member, "member2": member,

	"channel": oneOf("news", "news.1"), "shardchannel": (*Generator).anyKey, "message": oneOf("hello", ""),

	// Arguments of sorted sets and streams.
	"start:string": oneOf(bounds...), "stop:string": oneOf(bounds...), "end:string": oneOf(bounds...),
	"min:string": oneOf(bounds...), "max:string": oneOf(bounds...),
	"min:double": oneOf("-inf", "-3", "(1", "0", "1"), "max:double": oneOf("inf", "+inf", "3", "(1", "1"),
	"weight": either(oneOf("1", "2", "-1", "0.5", "0"), oddFloats),
	"id":     oneOf("0", "1", "1-1", "2-0", "3-*", "5"), "last-id": oneOf("5", "7-1"),
	"max-deleted-id": oneOf("0", "1-1", "6"), "threshold": between(0, 5),
	"owner": oneOf("anna", "bob"), "command": oneOf("INCR", "INCR", "INCR", "GET", "DEL"),
	"argument": (*Generator).anyKey,
	"request-id": func(g *Generator) string { // few different ids, so that requests are repeated
		return strconv.FormatInt(g.MomentMs()/10_000*10_000, 10) + "-" + pick(g.rng, "a", "b", "c", "d", "e", "f")
	},
	"group": oneOf("g1", "g2"), "consumer": oneOf("c1", "c2"), "lastid": oneOf("0", "1", "1-1", "2-0", "3-*", "5"),
	"pid": oneOf("p1", "p2"), "iid": oneOf("i1", "i2", "i3"), "stream-id": oneOf("1", "1-1", "2-0", "5"),
	"idmp-duration": either(oneOf("5000", "9000"), oddIntegers[:12]),
	"idmp-maxsize":  either(between(1, 3), oddIntegers),
	"lowerbound":    either(small, slices.Concat(oddIntegers, oddFloats)),
	"upperbound":    either(small, slices.Concat(oddIntegers, oddFloats)),
	"min-idle-time": oneOf("0", "1000000"), "BLOCK milliseconds": oneOf("1", "5"),

	// Places that are not at the edge of the map, and areas that do not reach around it.
	"longitude": either(oneOf("13.361389", "15.087269", "0.5", "13.5"), []string{"181", "-180.5", "x", "", "inf"}),
	"latitude":  either(oneOf("38.115556", "37.502669", "0.25", "-37"), []string{"86", "-85.1", "x", "", "nan"}),
	"radius":    either(oneOf("200", "170", "0.5", "0", "1000"), []string{"-1", "x", ""}),
	"width":     either(oneOf("400", "300", "0.5", "0"), []string{"-1", "x", ""}),
	"height":    either(oneOf("400", "150", "0.5", "0"), []string{"-1", "x", ""}),

	"username": oneOf("ann", "bob"), "line": oneOf("user ann on ~a* +@read", "user bob nopass", "user"),
	"rule": oneOf("on", "off", "nopass", "resetpass", "~a*", "%R~b*", "allkeys", "resetkeys", "&news",
		"+@all", "-@all", "+@read", "-@string", "+get", "-set", "+config|get", "(~c +get)", "reset", "+nosuch"),

	"parameter": oneOf("hash-max-listpack-entries", "zset-max-listpack-value",
		"set-max-intset-entries", "list-compress-depth"),

	"serialized-value": either(oneOf(dumped...), []string{"", "x", dumped[0] + "x"}),

	"script": oneOf("return ARGV", "return redis.call('INCR', KEYS[1])", "error('no')", "return (", ""),
	"sha1":   oneOf(nameOf("return ARGV"), nameOf("unknown"), "x"), "function": oneOf("words", "WORDS", "nosuch"),
	"function-code": oneOf(runLibrary, runLibrary,
		"#!lua name=other\nredis.register_function('f', redis.log)", "#!lua name=lib\nlocal x", "return 1"),
	"library-name": oneOf("lib", "other", "nosuch"), "library-name-pattern": oneOf("lib", "l*", "o?her", ""),

	"seconds":                func(g *Generator) string { return g.time(1+g.DurationMs()/1000, oddTimes) },
	"milliseconds":           func(g *Generator) string { return g.time(g.DurationMs(), oddTimes) },
	"ttl":                    func(g *Generator) string { return g.time(g.DurationMs(), oddTimes) },
	"unix-time-seconds":      func(g *Generator) string { return g.time(max(g.MomentMs()/1000, 1), oddTimes) },
	"unix-time-milliseconds": func(g *Generator) string { return g.time(g.MomentMs(), oddTimes) },
	"timeout":                either(oneOf("0.001", "0.01"), []string{"-1", "x", "", "nan"}),

	"db": database, "destination-db": database, "index1": database, "index2": database,

	"offset": either(between(0, 40),
		[]string{"-1", "x", "", "4294967296", "9223372036854775807", "#1", "#", "#-1", "#9223372036854775807", "300"}),
	"slot":          either(between(0, 16383), []string{"-1", "16384", "x", ""}),
	"count":         either(between(1, 20), []string{"0", "-1", "-3", "x", "", "1.5", "9223372036854775808"}),
	"rank":          either(between(-3, 3), oddIntegers),
	"num-matches":   either(between(0, 4), oddIntegers),
	"cursor":        either(oneOf("0"), []string{"x", "-1", "", "99999999999999999999999", "1 ", "7"}),
	"type":          oneOf("string", "STRING", "list", "set", "zset", "hash", "stream", "nosuch"),
	"bit":           either(between(0, 1), oddIntegers),
	"value:integer": either(oneOf("0", "1", "0", "1", "-5", "100"), oddIntegers), // for SETBIT and BITFIELD
	"encoding": either(func(g *Generator) string { return pick(g.rng, "u", "i") + g.number(1, 63) },
		[]string{"u64", "i64", "i65", "u0", "i", "x8", "U8", "u08", "u-1", ""}),
}

// either returns a usual value. In odd commands it sometimes returns an odd one.
func either(usual maker, odd []string) maker {
	return func(g *Generator) string {
		if g.odd && g.rng.IntN(2) == 0 {
			return pick(g.rng, odd...)
		}
		return usual(g)
	}
}

func oneOf(choices ...string) maker {
	return func(g *Generator) string { return pick(g.rng, choices...) }
}

func between(from, to int) maker {
	return func(g *Generator) string { return g.number(from, to) }
}

func small(g *Generator) string { return g.number(-20, 20) }

func repeats(g *Generator) string { return g.number(g.repeats, g.repeats) }

func database(g *Generator) string {
	return either(between(0, g.Databases-1), []string{"-1", "x", "", "16", "99999999999999999999", "4294967296"})(g)
}

// stored returns a string or, for every second key, a number.
func stored(g *Generator) string {
	if n := len(g.key); n > 0 && g.key[n-1]%2 == 0 {
		if g.odd {
			return pick(g.rng, pick(g.rng, oddIntegers, oddFloats)...)
		}
		return small(g)
	}
	return g.Value()
}

// digest returns the reply of DIGEST for the string "1" or for an empty string.
func digest(g *Generator) string {
	return either(oneOf("65cd25028f98f158", "2D06800538D394C2"), []string{"", "x", "65cd25028f98f15x"})(g)
}

// member returns an element of a collection. There are few, so that commands find existing
// ones.
func member(g *Generator) string {
	if g.rng.IntN(8) == 0 {
		return g.Value()
	}
	return pick(g.rng, "a", "b", "c", "d", "1", "2", "-3")
}

func (g *Generator) time(usual int64, odd []string) string {
	return either(func(*Generator) string { return strconv.FormatInt(usual, 10) }, odd)(g)
}

// dumped contains the replies of Redis 7.0 to DUMP for a string, a list and a sorted set.
var dumped = []string{
	"\x00\x01b\n\x00\x16$\xb8\x91\xa6\xe3\x12\x83",
	"\x12\x01\x02\x0c\x0c\x00\x00\x00\x02\x00\x81a\x02\x01\x01\xff\n\x00\x94\x96+#\xac\x17\xaa\x85",
	"\x11\x14\x14\x00\x00\x00\x04\x00\x81a\x02\x01\x01\x81b\x02\x832.5\x04\xff\n\x00\xd4Ln\xa4\xf6D\xd9\xd7",
}

// bounds are limits of ranges of members, scores or ids.
var bounds = []string{"-", "+", "0", "1", "-1", "2", "(1", "[a", "(c", "[d", "1-1", "(2-0"}

// Numbers at and beyond the limits.
var (
	oddIntegers = []string{
		"0", "-0", "+1", "01", " 1", "1 ", "", "x", "1.5", "1e3", "0x10", "16", "4294967296", "-2147483649",
		"9223372036854775807", "9223372036854775806", "-9223372036854775808",
		"9223372036854775808", "-9223372036854775809",
		"4611686018427387904", "99999999999999999999", "9223372036854775807000",
	}
	oddFloats = []string{
		"-0", "123456789.123456789", "0.3333333333333333333", "1e17",
		"1e308", "1e4931", "1.1e4932", "1e4933", "1e-4940", "1e-5000",
		"inf", "-inf", "+Infinity", "infinit", "nan", "-nan",
		"0x1p4", "0x.1", "0x", "1p5", "0b1", "1e", ".5", "5.", "1e400",
		"1.7976931348623157e308", "18446744073709551617", "9223372036854775807",
		"1_0", " 1", "1 ", "", "x", "--1", "1e-17", "5e-18",
		"0.00000000000000000049", "99999999999999999.99999999999999999",
	}
	// oddTimes are never in the near future.
	oddTimes = []string{
		"0", "-1", "-0", "+1", "", "x", "1.5", "9223372036854775807", "-9223372036854775808", "9223372036854775808",
		"9223372036854775", "9223372036854776", "-9223372036854775", "-9223372036854776", "4611686018427387904",
		"9223370000000000", "99999999999999999999",
	}
)
