package config

import (
	"slices"
	"strings"
)

// RedisFiles has the parameters by which Redis chooses the files that it loads at its start.
type RedisFiles struct {
	AppendOnly     string // "yes", "no", or "" if the user did not give it
	DBFilename     string
	AppendFilename string
	AppendDirname  string
	LoadTruncated  bool // aof-load-truncated
}

// RedisFiles returns these parameters.
func (s *Settings) RedisFiles() RedisFiles {
	value := func(name string) string { return s.value(parameters()[name]) }
	return RedisFiles{
		AppendOnly:     s.ofRedis["appendonly"],
		DBFilename:     value("dbfilename"),
		AppendFilename: value("appendfilename"),
		AppendDirname:  value("appenddirname"),
		LoadTruncated:  value("aof-load-truncated") == "yes",
	}
}

// WritesAOF reports whether a Redis in the place of the node may load the AOF.
func (s *Settings) WritesAOF() bool {
	return s.ofRedis["appendonly"] == "yes" || s.ofRedis["appendonly"] == "" && s.imageHasAOF
}

// SavesAtStop reports whether Redis would write its RDB file at a clean stop. It does unless save is empty.
func (s *Settings) SavesAtStop() bool {
	points, isGiven := s.ofRedis["save"]
	onSignals := strings.Fields(s.ofRedis["shutdown-on-sigterm"] + " " + s.ofRedis["shutdown-on-sigint"])
	return !isGiven || points != "" || slices.Contains(onSignals, "save")
}
