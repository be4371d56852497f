// Package config has the settings of a node.
//
// A setting is one field of [Settings]. Its flag, its environment variable, its line in the file, the
// help text, the table in docs/SETTINGS.md, and CONFIG GET and SET all follow from that field.
//
// The other parameters of Redis are in one table, in parameters.go. It says which of them take effect,
// which are only kept for CONFIG GET, and which values are refused.
//
// [Load] reads the settings (load.go, file.go), sets the values that follow from others (derive.go,
// listeners.go), and refuses contradictions (check.go). [LoadAsRedis] does so for the command line of
// redis-server (command_line.go).
//
// In a container, the node stands in for the image of another server. One table, in images.go, has the variables,
// files and directories of these images.
package config
