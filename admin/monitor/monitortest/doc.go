// Package monitortest describes clusters for the tests of monitor and watch. A test changes a cluster
// step by step, and takes a snapshot of it after each step.
package monitortest
