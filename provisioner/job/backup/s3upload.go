package backup

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // S3's checksum
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// partSize is all that an upload holds in memory. S3 allows 10,000 parts, which is far more than any etcd.
const partSize = 16 << 20

// upload writes an object of unknown size with what all dialects of S3 share: no streaming signature (GCS), no x-amz-checksum
// (B2), parts of one size (R2), and never a single part (B2). minio-go's PutObject cannot stream to Google Cloud Storage.
type upload struct {
	ctx         context.Context //nolint:containedctx // Write has none
	client      minio.Core
	bucket, key string
	// buffer is the next part. It is sent only when more data follows, so the last part is never empty.
	buffer []byte
	// id is that of an unfinished multipart upload, or "".
	id    string
	parts []minio.CompletePart
}

func (u *upload) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		if len(u.buffer) == partSize {
			if err := u.sendPart(); err != nil {
				return written, err
			}
		}
		n := min(len(p)-written, partSize-len(u.buffer))
		u.buffer, written = append(u.buffer, p[written:written+n]...), written+n
	}
	return written, nil
}

// sums returns the checksums of the buffer. A bucket with object lock requires MD5, and a directory bucket does not support it.
func (u *upload) sums() (md5Base64, sha256Hex string) {
	if !s3utils.IsS3ExpressBucket(u.bucket) {
		sum := md5.Sum(u.buffer) //nolint:gosec // S3's checksum
		md5Base64 = base64.StdEncoding.EncodeToString(sum[:])
	}
	sum := sha256.Sum256(u.buffer)
	return md5Base64, hex.EncodeToString(sum[:])
}

func (u *upload) sendPart() (err error) {
	if u.id == "" {
		if u.id, err = u.client.NewMultipartUpload(u.ctx, u.bucket, u.key, minio.PutObjectOptions{}); err != nil {
			return explainS3("CreateMultipartUpload", err)
		}
	}
	options := minio.PutObjectPartOptions{DisableContentSha256: true} // it only disables the streaming signature
	options.Md5Base64, options.Sha256Hex = u.sums()
	part, err := u.client.PutObjectPart(u.ctx, u.bucket, u.key, u.id, len(u.parts)+1, bytes.NewReader(u.buffer), int64(len(u.buffer)), options)
	if err != nil {
		return explainS3("UploadPart", err)
	}
	u.parts, u.buffer = append(u.parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag}), u.buffer[:0]
	return nil
}

// complete makes the object appear.
func (u *upload) complete() error {
	if u.id == "" {
		md5Base64, sha256Hex := u.sums()
		_, err := u.client.PutObject(u.ctx, u.bucket, u.key, bytes.NewReader(u.buffer), int64(len(u.buffer)), md5Base64, sha256Hex,
			minio.PutObjectOptions{DisableContentSha256: true})
		return explainS3("PutObject", err)
	}
	if err := u.sendPart(); err != nil {
		return err
	}
	if _, err := u.client.CompleteMultipartUpload(u.ctx, u.bucket, u.key, u.id, u.parts, minio.PutObjectOptions{}); err != nil {
		return explainS3("CompleteMultipartUpload", err)
	}
	u.id = ""
	return nil
}

// abort frees the parts of an incomplete upload, also after a cancellation.
func (u *upload) abort() {
	if u.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), abortTimeout)
	defer cancel()
	_ = u.client.AbortMultipartUpload(ctx, u.bucket, u.key, u.id) // sweep repeats it
}
