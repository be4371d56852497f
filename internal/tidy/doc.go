// Package tidy contains no code. Its tests check the rules in CONTRIBUTING.md for the whole repository:
// layers, purity, lengths, names, and the links in the pages.
package tidy
