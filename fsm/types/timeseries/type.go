package timeseries

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes time series.
func Type() *datatype.Type {
	times := []string{"0", "1", "5", "9", "10", "11", "25", "100", "1000", "5000", "100000"}
	return &datatype.Type{
		Kind: 15, Level: 7, Name: "TSDB-TYPE", Title: "time series", Group: "timeseries", Module: "timeseries",
		Commands: append(writes(), reads()...), Info: "ts.info",
		Events: []string{
			"ts.add:dest", "ts.createrule:src", "ts.createrule:dest", "ts.deleterule:src", "ts.deleterule:dest",
		},
		Labels: eachTerm, Renamed: renamed,
		RDBVersion: rdbVersion, Save: save, Load: load, Content: content, Partners: partners,
		Samples: map[string][]string{
			"timestamp": append(times, "*"), "ts": times, "align": times,
			"from": append(times, "-", "-", "-"), "to": append(times, "+", "+", "+"),
			"value": {"0", "1", "2", "-7", "0.25", "21.3", "1e300", "nan"}, "min": {"0", "-10"}, "max": {"2", "100"},
			"retention": {"0", "50", "100000"}, "size": {"48", "4096"}, "duration": {"1", "10", "1000"},
			"max-time": {"0", "5"}, "max-change": {"0", "1.5"}, "count": {"1", "3", "100"},
			"policy": policyNames[1:], "aggregator": aggregationNames[1:], "reducer": {"sum", "max", "avg", "count"},
			"bucket-time": {"start", "mid", "end"}, "label": {"room", "kind"}, "text": {"a", "b"},
			"filter": {"room=a", "room=(a,b)", "room=(a,b)", "kind=b", "kind!=a", "kind=", "room!="},
		},
		Example: "redis.call('ts.create', KEYS[1], 'LABELS', 'room', 'a') " +
			"for i = 1, ARGV[1] / 11 do redis.call('ts.add', KEYS[1], i * 10, i / 7) end",
	}
}

const (
	since          = "8.0.0"
	ofSample       = "O(log N) for the series and for each of its rules, N being the number of samples"
	ofChunks       = "CHUNK_SIZE and ENCODING shape only DUMP and RDB files."
	settingsSyntax = "[RETENTION retention:integer] [CHUNK_SIZE size:integer] [DUPLICATE_POLICY policy] " +
		"[IGNORE max-time:integer max-change:double] "
	labelsSyntax = "[LABELS <label text> ...]"
	createSyntax = "[ENCODING <COMPRESSED | UNCOMPRESSED>] " + settingsSyntax + labelsSyntax
)

func writes() []datatype.Command {
	write := func(run func(datatype.Call), s command.Spec) datatype.Command {
		s.Class, s.Since = command.Write, since
		s.Flags |= command.FlagWrite
		if s.Frees == command.Never {
			s.Flags |= command.FlagDenyOOM
		}
		if s.KeySpecs == nil {
			s.KeySpecs = command.OneKey("RW access update")
		}
		return datatype.Command{Run: run, Spec: s}
	}
	const toLast = "key value:double [TIMESTAMP timestamp] " + createSyntax
	bothKeys := []command.KeySpec{{Flags: "RW access update", Index: 1, Last: 1, Step: 1}}
	return []datatype.Command{
		write(create, command.Spec{
			Name: "ts.create", Arity: -2, Categories: command.CategoryFast, Complexity: "O(1)",
			Syntax:  "key " + createSyntax,
			Summary: "Creates an empty time series.", Differences: ofChunks,
		}),
		write(alter, command.Spec{
			Name: "ts.alter", Arity: -2,
			Complexity: "O(N), N being the length of the expired part that a longer retention removes",
			Syntax:     "key " + settingsSyntax + labelsSyntax,
			Summary:    "Changes the settings or the labels of a time series.",
		}),
		write(add, command.Spec{
			Name: "ts.add", Arity: -4, Complexity: ofSample,
			Syntax:  "key timestamp value:double [ON_DUPLICATE policy] " + createSyntax,
			Summary: "Adds a sample to a time series, which it creates if necessary.",
		}),
		write(addMany, command.Spec{
			Name: "ts.madd", Arity: -4, Complexity: ofSample + ", for each sample",
			KeySpecs: []command.KeySpec{{Flags: "RW access update", Index: 1, Last: -1, Step: 3}},
			Syntax:   "<key timestamp value:double> ...", Summary: "Adds samples to time series that exist.",
		}),
		write(increase, command.Spec{
			Name: "ts.incrby", Arity: -3, Complexity: ofSample, Syntax: toLast,
			Summary: "Adds a sample that is higher than the last one by a value.",
		}),
		write(decrease, command.Spec{
			Name: "ts.decrby", Arity: -3, Complexity: ofSample, Syntax: toLast,
			Summary: "Adds a sample that is lower than the last one by a value.",
		}),
		write(del, command.Spec{
			Name: "ts.del", Arity: 4, Frees: command.Items, Syntax: "key from to",
			Complexity: ofSpan,
			Summary:    "Removes the samples between two times.",
		}),
		write(createRule, command.Spec{
			Name: "ts.createrule", Arity: -6, Flags: command.FlagFast, KeySpecs: bothKeys, Complexity: ofRules,
			Syntax:      "source:key destination:key AGGREGATION aggregator duration:integer [align:integer]",
			Summary:     "Creates a rule that aggregates the new samples of one time series into another one.",
			Differences: "The rule works for each user who may write the source.",
		}),
		write(deleteRule, command.Spec{
			Name: "ts.deleterule", Arity: 3, Frees: command.Items, Categories: command.CategoryFast, KeySpecs: bothKeys,
			Complexity: ofRules, Syntax: "source:key destination:key", Summary: "Removes a rule of compaction.",
		}),
	}
}

