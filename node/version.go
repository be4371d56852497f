package node

// Version is the version of the next release. In the tagged commit it is the release itself.
const Version = "0.5.0"
