// Package timeseries has the commands TS.* of RedisTimeSeries 8.6.
//
// A value has these items, in this order:
//
//	time  a chunk of samples (chunk.go), named by the time of its last one: 8 bytes, big endian
//	0x80  the description: labels, the source, and the settings that only TS.INFO and DUMP need (description.go)
//	0x81  the rules of compaction, each with its open bucket; missing if there are none (rule.go)
//	0x82  the head: the newest samples, and all that TS.ADD needs (head.go)
//
// So a new sample changes one short item, a range finds its first chunk with one search, and old chunks can be cold.
//
// Invariant: the head has a sample, unless the series has none.
//
// Invariant: no command shows a sample that the retention has passed, or brings it back. So it does not matter when
// its chunk is removed, and a copy with other chunks behaves in the same way. A rule still counts such a sample in its
// bucket (compaction.go).
//
// # Rules
//
// A source names the destination of each rule, and the destination names its source. A rule counts only while both
// agree. So nothing has to follow a DEL, an expiry or a COPY. A name that has lost its partner goes with a later write.
//
// TS.CREATERULE needs the rights to both keys. After that the rule works for each user who may write the source.
package timeseries
