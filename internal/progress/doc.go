// Package progress says how far long tasks are: bytes done, rate and time left.
package progress
