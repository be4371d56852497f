package config

import (
	"fmt"
	"math"
	"time"

	"redoubt/changes"
	"redoubt/secure"
	"redoubt/server"
	"redoubt/setting"
)

// Settings has the value of every setting. [Settings.Rows] says what each one means.
type Settings struct {
	server.Values // settings that clients notice

	ID       string
	Addr     string
	PeerAddr string
	HTTPAddr string // "" = off
	Announce string // host:port@busport
	// ClusterAddr is for clients of Redis Cluster, "" = off. They reach it at ClusterAnnounce.
	ClusterAddr, ClusterAnnounce string
	DataDir                      string

	Cluster                 string
	Join                    string
	LostData                string // RefuseLost, ReplaceLost
	ClusterSecret           string
	ClusterSecretFile       string
	ClusterSecretSecond     string
	ClusterSecretSecondFile string
	HTTPToken               string

	// Modes of package secure: no, optional, yes.
	TLS, TLSReplication, TLSHTTP string
	TLSFiles                     secure.Files
	TLSAuthClients               string // also a mode
	TLSClientUser                string // UsersByPassword, UsersByName
	TLSProtocols                 string

	Fsync bool
	Reads string // linearizable, local

	Heartbeat          time.Duration
	ElectionTimeout    time.Duration
	MaxElectionTimeout time.Duration
	CommandTimeout     time.Duration
	ShutdownTimeout    time.Duration

	SnapshotBytes    int64
	SnapshotInterval time.Duration // 0 = only by size
	MinFreeBytes     int64
	ChangesRetention changes.Retention // zero = no feed

	ConfigFile string
	LogFormat  string // auto, text, json
	LogLevel   string // debug, info, warn, error
	Pprof      bool
}

// Values of lost-data.
const (
	RefuseLost  = "refuse"
	ReplaceLost = "replace"
)

// Values of tls-auth-clients-user.
const (
	UsersByPassword = "off"
	UsersByName     = "CN"
)

// protocols is a list in Redis's format: "TLSv1.2 TLSv1.3".
func protocols(p *string) setting.Value {
	v := setting.Text(p, "VERSIONS")
	v.Set = func(s string) error {
		*p = s
		_, err := secure.ParseProtocols(s)
		return err
	}
	return v
}

const minChangesBytes = 1 << 20

// retention is a size or a time.
func retention(p *changes.Retention) setting.Value {
	return setting.Value{
		Shape: "BYTES|DURATION",
		Text: func() string {
			if p.Age > 0 {
				return setting.FormatDuration(p.Age)
			}
			return setting.FormatBytes(p.Bytes)
		},
		Set: func(s string) error {
			var r changes.Retention
			err := setting.Bytes(&r.Bytes, 0, math.MaxInt64).Set(s)
			if err != nil {
				err = setting.Duration(&r.Age, time.Minute, 10*365*24*time.Hour).Set(s)
			}
			switch {
			case err != nil:
				return fmt.Errorf("%q is neither a size, such as 1gb, nor a time of at least 1m, such as 24h", s)
			case r.Bytes > 0 && r.Bytes < minChangesBytes:
				return fmt.Errorf("%s is less than the minimum of %s", s, setting.FormatBytes(minChangesBytes))
			}
			*p = r
			return nil
		},
	}
}
