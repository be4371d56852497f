// Package slow marks the tests that take seconds, so that "make test" stays quick.
package slow
