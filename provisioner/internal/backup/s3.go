package backup

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"
)

// partSize is all that an upload holds in memory. S3 allows 10,000 parts, which is far more than any etcd.
const partSize = 16 << 20

// bucket is a root or a storage in S3.
type bucket struct {
	config S3
	// prefix ends with a slash, unless it is empty.
	prefix string
}

func keyPrefix(parts ...string) string {
	if joined := strings.Trim(path.Join(parts...), "/"); joined != "" && joined != "." {
		return joined + "/"
	}
	return ""
}

func (b bucket) storageOf(cluster string) storage {
	return bucket{b.config, keyPrefix(b.prefix, cluster)}
}

func (b bucket) clusters(ctx context.Context) (names []string, err error) {
	keys, err := b.list(ctx)
	for key := range keys {
		if name, isPrefix := strings.CutSuffix(key, "/"); isPrefix && name != "" {
			names = append(names, name)
		}
	}
	return names, err
}

func (b bucket) location(name string) string {
	return strings.TrimSuffix("s3://"+b.config.Bucket+"/"+b.prefix+name, "/")
}

// with calls S3 with a new client, so that rotated credentials work at once, and a plan needs none.
func (b bucket) with(ctx context.Context, call func(*minio.Client) error) error {
	client, err := b.config.client(ctx)
	if err != nil {
		return err
	}
	return explainS3(call(client))
}

// errAborted ends an upload whose source has failed. The source's own error would not do, because the client takes
// io.ErrUnexpectedEOF for the end of the data, and completes the object.
var errAborted = errors.New("the upload was aborted")

func (b bucket) put(ctx context.Context, name string, write func(io.Writer) error) error {
	return b.with(ctx, func(client *minio.Client) error {
		from, to := io.Pipe()
		var upload errgroup.Group
		upload.Go(func() error {
			_, err := client.PutObject(ctx, b.config.Bucket, b.prefix+name, from, -1, minio.PutObjectOptions{PartSize: partSize, SendContentMd5: true})
			_ = from.CloseWithError(explainS3(err)) // closing a pipe never fails
			return err
		})
		if err := write(to); err != nil {
			_, _ = to.CloseWithError(errAborted), upload.Wait() // the upload can only report errAborted
			return err
		}
		_ = to.Close()
		return upload.Wait()
	})
}

func (b bucket) list(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, b.with(ctx, func(client *minio.Client) error {
		for object := range client.ListObjectsIter(ctx, b.config.Bucket, minio.ListObjectsOptions{Prefix: b.prefix}) {
			if object.Err != nil {
				return object.Err
			}
			sizes[strings.TrimPrefix(object.Key, b.prefix)] = object.Size
		}
		return ctx.Err() // it ends the iterator without an error
	})
}

func (b bucket) open(ctx context.Context, name string) (stored io.ReadCloser, err error) {
	err = b.with(ctx, func(client *minio.Client) (err error) {
		stored, _, _, err = minio.Core{Client: client}.GetObject(ctx, b.config.Bucket, b.prefix+name, minio.GetObjectOptions{})
		return err
	})
	return stored, err
}

func (b bucket) remove(ctx context.Context, name string) error {
	return b.with(ctx, func(client *minio.Client) error {
		return client.RemoveObject(ctx, b.config.Bucket, b.prefix+name, minio.RemoveObjectOptions{})
	})
}

func (b bucket) sweep(ctx context.Context) error {
	return b.with(ctx, func(client *minio.Client) (failed error) {
		for upload := range client.ListIncompleteUploads(ctx, b.config.Bucket, b.prefix, true) {
			err := upload.Err
			if name, ours := strings.CutPrefix(upload.Key, b.prefix); err == nil && ours && abandoned(name) {
				err = minio.Core{Client: client}.AbortMultipartUpload(ctx, b.config.Bucket, upload.Key, upload.UploadID)
			}
			failed = errors.Join(failed, err)
		}
		return failed
	})
}

// check begins an upload and aborts it, because S3 has no request for its free space or for a key's permissions.
func (b bucket) check(ctx context.Context, _, freed int64) error {
	return b.with(ctx, func(client *minio.Client) error {
		core, key := minio.Core{Client: client}, b.prefix+"etcd-"+stamp(time.Now())+".check"
		upload, err := core.NewMultipartUpload(ctx, b.config.Bucket, key, minio.PutObjectOptions{})
		if err == nil {
			_, err = core.PutObjectPart(ctx, b.config.Bucket, key, upload, 1, strings.NewReader("\n"), 1, minio.PutObjectPartOptions{Md5Base64: newlineMD5})
			_ = core.AbortMultipartUpload(ctx, b.config.Bucket, key, upload) // sweep repeats it
		}
		if freed > 0 && isFull(err) { // Save prunes first
			return nil
		}
		return err
	})
}

// newlineMD5 is the Content-MD5 of "\n", which a bucket with object lock requires.
const newlineMD5 = "aLMp2piT40CZx9itXLnJQA=="

// isFull recognises status 507, and the quota errors of Ceph and MinIO.
func isFull(err error) bool {
	refused, is := errors.AsType[minio.ErrorResponse](err)
	return is && (refused.StatusCode == http.StatusInsufficientStorage || strings.HasSuffix(refused.Code, "QuotaExceeded"))
}

// s3Remedies are by the error codes of S3.
var s3Remedies = map[string]string{
	minio.NoSuchBucket:                 "create the bucket, or fix backup.s3.bucket",
	minio.InvalidAccessKeyID:           "fix backup.s3.accessKeyID or AWS_ACCESS_KEY_ID",
	minio.SignatureDoesNotMatch:        "fix the secret key in backup.s3.secretKeyFile or AWS_SECRET_ACCESS_KEY",
	minio.AuthorizationHeaderMalformed: "fix backup.s3.region",
	minio.AccessDenied:                 "the key must be allowed to list the bucket and its multipart uploads, and to get, put and delete objects",
}

func explainS3(err error) error {
	if isFull(err) {
		return fmt.Errorf("S3 is full (%s): %s", err.Error(), fullHint)
	}
	if refused, is := errors.AsType[minio.ErrorResponse](err); is && s3Remedies[refused.Code] != "" {
		return fmt.Errorf("S3 returned %s: %s", refused.Code, s3Remedies[refused.Code])
	}
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return fmt.Errorf("%s; set a private CA in backup.s3.caFile", err.Error())
	}
	if failed, is := errors.AsType[*net.OpError](err); is && failed.Op == "dial" {
		return fmt.Errorf("S3 is unreachable: %s; check backup.s3.endpoint and network connectivity", failed.Error())
	}
	return err
}
