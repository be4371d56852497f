package command

var hashCommands = []*Spec{
	{
		Name: "hexists", Arity: 3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field",
		Summary: "Returns whether a hash has a field.",
	},
	{
		Name: "hget", Arity: 3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field",
		Summary: "Returns the value of a field in a hash.",
	},
	{
		Name: "hgetall", Arity: 2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: "O(N), N being the size of the hash", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all fields and values in a hash.",
	},
	{
		Name: "hkeys", Arity: 2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: "O(N), N being the size of the hash", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all fields in a hash.",
	},
	{
		Name: "hlen", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the number of fields in a hash.",
	},
	{
		Name: "hmget", Arity: -3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: "O(N), N being the number of fields asked for", Syntax: "key field ...",
		Summary: "Returns the values of several fields in a hash.",
	},
	{
		Name: "hrandfield", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "6.2.0", Complexity: "O(N), N being the number of fields returned",
		Syntax:  "key [count:integer [WITHVALUES]]",
		Tips:    varyingOutput,
		Summary: "Returns random fields of a hash.",
	},
	{
		Name: "hscan", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.8.0", Complexity: "O(1) for every call",
		Syntax:  "key cursor:integer [MATCH pattern:pattern] [COUNT count:integer] [NOVALUES]",
		Tips:    varyingOutput,
		Summary: "Iterates over the fields and values of a hash in steps.",
	},
	{
		Name: "hstrlen", Arity: 3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "3.2.0", Complexity: "O(1)", Syntax: "key field",
		Summary: "Returns the length of the value of a field.",
	},
	{
		Name: "hvals", Arity: 2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: "O(N), N being the size of the hash", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all values in a hash.",
	},

	{
		Name: "hdel", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW delete"),
		Frees: Items,
		Since: "2.0.0", Complexity: "O(N), N being the number of fields", Syntax: "key field ...",
		Summary: "Deletes fields of a hash. Deletes the hash with its last field.",
	},
	{
		Name: "hincrby", Arity: 4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field increment:integer",
		Summary: "Adds to the integer in a field of a hash. A missing field counts as 0.",
	},
	{
		Name: "hincrbyfloat", Arity: 4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "2.6.0", Complexity: "O(1)", Syntax: "key field increment:double",
		Summary: "Adds to the floating-point number in a field of a hash. A missing field counts as 0.",
	},
	{
		Name: "hmset", Arity: -4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "2.0.0", Complexity: "O(N), N being the number of fields", Syntax: "key <field value> ...",
		DeprecatedSince: "4.0.0", ReplacedBy: "`HSET` with multiple field-value pairs",
		Summary: "Sets fields of a hash.",
	},
	{
		Name: "hset", Arity: -4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "2.0.0", Complexity: "O(N), N being the number of fields", Syntax: "key <field value> ...",
		Summary: "Sets fields of a hash and returns how many are new.",
	},
	{
		Name: "hsetnx", Arity: 4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field value",
		Summary: "Sets a field of a hash unless it exists.",
	},
}

const (
	eachField  = "O(N), N being the number of fields"
	fieldWords = " FIELDS <numfields:integer field ...>"
)

func fieldExpiryWrite(name, time, summary string) *Spec {
	return &Spec{
		Name: name, Arity: -6, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "7.4.0", Complexity: eachField, Syntax: "key " + time + expireSyntax + fieldWords, Summary: summary,
	}
}

func fieldExpiryRead(name, summary string) *Spec {
	return &Spec{
		Name: name, Arity: -5, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "7.4.0", Complexity: eachField, Syntax: "key" + fieldWords, Summary: summary,
	}
}

func withClock(s *Spec) *Spec {
	s.NeedsClock, s.Tips = true, varyingOutput
	return s
}

var hashExpiryCommands = []*Spec{
	fieldExpiryWrite("hexpire", "seconds:integer", "Sets the time to live of fields of a hash in seconds."),
	fieldExpiryWrite("hpexpire", "milliseconds:integer", "Sets the time to live of fields of a hash in milliseconds."),
	fieldExpiryWrite("hexpireat", "unix-time-seconds:unix-time",
		"Sets the Unix time in seconds at which fields of a hash expire."),
	fieldExpiryWrite("hpexpireat", "unix-time-milliseconds:unix-time",
		"Sets the Unix time in milliseconds at which fields of a hash expire."),
	{
		Name: "hpersist", Arity: -5, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "7.4.0", Complexity: eachField, Syntax: "key" + fieldWords,
		Summary: "Removes the expiry from fields of a hash.",
	},

	withClock(fieldExpiryRead("httl", "Returns the time to live of fields of a hash in seconds.")),
	withClock(fieldExpiryRead("hpttl", "Returns the time to live of fields of a hash in milliseconds.")),
	fieldExpiryRead("hexpiretime", "Returns the Unix time in seconds at which fields of a hash expire."),
	fieldExpiryRead("hpexpiretime", "Returns the Unix time in milliseconds at which fields of a hash expire."),

	{
		Name: "hgetdel", Arity: -5, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees: Items,
		Since: "8.0.0", Complexity: eachField, Syntax: "key" + fieldWords,
		Summary: "Returns the values of fields and removes them.",
	},
	{
		Name: "hgetex", Arity: -5, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access update"),
		Frees: Later,
		Since: "8.0.0", Complexity: eachField, Syntax: "key [" + expiryWords + " | PERSIST]" + fieldWords,
		Summary: "Returns the values of fields and changes their expiry.",
	},
	{
		Name: "hsetex", Arity: -6, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "8.0.0", Complexity: eachField,
		Syntax:  "key [FNX | FXX] [" + expiryWords + " | KEEPTTL] FIELDS <numfields:integer <field value> ...>",
		Summary: "Sets fields of a hash with an expiry. Options require that all fields exist, or that none does.",
	},
}
