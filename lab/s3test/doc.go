// Package s3test is object storage in memory, for tests that need it to fail. It has the requests of S3 that a backup
// uses. Like a bucket with Object Lock, it refuses an upload without a checksum. It does not check signatures.
package s3test
