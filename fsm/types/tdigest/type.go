package tdigest

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes t-digests.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 12, Name: "TDIS-TYPE", Title: "t-digest", Group: "tdigest", Module: "bf",
		Commands: append(writes(), reads()...), Info: "tdigest.info",
		RDBVersion: rdbVersion, Save: save, Load: load, Content: content,
		Samples: map[string][]string{
			"compression":       {"1", "3", "100", "1000"},
			"value":             {"-7", "0", "0.1", "1", "2", "2.5", "3", "40", "1e20"},
			"quantile":          {"0", "0.01", "0.3", "0.5", "0.9", "1"},
			"low-cut-quantile":  {"0", "0.1", "0.5"},
			"high-cut-quantile": {"0.5", "0.8", "1"},
			"rank":              {"0", "1", "2", "5", "11", "1000"},
		},
		Example: "local n = math.ceil(ARGV[1] / 16) " +
			"redis.call('tdigest.create', KEYS[1], 'compression', math.min(n, 100000)) " +
			"for i = 1, n, 4 do redis.call('tdigest.add', KEYS[1], i, -i, i / 8, i * 3) end",
	}
}

const since = "8.0.0"

func writes() []datatype.Command {
	const flags = command.FlagWrite | command.FlagDenyOOM
	key := command.OneKey("RW access update")
	return []datatype.Command{
		{Run: create, Spec: command.Spec{
			Name: "tdigest.create", Arity: -2, Class: command.Write, Flags: flags | command.FlagFast, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key [COMPRESSION compression:integer]",
			Summary: "Creates an empty t-digest.", Differences: "The compression is at most 100,000.",
		}},
		{Run: reset, Spec: command.Spec{
			Name: "tdigest.reset", Arity: 2, Class: command.Write, Flags: flags | command.FlagFast, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key",
			Summary: "Removes all observations from a t-digest.",
		}},
		{Run: add, Spec: command.Spec{
			Name: "tdigest.add", Arity: -3, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(log(N)) on average for each value, N being the size of the digest",
			Syntax:  "key value:double ...",
			Summary: "Adds observations to a t-digest.", Differences: "A digest has at most 2^53 observations.",
		}},
		{Run: merge, Spec: command.Spec{
			Name: "tdigest.merge", Arity: -4, Class: command.Write, Flags: flags,
			KeySpecs: []command.KeySpec{key[0], {Flags: "RO access", Index: 2, Counted: true, Step: 1}},
			Since:    since, Complexity: "O(N*log(N)) for each key, N being the size of the digest",
			Syntax:  "destination:key numkeys:integer source:key ... [COMPRESSION compression:integer] [OVERRIDE]",
			Summary: "Adds the observations of t-digests to another one. Creates it if necessary.",
		}},
	}
}

func reads() []datatype.Command {
	const (
		flags      = command.FlagReadonly | command.FlagFast
		complexity = "O(N*log(N)), and O(N) for each argument, N being the size of the digest"
		ofOne      = "A digest with only one observation gives an estimate too."
	)
	key := command.OneKey("RO access")
	return []datatype.Command{
		{Run: minimum, Spec: command.Spec{
			Name: "tdigest.min", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the least observation of a t-digest.",
		}},
		{Run: maximum, Spec: command.Spec{
			Name: "tdigest.max", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the greatest observation of a t-digest.",
		}},
		{Run: quantile, Spec: command.Spec{
			Name: "tdigest.quantile", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: complexity, Syntax: "key quantile:double ...",
			Summary: "Estimates the value below which a fraction of the observations lies.", Differences: ofOne,
		}},
		{Run: cdf, Spec: command.Spec{
			Name: "tdigest.cdf", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: complexity, Syntax: "key value:double ...",
			Summary: "Estimates the fraction of observations below a value. Equal ones count half.", Differences: ofOne,
		}},
		{Run: rank, Spec: command.Spec{
			Name: "tdigest.rank", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: complexity, Syntax: "key value:double ...",
			Summary: "Estimates the number of observations below a value. Equal ones count half.", Differences: ofOne,
		}},
		{Run: reverseRank, Spec: command.Spec{
			Name: "tdigest.revrank", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: complexity, Syntax: "key value:double ...",
			Summary: "Estimates the number of observations above a value. Equal ones count half.", Differences: ofOne,
		}},
		{Run: byRank, Spec: command.Spec{
			Name: "tdigest.byrank", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: complexity, Syntax: "key rank:integer ...",
			Summary: "Estimates the observation with a rank. The least one has the rank 0.",
		}},
		{Run: byReverseRank, Spec: command.Spec{
			Name: "tdigest.byrevrank", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: complexity, Syntax: "key rank:integer ...",
			Summary: "Estimates the observation with a rank. The greatest one has the rank 0.",
		}},
		{Run: trimmedMean, Spec: command.Spec{
			Name: "tdigest.trimmed_mean", Arity: 4, Class: command.Read, Flags: command.FlagReadonly, KeySpecs: key,
			Since: since, Complexity: "O(N*log(N)), N being the size of the digest",
			Syntax:  "key low-cut-quantile:double high-cut-quantile:double",
			Summary: "Estimates the mean of the observations between two quantiles.", Differences: ofOne,
		}},
		{Run: info, Spec: command.Spec{
			Name: "tdigest.info", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key", Tips: []string{"dont_cache"},
			Summary:     "Describes a t-digest.",
			Differences: "Reads and DUMP do not compress the digest, so more of its nodes may be unmerged.",
		}},
	}
}
