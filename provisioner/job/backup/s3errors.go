package backup

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"

	minio "github.com/minio/minio-go/v7"
)

var errBucketFull = errors.New("S3 is full")

// isFull reports whether a folder or a bucket has no space.
func isFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, errBucketFull)
}

// exceedsQuota recognises status 507, the quotas of Ceph and MinIO, and the cap of B2, which has no code of its own.
func exceedsQuota(refused minio.ErrorResponse) bool {
	return refused.StatusCode == http.StatusInsufficientStorage || strings.HasSuffix(refused.Code, "QuotaExceeded") ||
		strings.Contains(refused.Message, "storage cap exceeded")
}

// unlessGone ignores that another process has deleted something first.
func unlessGone(err error) error {
	if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchKey || code == minio.NoSuchUpload {
		return nil
	}
	return err
}

// s3Remedies are by the error codes of S3.
var s3Remedies = map[string]string{
	minio.NoSuchBucket:                 "create the bucket, or fix backup.s3.bucket",
	minio.InvalidAccessKeyID:           "fix backup.s3.accessKeyID or AWS_ACCESS_KEY_ID",
	minio.SignatureDoesNotMatch:        "fix the secret key in backup.s3.secretKeyFile or AWS_SECRET_ACCESS_KEY",
	minio.AuthorizationHeaderMalformed: "fix backup.s3.region",
	"InvalidRegionName":                "fix backup.s3.region",
	"PermanentRedirect":                "fix backup.s3.region",
}

// s3Permissions are the actions of a policy, by the calls that need them.
var s3Permissions = map[string]string{
	"ListObjectsV2":           "s3:ListBucket",
	"ListMultipartUploads":    "s3:ListBucketMultipartUploads",
	"GetObject":               "s3:GetObject",
	"PutObject":               "s3:PutObject",
	"CreateMultipartUpload":   "s3:PutObject",
	"UploadPart":              "s3:PutObject",
	"CompleteMultipartUpload": "s3:PutObject",
	"AbortMultipartUpload":    "s3:AbortMultipartUpload",
	"DeleteObject":            "s3:DeleteObject",
}

// explainS3 adds the remedy to the error of a call, which may be nil.
func explainS3(call string, err error) error {
	if refused, is := errors.AsType[minio.ErrorResponse](err); is {
		switch {
		case exceedsQuota(refused):
			return fmt.Errorf("%w (%s)", errBucketFull, err.Error())
		case refused.Code == minio.AccessDenied:
			return fmt.Errorf("S3 returned %s for %s: grant the key %s", refused.Code, call, s3Permissions[call])
		case s3Remedies[refused.Code] != "":
			return fmt.Errorf("S3 returned %s: %s", refused.Code, s3Remedies[refused.Code])
		}
	}
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return fmt.Errorf("%s; set a private CA in backup.s3.caFile", err.Error())
	}
	if failed, is := errors.AsType[*net.OpError](err); is && failed.Op == "dial" {
		return fmt.Errorf("S3 is unreachable: %s; check backup.s3.endpoint and network connectivity", failed.Error())
	}
	return err
}
