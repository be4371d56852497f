// Package pattern matches the patterns of Lua 5.1: %a, [^%s], %b(), %f[%w], captures.
//
// Matching can take exponential time in the length of the pattern. So a Matcher charges its
// Budget while it works, and the Budget can stop it. The depth is bounded, too.
package pattern
