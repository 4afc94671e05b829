// Package s3server has S3 servers on loopback for tests: SeaweedFS as a real one, and a mock of the providers' dialects.
package s3server

// The server has this account, and this bucket.
const (
	AccessKeyID = "provision"
	SecretKey   = "canary-s3-secret-key" //nolint:gosec // only the server of a test accepts it
	Bucket      = "backups"
)
