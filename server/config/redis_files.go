package config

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
