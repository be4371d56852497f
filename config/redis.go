package config

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"redoubt/secure"
)

// Parameters returns what CONFIG GET shows of this node: the settings, some of them also under
// Redis's names, and fixed values that tools expect. It has only the secrets that CONFIG SET can change.
func (s *Settings) Parameters() map[string]string {
	host, port, _ := net.SplitHostPort(s.Addr)
	all := map[string]string{
		"appendonly": "yes", "cluster-enabled": "no", "daemonize": "no", "save": "",
		"appendfsync": "always", "bind": host, "dir": s.DataDir, "port": port, "tls-port": port,
	}
	if !s.Fsync {
		all["appendfsync"] = "no"
	}
	switch s.TLS {
	case secure.No:
		all["tls-port"] = "0"
	case secure.Yes:
		all["port"] = "0"
	}
	for _, row := range Rows() {
		if row.Live {
			all[row.Name] = s.redisText(row)
		} else if !row.Secret {
			all[row.Name] = s.Text(row)
		}
	}
	return all
}

// redisText is like Text, but sizes have no unit.
func (s *Settings) redisText(row Row) string {
	switch value := s.field(row).Interface().(type) {
	case int, int64:
		return fmt.Sprint(value)
	case ClientMemory:
		if value.Percent == 0 {
			return strconv.FormatInt(value.Bytes, 10)
		}
	case OutputLimits:
		class := func(l OutputLimit) string { return fmt.Sprint(l.HardBytes, l.SoftBytes, l.SoftSeconds) }
		return "normal " + class(value.Normal) + " slave " + class(value.Replica) + " pubsub " + class(value.Pubsub)
	}
	return s.Text(row)
}

// SetParameter does the work of CONFIG SET for one name. It returns Redis's reason for a refusal, or "".
func (s *Settings) SetParameter(name, value string) (why string, exists bool) {
	if row, _ := Find(name); row.Live {
		err := s.Set(row, value)
		if refusal, ok := errors.AsType[invalid](err); ok {
			return refusal.redis, true
		} else if err != nil {
			return err.Error(), true
		}
		return "", true
	}
	now, exists := s.Parameters()[name]
	if now != value { // tools often set the current value again
		why = "can't set immutable config"
	}
	return why, exists
}

// redisHints says what redoubt has instead of some settings of Redis.
var redisHints = map[string]string{
	"port":                 "redoubt has addr HOST:PORT",
	"bind":                 "redoubt has addr HOST:PORT",
	"tls-port":             "redoubt uses TLS on its normal ports: tls yes",
	"tls-cluster":          "redoubt uses TLS on its normal ports: tls yes",
	"tls-key-file-pass":    "write the key without a password: openssl pkey -in KEY -out FILE",
	"tls-client-cert-file": "a node also uses the certificate of tls-cert-file for connections to others",
	"tls-client-key-file":  "a node also uses the certificate of tls-cert-file for connections to others",
	"dir":                  "redoubt has data-dir DIR",
	"dbfilename":           "redoubt has data-dir DIR",
	"appendfsync":          "redoubt has fsync yes|no",
	"appendonly":           "redoubt has fsync yes|no",
	"loglevel":             "redoubt has log-level",
	"save":                 "redoubt has snapshot-bytes and snapshot-interval",
	"maxmemory-policy":     "it is a setting of the cluster: CONFIG SET maxmemory-policy, on any node",
}
