package fsm

const (
	eachField  = "O(N), N being the number of fields"
	fieldWords = " FIELDS <numfields:integer field ...>"
)

func fieldExpiryWrite(name, time, summary string, run func(*call)) *Spec {
	return &Spec{
		Name: name, Arity: -6, Flags: fastWrite, KeySpecs: oneKey("RW update"), run: run,
		Since: "7.4.0", Complexity: eachField, Syntax: "key " + time + expireSyntax + fieldWords, Summary: summary,
	}
}

func fieldExpiryRead(name, summary string, run func(*call)) *Spec {
	return &Spec{
		Name: name, Arity: -5, Flags: fastRead, KeySpecs: oneKey("RO access"), run: run,
		Since: "7.4.0", Complexity: eachField, Syntax: "key" + fieldWords, Summary: summary,
	}
}

func withClock(s *Spec) *Spec {
	s.NeedsClock, s.Tips = true, varyingOutput
	return s
}

var hashExpiryCommands = []*Spec{
	fieldExpiryWrite("hexpire", "seconds:integer", "Sets the time to live of fields of a hash in seconds.", hexpire),
	fieldExpiryWrite("hpexpire", "milliseconds:integer", "Sets the time to live of fields of a hash in milliseconds.", hpexpire),
	fieldExpiryWrite("hexpireat", "unix-time-seconds:unix-time", "Sets the Unix time in seconds at which fields of a hash expire.", hexpireAt),
	fieldExpiryWrite("hpexpireat", "unix-time-milliseconds:unix-time", "Sets the Unix time in milliseconds at which fields of a hash expire.", hpexpireAt),
	{
		Name: "hpersist", Arity: -5, Flags: fastWrite, KeySpecs: oneKey("RW update"), run: hpersist,
		Since: "7.4.0", Complexity: eachField, Syntax: "key" + fieldWords,
		Summary: "Removes the expiry from fields of a hash.",
	},

	withClock(fieldExpiryRead("httl", "Returns the time to live of fields of a hash in seconds.", httl)),
	withClock(fieldExpiryRead("hpttl", "Returns the time to live of fields of a hash in milliseconds.", hpttl)),
	fieldExpiryRead("hexpiretime", "Returns the Unix time in seconds at which fields of a hash expire.", hexpireTime),
	fieldExpiryRead("hpexpiretime", "Returns the Unix time in milliseconds at which fields of a hash expire.", hpexpireTime),

	{
		Name: "hgetdel", Arity: -5, Flags: FlagWrite | FlagFast, KeySpecs: oneKey("RW access delete"), run: hgetdel,
		Since: "8.0.0", Complexity: eachField, Syntax: "key" + fieldWords,
		Summary: "Returns the values of fields and removes them.",
	},
	{
		Name: "hgetex", Arity: -5, Flags: FlagWrite | FlagFast, KeySpecs: oneKey("RW access update"), run: hgetex,
		Since: "8.0.0", Complexity: eachField, Syntax: "key [" + expiryWords + " | PERSIST]" + fieldWords,
		Summary: "Returns the values of fields and changes their expiry.",
	},
	{
		Name: "hsetex", Arity: -6, Flags: fastWrite, KeySpecs: oneKey("RW update"), run: hsetex,
		Since: "8.0.0", Complexity: eachField,
		Syntax:  "key [FNX | FXX] [" + expiryWords + " | KEEPTTL] FIELDS <numfields:integer <field value> ...>",
		Summary: "Sets fields of a hash with an expiry. Options require that all fields exist, or that none does.",
	},
}
