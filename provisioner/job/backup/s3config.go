package backup

import (
	"context"
	"crypto/x509"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"strings"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
)

// S3 describes a bucket.
type S3 struct {
	// Endpoint is the URL of the S3 server, such as `https://s3.eu-central-1.amazonaws.com`.
	Endpoint string `yaml:"endpoint"`
	// Bucket is an existing bucket.
	Bucket string `yaml:"bucket"`
	// Prefix is the path in the bucket below which each cluster has its directory.
	Prefix string `yaml:"prefix"`
	// Region is the bucket's region. Without it, that of an R2 or B2 endpoint is used, or `AWS_REGION`, or the server is asked.
	Region string `yaml:"region"`
	// AccessKeyID is the access key. Without it, the credentials come from `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`
	// and `AWS_SESSION_TOKEN`.
	AccessKeyID string `yaml:"accessKeyID"`
	// SecretKeyFile is the file with its secret key. It may be encrypted with sops.
	SecretKeyFile string `yaml:"secretKeyFile"`
	// CAFile is a private CA, which is trusted beside those of the system.
	CAFile string `yaml:"caFile"`
}

func (c S3) configured() bool { return c != S3{} }

func (c S3) check() error {
	if !c.configured() {
		return nil
	}
	if c.Endpoint == "" || c.Bucket == "" {
		return input.KeyErrorf("backup.s3", " needs endpoint and bucket")
	}
	if _, err := c.url(); err != nil {
		return err
	}
	if err := s3utils.CheckValidBucketName(c.Bucket); err != nil {
		return input.KeyErrorf("backup.s3.bucket", " is %q: %w; a path in it belongs in backup.s3.prefix", c.Bucket, err)
	}
	if (c.AccessKeyID == "") != (c.SecretKeyFile == "") {
		return input.KeyErrorf("backup.s3", " needs both accessKeyID and secretKeyFile, or neither for the AWS environment variables")
	}
	return nil
}

// url does not quote a wrong endpoint, which may have a password (I9).
func (c S3) url() (*url.URL, error) {
	u, err := url.Parse(strings.TrimSuffix(c.Endpoint, "/"))
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" || u.User != nil || u.Path+u.RawQuery+u.Fragment != "" {
		return nil, input.KeyErrorf("backup.s3.endpoint", " must be https://HOST[:PORT] or http://HOST[:PORT], without credentials or a path")
	}
	return u, nil
}

// noCredentialsError is an fs.ErrPermission, like an unreadable secretKeyFile: the daemon may have what a command lacks.
type noCredentialsError struct{}

func (noCredentialsError) Error() string {
	return "S3 has no credentials: set backup.s3.accessKeyID and secretKeyFile, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for the daemon"
}

func (noCredentialsError) Unwrap() error { return fs.ErrPermission }

// credentials are always static, so the client never asks an instance metadata service.
func (c S3) credentials(ctx context.Context) (*credentials.Credentials, error) {
	if c.SecretKeyFile == "" {
		id, key := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
		if id == "" || key == "" {
			return nil, noCredentialsError{}
		}
		return credentials.NewStaticV4(id, key, os.Getenv("AWS_SESSION_TOKEN")), nil
	}
	key, err := secret.Read(ctx, input.Password, c.SecretKeyFile)
	if err != nil {
		return nil, fmt.Errorf("read backup.s3.secretKeyFile: %w", err)
	}
	words := strings.Fields(string(key.Data))
	if len(words) != 1 {
		return nil, fmt.Errorf("backup.s3.secretKeyFile %s must contain the secret key and nothing else", c.SecretKeyFile)
	}
	return credentials.NewStaticV4(c.AccessKeyID, words[0], ""), nil
}

func (c S3) roots() (*x509.CertPool, error) {
	roots, err := input.ReadExtraCA(c.CAFile)
	if err != nil {
		return nil, fmt.Errorf("read backup.s3.caFile: %w", err)
	}
	return roots, nil
}

// attempts is the limit for each request. The schedule retries a whole snapshot.
const attempts = 4

func (c S3) client(ctx context.Context) (*minio.Client, error) {
	endpoint, err := c.url()
	if err != nil {
		return nil, err
	}
	keys, err := c.credentials(ctx)
	if err != nil {
		return nil, err
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.DisableKeepAlives = true // the client is dropped after one operation
	if secure && c.CAFile != "" {
		if transport.TLSClientConfig.RootCAs, err = c.roots(); err != nil {
			return nil, err
		}
	}
	return c.clientFor(*endpoint, &minio.Options{Creds: keys, Secure: secure, Transport: transport, MaxRetries: attempts})
}
