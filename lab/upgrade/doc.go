// Package upgrade has only tests. They upgrade clusters from released versions to this one, node by
// node, while clients use them.
//
// The file releases has a line for each release. The tests build the binary of a release from its
// commit, so they need git and a clone with the full history. With -short, they build only
// redoubt-convert, and run the tests of the golden data in testdata, which the releases have written.
package upgrade