const (
	ofRules = "O(R), R being the number of rules of the source"
	ofSpan  = "O(log N + M), N being the length of the series, M the length of the range"
)

func reads() []datatype.Command {
	read := func(run func(datatype.Call), s command.Spec) datatype.Command {
		s.Class, s.Flags, s.Since = command.Read, command.FlagReadonly, since
		return datatype.Command{Run: run, Spec: s}
	}
	const (
		filters = "from to [LATEST] [FILTER_BY_TS <ts:integer ...>] [FILTER_BY_VALUE min:double max:double] "
		buckets = "[COUNT count:integer] " +
			"[[ALIGN align] AGGREGATION aggregator duration:integer [BUCKETTIMESTAMP bucket-time] [EMPTY]]"
		shown   = "[WITHLABELS | SELECTED_LABELS <label ...>] "
		many    = filters + shown + buckets + " FILTER <filter ...> [GROUPBY label REDUCE reducer]"
		ofLabel = "O(K), K being the number of series with the rarest label of the filter"
		hidden  = "It leaves out the series that the user may not read."
	)
	key := command.OneKey("RO access")
	return []datatype.Command{
		read(get, command.Spec{
			Name: "ts.get", Arity: -2, KeySpecs: key, Categories: command.CategoryFast, Complexity: "O(1)",
			Syntax: "key [LATEST]", Summary: "Returns the last sample of a time series.",
		}),
		read(info, command.Spec{
			Name: "ts.info", Arity: -2, KeySpecs: key, Categories: command.CategoryFast, Complexity: ofRules,
			Syntax: "key [DEBUG]", Summary: "Returns the settings, labels, rules and sizes of a time series.",
			Differences: "The memory and the chunks are those of redoubt.",
		}),
		read(forward, command.Spec{
			Name: "ts.range", Arity: -4, KeySpecs: key, Complexity: ofSpan, Syntax: "key " + filters + buckets,
			Summary: "Returns or aggregates the samples between two times.",
		}),
		read(backward, command.Spec{
			Name: "ts.revrange", Arity: -4, KeySpecs: key, Complexity: ofSpan, Syntax: "key " + filters + buckets,
			Summary: "Returns or aggregates the samples between two times, the latest first.",
		}),
		read(queryIndex, command.Spec{
			Name: "ts.queryindex", Arity: -2, Complexity: ofLabel, Syntax: "filter ...",
			Summary: "Returns the keys of the time series whose labels match.", Differences: hidden,
		}),
		read(getMany, command.Spec{
			Name: "ts.mget", Arity: -3, Complexity: ofLabel, Syntax: "[LATEST] " + shown + "FILTER <filter ...>",
			Summary: "Returns the last sample of each time series whose labels match.", Differences: hidden,
		}),
		read(forwardMany, command.Spec{
			Name: "ts.mrange", Arity: -5, Complexity: ofLabel + "; and O(M), M being the length of the ranges",
			Syntax:  many,
			Summary: "Returns a range of each time series whose labels match.", Differences: hidden,
		}),
		read(backwardMany, command.Spec{
			Name: "ts.mrevrange", Arity: -5, Complexity: ofLabel + "; and O(M), M being the length of the ranges",
			Syntax:  many,
			Summary: "Returns a range of each time series whose labels match, the latest first.", Differences: hidden,
		}),
	}
}
