// Package sweep runs many seeds of a simulator in parallel, and adds up their results. The sum does
// not depend on the number of workers, unless a seed fails.
package sweep
