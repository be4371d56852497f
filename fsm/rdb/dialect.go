package rdb

import (
	"fmt"
	"slices"
	"strings"
)

// Dialect names the servers that can load a file. The texts are stored.
type Dialect string

const (
	// Redis6 is for Redis 5 and 6, and for KeyDB. They have no libraries. Their streams do not count what was added
	// and read.
	Redis6 Dialect = "redis-6"
	// Redis7 is for Redis 7.0 to 8.6, and for Valkey up to 9.0. Only Redis 7.4 and newer accept hashes whose fields
	// expire.
	Redis7 Dialect = ""
	// Redis86 is Redis7 with Stream.IDMP. Only Redis 8.6 accepts a stream that has used it.
	Redis86 Dialect = "redis-8.6"
	// Redis88 is Redis7 with short backlens. It is for Redis since 8.8, and for Valkey since 9.1.
	Redis88 Dialect = "redis-8.8"
	// Redis88IDMP is Redis86 with short backlens.
	Redis88IDMP Dialect = "redis-8.8-idmp"
	// Valkey90 is for Valkey 9.0, which has its own form for hashes whose fields expire.
	Valkey90 Dialect = "valkey-9.0"
	// Valkey91 is Valkey90 with short backlens, for newer versions.
	Valkey91 Dialect = "valkey-9"
)

// dialectInfo is the auxiliary field in which our own files name their dialect, unless that is Redis7.
const dialectInfo = "redoubt-dialect"

// IsKnown reports whether d is one of the constants.
func (d Dialect) IsKnown() bool {
	return slices.Contains([]Dialect{Redis6, Redis7, Redis86, Redis88, Redis88IDMP, Valkey90, Valkey91}, d)
}

// IsValkey reports whether only Valkey can load the files.
func (d Dialect) IsValkey() bool { return d == Valkey90 || d == Valkey91 }

// Backlen returns the form that the servers need.
func (d Dialect) Backlen() Backlen {
	if d == Redis88 || d == Redis88IDMP || d == Valkey91 {
		return ShortBacklen
	}
	return LongBacklen
}

func (d Dialect) hasIDMP() bool { return d == Redis86 || d == Redis88IDMP }

// Whole returns the dialect with the same backlens that leaves out nothing.
func (d Dialect) Whole() Dialect {
	if d.Backlen() == ShortBacklen {
		return Redis88IDMP
	}
	return Redis86
}

// Plain returns the nearest dialect that can hold any key, library and index.
func (d Dialect) Plain() Dialect {
	if d.hasIDMP() {
		return d
	}
	if d.Backlen() == ShortBacklen {
		return Redis88
	}
	return Redis7
}

func (d Dialect) magic() string {
	switch {
	case d == Redis6:
		return fmt.Sprintf("REDIS%04d", redis6Version)
	case d.IsValkey():
		return fmt.Sprintf("VALKEY%03d", valkeyVersion)
	}
	return fmt.Sprintf("REDIS%04d", writtenVersion)
}

// DialectFor returns the dialect for a server such as redis-7.2 or valkey-9.1.0.
func DialectFor(server string) (Dialect, error) {
	name, version, _ := strings.Cut(strings.ToLower(server), "-")
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	isAtLeast := func(wanted ...int) bool { return slices.Compare([]int{major, minor}, wanted) >= 0 }
	switch {
	case err != nil:
	case name == "redis" && isAtLeast(8, 8):
		return Redis88IDMP, nil
	case name == "redis" && isAtLeast(8, 6):
		return Redis86, nil
	case name == "valkey" && isAtLeast(9, 1):
		return Valkey91, nil
	case name == "valkey" && isAtLeast(9, 0):
		return Valkey90, nil
	case (name == "redis" || name == "valkey") && isAtLeast(7, 0):
		return Redis7, nil
	case name == "redis" && isAtLeast(5, 0):
		return Redis6, nil
	}
	return "", fmt.Errorf("%q is no Redis since 5.0 or Valkey with two numbers of its version, "+
		"such as redis-7.2 or valkey-9.1", server)
}

// DialectOfVersion returns the dialect of the Redis that writes a version of the format.
func DialectOfVersion(version int) Dialect {
	switch {
	case version <= redis6Version:
		return Redis6
	case version >= redis88Version:
		return Redis88IDMP
	case version >= idmpVersion:
		return Redis86
	}
	return Redis7
}

// Dialect returns what the server that wrote the file can read. It is known after the first call of Next.
func (f *File) Dialect() Dialect {
	named := Dialect(f.Info[dialectInfo])
	ofValkey, err := DialectFor("valkey-" + f.Info["valkey-ver"])
	switch {
	case named != Redis7 && named.IsKnown():
		return named
	case err == nil && f.isValkey:
		return ofValkey
	case err == nil: // Valkey 9 sends the format of Redis to a client that does not name its version
		return ofValkey.Plain()
	case f.isValkey:
		return Valkey91
	}
	return DialectOfVersion(f.version)
}
