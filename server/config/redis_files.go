package config

import (
	"slices"
	"strconv"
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

// SavePoint asks for a save when so many seconds have passed since the last one, and there were so many changes.
type SavePoint struct{ Seconds, Changes int64 }

// SavePoints returns the parameter save. The caller owns the slice.
func (s *Settings) SavePoints() (points []SavePoint) {
	for pair := range slices.Chunk(strings.Fields(s.savePointsText()), 2) {
		seconds, _ := strconv.ParseInt(pair[0], 10, 64) // the form has checked both
		changes, _ := strconv.ParseInt(pair[1], 10, 64)
		points = append(points, SavePoint{seconds, changes})
	}
	return points
}

func (s *Settings) savePointsText() string {
	text, isGiven := s.ofRedis["save"]
	if !isGiven && s.AsRedis {
		return "3600 1 300 100 60 10000" // the default of Redis since 6.2
	}
	return text
}

// SavesAtStop reports whether Redis would write its RDB file at a clean stop. It does unless save is empty.
func (s *Settings) SavesAtStop() bool {
	points, isGiven := s.ofRedis["save"]
	onSignals := strings.Fields(s.ofRedis["shutdown-on-sigterm"] + " " + s.ofRedis["shutdown-on-sigint"])
	return !isGiven || points != "" || slices.Contains(onSignals, "save")
}
