package config

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/internal/tlsconf"
	"redoubt/replica/changes"
)

// TLSVersions is a list in Redis's format: "TLSv1.2 TLSv1.3".
type TLSVersions string

func (v *TLSVersions) UnmarshalText(text []byte) error {
	_, err := tlsconf.ParseProtocols(string(text))
	if err == nil {
		*v = TLSVersions(text)
	}
	return err
}

// Retention is a size or a time. The zero value means that there is no feed.
type Retention changes.Retention

const (
	minRetentionBytes = 1 << 20
	maxRetentionAge   = 10 * 365 * 24 * time.Hour
)

func (r *Retention) UnmarshalText(text []byte) error {
	bytes, isSize := fsm.ParseMemory(string(text))
	switch age, err := time.ParseDuration(strings.ToLower(string(text))); {
	case isSize && bytes > 0 && bytes < minRetentionBytes:
		return fmt.Errorf("%s is less than the minimum of %s", text, formatBytes(minRetentionBytes))
	case isSize:
		*r = Retention{Bytes: bytes}
	case err == nil && age >= time.Minute && age <= maxRetentionAge:
		*r = Retention{Age: age}
	default:
		return fmt.Errorf("%q is neither a size, such as 1gb, nor a time of at least 1m, such as 24h", text)
	}
	return nil
}

func (r Retention) String() string {
	if r.Age > 0 {
		return formatDuration(r.Age)
	}
	return formatBytes(r.Bytes)
}

// Names are the names of a cluster for SENTINEL.
type Names []string

// masterName is a valid name for SENTINEL, as in Redis.
var masterName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

func (n *Names) UnmarshalText(text []byte) error {
	var names Names
	for name := range strings.SplitSeq(string(text), ",") {
		name = strings.TrimSpace(name)
		if !masterName.MatchString(name) {
			return fmt.Errorf("%q is not a valid name: use letters, digits, '-', '_' and '.'", name)
		}
		names = append(names, name)
	}
	*n = names
	return nil
}

func (n Names) String() string { return strings.Join(n, ",") }

// RedisVersion is a version that a node reports as that of Redis.
type RedisVersion string

// versionNumbers are three, because libraries fail on any other form.
var versionNumbers = regexp.MustCompile(`^\d{1,3}\.\d{1,3}\.\d{1,3}$`)

func (v *RedisVersion) UnmarshalText(text []byte) error {
	if !versionNumbers.Match(text) {
		return fmt.Errorf("%q is not a version: write three numbers, such as 8.0.0", text)
	}
	*v = RedisVersion(text)
	return nil
}

// ClientMemory is the value of maxmemory-clients: a number of bytes, or a percentage of maxmemory.
// The zero value is no limit.
type ClientMemory struct {
	Bytes   int64
	Percent int
}

// UnmarshalText reads values such as "100mb" and "5%".
func (m *ClientMemory) UnmarshalText(text []byte) error {
	redis := "argument must be a memory or percent value"
	bytes, isSize := fsm.ParseMemory(string(text))
	digits, isPercent := strings.CutSuffix(string(text), "%")
	switch percent, err := strconv.Atoi(digits); {
	case isSize:
		*m = ClientMemory{Bytes: bytes}
		return nil
	case isPercent && percent > 100:
		redis = "percentage argument must be less or equal to 100"
	case isPercent && err == nil && percent >= 0:
		*m = ClientMemory{Percent: percent}
		return nil
	}
	return invalid{fmt.Sprintf("%q is neither a size, as 100mb, nor a percentage of maxmemory, as 5%%", text), redis}
}

func (m ClientMemory) String() string {
	if m.Percent > 0 {
		return strconv.Itoa(m.Percent) + "%"
	}
	return formatBytes(m.Bytes)
}

// OutputLimits limit the data that waits for a client, for each class of clients
// (client-output-buffer-limit).
type OutputLimits struct {
	Normal  OutputLimit
	Replica OutputLimit // not used, because nodes have a separate port
	Pubsub  OutputLimit // clients with subscriptions
}

// UnmarshalText changes the limits of the classes in text, for example "normal 256mb 0 0 pubsub 32mb
// 8mb 60". A size alone is the hard limit of normal clients.
func (l *OutputLimits) UnmarshalText(text []byte) error {
	refuse := func(why string) error {
		return invalid{why + " Write 256mb, or normal 256mb 0 0 pubsub 32mb 8mb 60", why}
	}
	words := strings.Fields(string(text))
	if _, isSize := fsm.ParseMemory(string(text)); isSize {
		words = []string{"normal", string(text), "0", "0"}
	}
	if len(words) == 0 || len(words)%4 != 0 {
		return refuse("Wrong number of arguments in buffer limit configuration.")
	}
	changed := *l
	classes := map[string]*OutputLimit{
		"normal":  &changed.Normal,
		"slave":   &changed.Replica,
		"replica": &changed.Replica,
		"pubsub":  &changed.Pubsub,
	}
	for ; len(words) > 0; words = words[4:] {
		class := classes[strings.ToLower(words[0])]
		if class == nil {
			return refuse("Invalid client class specified in buffer limit configuration.")
		}
		hard, ok1 := fsm.ParseMemory(words[1])
		soft, ok2 := fsm.ParseMemory(words[2])
		seconds, err := strconv.ParseUint(words[3], 10, 31)
		if !ok1 || !ok2 || err != nil || strconv.FormatUint(seconds, 10) != words[3] {
			return refuse("Error in hard, soft or soft_seconds setting in buffer limit configuration.")
		}
		*class = OutputLimit{hard, soft, int64(seconds)}
	}
	*l = changed
	return nil
}

func (l OutputLimits) String() string { return fmt.Sprintf("normal %v pubsub %v", l.Normal, l.Pubsub) }

// OutputLimit closes a client if more than HardBytes wait for it, or more than SoftBytes for longer
// than SoftSeconds. 0 bytes mean no limit.
type OutputLimit struct {
	HardBytes, SoftBytes int64
	SoftSeconds          int64
}

func (l OutputLimit) String() string {
	return fmt.Sprintf("%s %s %d", formatBytes(l.HardBytes), formatBytes(l.SoftBytes), l.SoftSeconds)
}

// Exceeds reports whether a client with this many waiting bytes must be closed. since is the time
// when they exceeded SoftBytes, or zero. Exceeds updates it.
func (l *OutputLimit) Exceeds(bytes int64, since *time.Time) bool {
	if l.HardBytes > 0 && bytes > l.HardBytes {
		return true
	}
	if l.SoftBytes == 0 || bytes <= l.SoftBytes {
		*since = time.Time{}
		return false
	}
	now := time.Now()
	if since.IsZero() {
		*since = now
	}
	return now.Sub(*since) > time.Duration(l.SoftSeconds)*time.Second
}
