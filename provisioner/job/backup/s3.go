package backup

import (
	"cmp"
	"context"
	"io"
	"path"
	"strings"
	"time"

	minio "github.com/minio/minio-go/v7"
)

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
func (b bucket) with(ctx context.Context, use func(minio.Core) error) error {
	client, err := b.config.client(ctx)
	if err != nil {
		return err
	}
	return use(minio.Core{Client: client})
}

func (b bucket) put(ctx context.Context, name string, write func(io.Writer) error) error {
	return b.with(ctx, func(client minio.Core) error {
		u := &upload{ctx: ctx, client: client, bucket: b.config.Bucket, key: b.prefix + name, buffer: make([]byte, 0, partSize)}
		defer u.abort()
		if err := write(u); err != nil {
			return err
		}
		return u.complete()
	})
}

func (b bucket) list(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, b.with(ctx, func(client minio.Core) error {
		// A store without ACLs may refuse to list owners (minio/minio-go#2076).
		for object := range client.ListObjectsIter(ctx, b.config.Bucket, minio.ListObjectsOptions{Prefix: b.prefix, FetchOwner: new(false)}) {
			if object.Err != nil {
				return explainS3("ListObjectsV2", object.Err)
			}
			sizes[strings.TrimPrefix(object.Key, b.prefix)] = object.Size
		}
		return ctx.Err() // it ends the iterator without an error
	})
}

func (b bucket) open(ctx context.Context, name string) (stored io.ReadCloser, err error) {
	err = b.with(ctx, func(client minio.Core) (err error) {
		stored, _, _, err = client.GetObject(ctx, b.config.Bucket, b.prefix+name, minio.GetObjectOptions{})
		return explainS3("GetObject", err)
	})
	return stored, err
}

func (b bucket) remove(ctx context.Context, name string) error {
	return b.with(ctx, func(client minio.Core) error {
		return explainS3("DeleteObject", unlessGone(client.RemoveObject(ctx, b.config.Bucket, b.prefix+name, minio.RemoveObjectOptions{})))
	})
}

// sweep returns its first error, because the others would repeat it.
func (b bucket) sweep(ctx context.Context) error {
	return b.with(ctx, func(client minio.Core) (failed error) {
		for upload := range client.ListIncompleteUploads(ctx, b.config.Bucket, b.prefix, true) {
			err := explainS3("ListMultipartUploads", upload.Err)
			if name, ours := strings.CutPrefix(upload.Key, b.prefix); err == nil && ours && abandoned(name) {
				err = explainS3("AbortMultipartUpload", unlessGone(client.AbortMultipartUpload(ctx, b.config.Bucket, upload.Key, upload.UploadID)))
			}
			failed = cmp.Or(failed, err)
		}
		return failed
	})
}

// check begins an upload and aborts it, because S3 has no request for its free space or for a key's permissions.
func (b bucket) check(ctx context.Context, _, freed int64) error {
	return b.with(ctx, func(client minio.Core) error {
		u := &upload{ctx: ctx, client: client, bucket: b.config.Bucket, key: b.prefix + "etcd-" + stamp(time.Now()) + ".check", buffer: []byte("\n")}
		defer u.abort()
		if err := u.sendPart(); freed == 0 || !isFull(err) { // Save prunes first
			return err
		}
		return nil
	})
}
