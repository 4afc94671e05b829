package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/talos"
)

// quota is a storage with room for a number of files.
type quota struct {
	storage
	files int
}

func (q quota) put(ctx context.Context, name string, write func(io.Writer) error) error {
	if len(must(q.list(ctx))) >= q.files {
		return syscall.ENOSPC
	}
	return q.storage.put(ctx, name, write)
}

func TestAFullStorageIsPrunedBeyondKeepFirst(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 3}, Plain{}, "prod")
	r.save(1, "one")
	r.save(2, "two")
	r.save(3, "three")
	r.storage = quota{r.storage, 3}
	if _, err := r.Save(t.Context(), Source{RaftIndex: 4}, writing("four")); !errors.Is(err, ErrStorage) || !strings.Contains(err.Error(), "backup.keep") {
		t.Errorf("a full storage: %v", err)
	}
	r.holds("three", "two", "one")
	r.keep = 2
	r.save(4, "four")
	r.holds("four", "three")
}

func TestI22AFullStorageKeepsTheNewestCleanSnapshotAndThoseOfOthers(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 5}, Plain{}, "prod")
	r.as("prod", Owner{ID: blue}).save(1, "another site's")
	r.save(1, "old")
	r.save(1, "clean")
	must(r.Save(t.Context(), Source{RaftIndex: 2, Alarm: talos.AlarmNoSpace}, writing("full")))
	r.storage, r.keep = quota{r.storage, 0}, 1
	if _, err := r.Save(t.Context(), Source{RaftIndex: 3}, writing("new")); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full storage: %v", err)
	}
	r.holds("full", "clean", "another site's")
}

func TestTheCheckOfAFolderCountsWhatWouldBePruned(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r := newKeyed(t, Config{Folder: filepath.Join(dir, "new"), Keep: 2}, Plain{}, "prod")
	if err := r.Check(t.Context()); err != nil || len(must(os.ReadDir(dir))) > 0 {
		t.Errorf("a folder that does not exist yet: %v, with %v", err, must(os.ReadDir(dir)))
	}
	var disk unix.Statfs_t
	must(0, unix.Statfs(dir, &disk))
	for _, saved := range []Saved{r.save(1, "one"), r.save(2, "two")} {
		if err := os.Truncate(saved.Location, int64(disk.Blocks+1)*int64(disk.Bsize)); err != nil { //nolint:unconvert // its type depends on the OS
			t.Skipf("no sparse file can be as large as the file system: %v", err)
		}
	}
	if err := r.Check(t.Context()); !errors.Is(err, syscall.ENOSPC) || !errors.Is(err, ErrStorage) {
		t.Errorf("without room for another snapshot: %v", err)
	}
	r.keep = 1
	if err := r.Check(t.Context()); err != nil || len(must(r.List(t.Context()))) != 2 {
		t.Errorf("with one snapshot to prune: %v", err)
	}
	for keep, full := range map[int]bool{1: false, 2: true} {
		c := Config{Folder: filepath.Join(dir, "new"), Keep: keep, Recipients: []string{must(age.GenerateX25519Identity()).Recipient().String()}}
		if _, err := c.CheckStorage(t.Context(), "prod"); isFull(err) != full {
			t.Errorf("without the state, and with keep %d: %v", keep, err)
		}
	}
	if err := r.checkFor(t.Context(), math.MaxInt64); !isFull(err) {
		t.Errorf("for a database that has grown: %v", err)
	}
	r.keep = 2
	if err := r.checkFor(t.Context(), 1); err != nil {
		t.Errorf("for a database that has shrunk: %v", err)
	}
}

func TestTheCheckOfABucketRecognisesAQuota(t *testing.T) {
	t.Parallel()
	var aborted atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Method {
		case http.MethodPost:
			_, _ = io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case http.MethodDelete:
			aborted.Add(1)
			w.WriteHeader(http.StatusNoContent)
		default:
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>QuotaExceeded</Code></Error>")
		}
	}))
	defer server.Close()
	b := bucket{config: S3{Endpoint: server.URL, Bucket: "etcd", Region: "here", AccessKeyID: "me", SecretKeyFile: filepath.Join(t.TempDir(), "key")}}
	must(0, os.WriteFile(b.config.SecretKeyFile, []byte("secret"), 0o600))
	if err := b.check(t.Context(), 1, 0); !isFull(err) {
		t.Errorf("with nothing to prune: %v", err)
	}
	if err := b.check(t.Context(), 1, 1); err != nil || aborted.Load() != 2 {
		t.Errorf("with something to prune: %v; %d uploads were aborted", err, aborted.Load())
	}
}

func TestMissingCredentialsAreALackOfPermission(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	r := newKeyed(t, Config{Keep: 1, S3: S3{Endpoint: "http://127.0.0.1:1", Bucket: "etcd"}}, Plain{}, "prod")
	if err := r.Check(t.Context()); !errors.Is(err, fs.ErrPermission) {
		t.Error(err)
	}
}

func TestEachFailureOfABackupHasItsCommand(t *testing.T) {
	t.Parallel()
	var survivor survivorError
	survivor.Node.Cluster = "prod"
	for want, err := range map[string]error{
		"provision cluster backup take prod":                  storageError{syscall.ENOSPC},
		"provision cluster backup take prod --without-quorum": errors.Join(io.EOF, survivor),
		"provision cluster restore prod":                      clusters.ErrRestoreUnfinished,
	} {
		if remedy, command := Remedy("prod", err); remedy == "" || command != want {
			t.Errorf("%v: %q, %q", err, remedy, command)
		}
	}
}
