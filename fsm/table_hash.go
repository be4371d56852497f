package fsm

var hashCommands = []*Spec{
	{
		Name: "hexists", Arity: 3, Flags: fastRead, KeySpecs: oneKey("RO"), run: hexists,
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field",
		Summary: "Returns whether a hash has a field.",
	},
	{
		Name: "hget", Arity: 3, Flags: fastRead, KeySpecs: oneKey("RO access"), run: hget,
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field",
		Summary: "Returns the value of a field in a hash.",
	},
	{
		Name: "hgetall", Arity: 2, Flags: FlagReadonly, KeySpecs: oneKey("RO access"), run: hgetall,
		Since: "2.0.0", Complexity: "O(N), N being the size of the hash", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all fields and values in a hash.",
	},
	{
		Name: "hkeys", Arity: 2, Flags: FlagReadonly, KeySpecs: oneKey("RO access"), run: hkeys,
		Since: "2.0.0", Complexity: "O(N), N being the size of the hash", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all fields in a hash.",
	},
	{
		Name: "hlen", Arity: 2, Flags: fastRead, KeySpecs: oneKey("RO"), run: hlen,
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the number of fields in a hash.",
	},
	{
		Name: "hmget", Arity: -3, Flags: fastRead, KeySpecs: oneKey("RO access"), run: hmget,
		Since: "2.0.0", Complexity: "O(N), N being the number of fields asked for", Syntax: "key field ...",
		Summary: "Returns the values of several fields in a hash.",
	},
	{
		Name: "hrandfield", Arity: -2, Flags: FlagReadonly, KeySpecs: oneKey("RO access"), run: hrandfield,
		Since: "6.2.0", Complexity: "O(N), N being the number of fields returned", Syntax: "key [count:integer [WITHVALUES]]",
		Tips:    varyingOutput,
		Summary: "Returns random fields of a hash.",
	},
	{
		Name: "hscan", Arity: -3, Flags: FlagReadonly, KeySpecs: oneKey("RO access"), run: hscan,
		Since: "2.8.0", Complexity: "O(1) for every call", Syntax: "key cursor:integer [MATCH pattern:pattern] [COUNT count:integer] [NOVALUES]",
		Tips:    varyingOutput,
		Summary: "Iterates over the fields and values of a hash in steps.",
	},
	{
		Name: "hstrlen", Arity: 3, Flags: fastRead, KeySpecs: oneKey("RO"), run: hstrlen,
		Since: "3.2.0", Complexity: "O(1)", Syntax: "key field",
		Summary: "Returns the length of the value of a field.",
	},
	{
		Name: "hvals", Arity: 2, Flags: FlagReadonly, KeySpecs: oneKey("RO access"), run: hvals,
		Since: "2.0.0", Complexity: "O(N), N being the size of the hash", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all values in a hash.",
	},

	{
		Name: "hdel", Arity: -3, Flags: FlagWrite | FlagFast, KeySpecs: oneKey("RW delete"), run: hdel,
		Since: "2.0.0", Complexity: "O(N), N being the number of fields", Syntax: "key field ...",
		Summary: "Deletes fields of a hash. Deletes the hash with its last field.",
	},
	{
		Name: "hincrby", Arity: 4, Flags: fastWrite, KeySpecs: oneKey("RW access update"), run: hincrby,
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field increment:integer",
		Summary: "Adds to the integer in a field of a hash. A missing field counts as 0.",
	},
	{
		Name: "hincrbyfloat", Arity: 4, Flags: fastWrite, KeySpecs: oneKey("RW access update"), run: hincrbyfloat,
		Since: "2.6.0", Complexity: "O(1)", Syntax: "key field increment:double",
		Summary: "Adds to the floating-point number in a field of a hash. A missing field counts as 0.",
	},
	{
		Name: "hmset", Arity: -4, Flags: fastWrite, KeySpecs: oneKey("RW update"), run: hmset,
		Since: "2.0.0", Complexity: "O(N), N being the number of fields", Syntax: "key <field value> ...",
		DeprecatedSince: "4.0.0", ReplacedBy: "`HSET` with multiple field-value pairs",
		Summary: "Sets fields of a hash.",
	},
	{
		Name: "hset", Arity: -4, Flags: fastWrite, KeySpecs: oneKey("RW update"), run: hset,
		Since: "2.0.0", Complexity: "O(N), N being the number of fields", Syntax: "key <field value> ...",
		Summary: "Sets fields of a hash and returns how many are new.",
	},
	{
		Name: "hsetnx", Arity: 4, Flags: fastWrite, KeySpecs: oneKey("RW insert"), run: hsetnx,
		Since: "2.0.0", Complexity: "O(1)", Syntax: "key field value",
		Summary: "Sets a field of a hash unless it exists.",
	},
}
