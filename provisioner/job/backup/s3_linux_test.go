package backup

import (
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	minio "github.com/minio/minio-go/v7"

	"github.com/talos-provision/provision/e2e/support/s3server"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

func s3Of(s *s3server.Server) S3 {
	return S3{Endpoint: s.Endpoint, Bucket: s3server.Bucket, Prefix: "/site a/", AccessKeyID: s3server.AccessKeyID, SecretKeyFile: s.SecretKeyFile}
}

//nolint:paralleltest // it sets the environment
func TestS3(t *testing.T) {
	server := s3server.Start(t)
	uploads := func(r keyed) (n int) {
		for upload := range server.Client.ListIncompleteUploads(t.Context(), s3server.Bucket, r.storage.(bucket).prefix, true) {
			must(0, upload.Err)
			n++
		}
		return n
	}
	storageContract(t, Config{S3: s3Of(server)}, uploads)
	ownershipContract(t, func(name string) Config {
		c := Config{S3: s3Of(server)}
		c.S3.Prefix = name
		return c
	})

	t.Run("an outage in mid-upload behind a private CA keeps the good snapshot", func(t *testing.T) {
		var gone atomic.Bool
		proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(server.Endpoint)))
		front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if gone.Load() {
				panic(http.ErrAbortHandler)
			}
			proxy.ServeHTTP(w, r)
		}))
		front.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // a client refuses its certificate
		front.StartTLS()
		defer front.Close()
		c := Config{Keep: 1, S3: s3Of(server)}
		c.S3.Endpoint = front.URL
		if _, err := newKeyed(t, c, Plain{}, "outage").List(t.Context()); err == nil || !strings.Contains(err.Error(), "caFile") {
			t.Errorf("without the CA: %v", err)
		}
		c.S3.CAFile = filepath.Join(t.TempDir(), "ca.pem")
		must(0, os.WriteFile(c.S3.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}), 0o600))
		r := newKeyed(t, c, Plain{}, "outage")
		r.save(1, "good")
		_, err := r.Save(t.Context(), Source{RaftIndex: 2}, func(w io.Writer) error {
			must(w.Write(make([]byte, partSize+1<<20)))
			gone.Store(true)
			_, _ = w.Write(make([]byte, 2*partSize))
			return errors.New("the source blames itself")
		})
		if !errors.Is(err, ErrStorage) {
			t.Errorf("the error is %v, want that of the storage", err)
		}
		gone.Store(false)
		r.holds("good")
	})

	t.Run("only our own old uploads are aborted", func(t *testing.T) {
		r := newKeyed(t, Config{Keep: 1, S3: s3Of(server)}, Plain{}, "crashed")
		for _, name := range []string{"etcd-20200101T000000.000Z-g1-i1.snapshot.age", "etcd-29990101T000000.000Z-g1-i1.snapshot.age", "foreign"} {
			must(minio.Core{Client: server.Client}.NewMultipartUpload(t.Context(), s3server.Bucket, "site a/crashed/"+name, minio.PutObjectOptions{}))
		}
		if saved := r.save(1, "one"); uploads(r) != 2 || len(saved.Warnings) > 0 {
			t.Errorf("%d of 3 uploads are left, want 2: %v", uploads(r), saved.Warnings)
		}
	})

	t.Run("a check finds a missing bucket, and leaves nothing behind", func(t *testing.T) {
		c := Config{Keep: 1, S3: s3Of(server)}
		r := newKeyed(t, c, Plain{}, "checked")
		if err := r.Check(t.Context()); err != nil || uploads(r) != 0 || len(must(r.storage.list(t.Context()))) != 0 {
			t.Errorf("%v, with %d uploads", err, uploads(r))
		}
		c.S3.Bucket = "missing"
		if err := newKeyed(t, c, Plain{}, "checked").Check(t.Context()); !errors.Is(err, ErrStorage) {
			t.Errorf("a missing bucket: %v", err)
		}
	})

	t.Run("a wrong setting is named", func(t *testing.T) {
		t.Setenv("AWS_ACCESS_KEY_ID", s3server.AccessKeyID)
		fromEnvironment := func(c *S3) { c.AccessKeyID, c.SecretKeyFile = "", "" }
		for _, test := range []struct {
			change       func(*S3)
			secret, want string
		}{
			{func(c *S3) { c.Bucket = "missing" }, "", "backup.s3.bucket"},
			{func(c *S3) { c.Endpoint = strings.Replace(c.Endpoint, ":8333", ":1", 1) }, "", "backup.s3.endpoint"},
			{func(c *S3) { c.AccessKeyID = "stranger" }, "", "backup.s3.accessKeyID"},
			{fromEnvironment, "canary-wrong", "SignatureDoesNotMatch"},
			{fromEnvironment, "", "no credentials"},
			{fromEnvironment, s3server.SecretKey, ""},
		} {
			t.Setenv("AWS_SECRET_ACCESS_KEY", test.secret)
			c := Config{Keep: 1, S3: s3Of(server)}
			test.change(&c.S3)
			_, err := newKeyed(t, c, Plain{}, "settings").Save(t.Context(), Source{RaftIndex: 1}, writing("x"))
			if (err == nil) != (test.want == "") || err != nil && (!strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "canary")) {
				t.Errorf("want %q: %v", test.want, err)
			}
		}
	})
}

// BenchmarkASnapshotOf2GB stores and verifies one, and fails if the process needs 100 MB for that.
func BenchmarkASnapshotOf2GB(b *testing.B) {
	const size, chunk = 2 << 30, 32 << 10 // etcd sends such chunks
	data, hash := make([]byte, chunk), sha256.New()
	for range size / chunk {
		hash.Write(data)
	}
	checksum := hash.Sum(nil)
	for name, config := range map[string]func(*testing.B) Config{
		"folder": func(b *testing.B) Config { b.Helper(); return Config{Keep: 1, Folder: b.TempDir()} },
		"s3":     func(b *testing.B) Config { b.Helper(); return Config{Keep: 1, S3: s3Of(s3server.Start(b))} },
	} {
		b.Run(name, func(b *testing.B) {
			r := newKeyed(b, config(b), Plain{}, "prod")
			debug.FreeOSMemory()
			must(0, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)) // it resets VmHWM: proc(5)
			b.SetBytes(size)
			for b.Loop() {
				saved := must(r.Save(b.Context(), Source{RaftIndex: 1}, func(w io.Writer) (err error) {
					for i := 0; i < size/chunk && err == nil; i++ {
						_, err = w.Write(data)
					}
					if err == nil {
						_, err = w.Write(checksum)
					}
					return err
				}))
				reader := Reader{Backups: r.Repository, Keys: agekeys.NewKeyring(r.key)}
				if n := must(reader.Read(b.Context(), saved.Name, etcdsnapshot.Discard)).Size; n != size+sha256.Size {
					b.Fatalf("%d bytes came back", n)
				}
			}
			kB := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(must(os.ReadFile("/proc/self/status")))[1]
			peak := must(strconv.ParseFloat(string(kB), 64)) * 1024 / 1e6
			if b.ReportMetric(peak, "peak-RSS-MB"); peak >= 100 {
				b.Errorf("the peak RSS is %.0f MB", peak)
			}
		})
	}
}
