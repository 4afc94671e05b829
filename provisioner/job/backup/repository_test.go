package backup

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/job/backup/unpack"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// keyed is a repository with its private key.
type keyed struct {
	*Repository
	t   testing.TB
	key string
}

// ownerOf returns an owner whose ID depends only on the name.
func ownerOf(cluster string) func() (Owner, error) {
	return func() (Owner, error) { return Owner{ID: fmt.Sprintf("%.8x", sha256.Sum256([]byte(cluster)))}, nil }
}

func newKeyed(t testing.TB, c Config, plain Plain, cluster string) keyed {
	t.Helper()
	identity := must(age.GenerateX25519Identity())
	c.Recipients = []string{identity.Recipient().String()}
	if err := c.Check(); err != nil {
		t.Fatal(err)
	}
	return keyed{must(New(c, plain, cluster, ownerOf(cluster))), t, "# a comment\nAGE-PLUGIN-YUBIKEY-1QQ\n" + identity.String() + "\n"}
}

func writing(text string) func(io.Writer) error {
	return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }
}

func (r keyed) save(raftIndex uint64, text string) Saved {
	r.t.Helper()
	time.Sleep(2 * time.Millisecond) // a name has milliseconds
	saved, err := r.Save(r.t.Context(), Source{RaftIndex: raftIndex}, writing(text))
	if err != nil {
		r.t.Fatal(err)
	}
	return saved
}

func (r keyed) read(name string) (string, error) {
	stored, err := r.Open(r.t.Context(), name)
	if err != nil {
		return "", err
	}
	defer func() { _ = stored.Close() }()
	stream, err := unpack.Open(stored, agekeys.NewKeyring(r.key))
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(stream)
	return string(text), err
}

// holds compares the contents of the listed snapshots.
func (r keyed) holds(want ...string) {
	r.t.Helper()
	listed := must(r.List(r.t.Context()))
	got := make([]string, 0, len(listed))
	for _, s := range listed {
		got = append(got, must(r.read(s.Name)))
	}
	if !slices.Equal(want, got) {
		r.t.Errorf("the snapshots are %q, want %q", got, want)
	}
}

// storageContract has what every storage must do. rubbish counts the unfinished uploads of a repository.
func storageContract(t *testing.T, c Config, rubbish func(keyed) int) {
	t.Helper()
	c.Keep = 2
	t.Run("retention leaves other clusters, foreign files and remains alone", func(t *testing.T) {
		r, other := newKeyed(t, c, Plain{}, "prod"), newKeyed(t, c, Plain{}, "prod-2")
		other.save(1, "other")
		foreign := []string{"notes.txt", "etcd-20200101T000000.000Z.snapshot", "etcd-20200101T000000.000Z-g1-i1.snapshot.age.bak", "etcd-mine.snapshot.age"}
		for _, name := range foreign {
			if err := r.storage.put(t.Context(), name, writing("foreign")); err != nil {
				t.Fatal(err)
			}
		}
		remains := must(r.saveRemains(t.Context(), "cp-1", writing("remains")))
		for i, text := range []string{"one", "two", "three"} {
			if saved := r.save(uint64(i+1), text); len(saved.Warnings) > 0 || saved.Snapshot != must(r.Find(t.Context(), "")) {
				t.Errorf("saved %+v, and the newest is %+v", saved, must(r.Find(t.Context(), "")))
			}
		}
		r.holds("three", "two")
		other.holds("other")
		stored := must(r.storage.list(t.Context()))
		for _, name := range append(foreign, filepath.Base(remains)) {
			if stored[name] == 0 {
				t.Errorf("%s is gone", name)
			}
		}
		sealed := must(r.storage.open(t.Context(), filepath.Base(remains)))
		defer func() { _ = sealed.Close() }()
		if text := must(io.ReadAll(must(age.Decrypt(sealed, agekeys.NewKeyring(r.key))))); string(text) != "remains" {
			t.Errorf("the remains are %q", text)
		}
	})
	t.Run("a source that breaks off stores and prunes nothing", func(t *testing.T) {
		r := newKeyed(t, c, Plain{}, "broken")
		r.save(1, "one")
		r.save(2, "two")
		for _, cause := range []error{io.ErrUnexpectedEOF, io.EOF} {
			_, err := r.Save(t.Context(), Source{RaftIndex: 3}, func(w io.Writer) error {
				must(w.Write(make([]byte, partSize+1<<20)))
				return cause
			})
			if !errors.Is(err, cause) || errors.Is(err, ErrStorage) {
				t.Errorf("the error is %v, want that of the source", err)
			}
		}
		r.holds("two", "one")
		if n := rubbish(r); n != 0 {
			t.Errorf("%d unfinished uploads are left", n)
		}
	})
	t.Run("a large snapshot comes back whole, but only with its key", func(t *testing.T) {
		r, large := newKeyed(t, c, Plain{}, "large"), make([]byte, partSize+12345)
		must(rand.Read(large))
		saved := r.save(1, string(large))
		if must(r.read(saved.Location)) != string(large) {
			t.Error("the snapshot differs")
		}
		for _, key := range []string{"", must(age.GenerateX25519Identity()).String()} {
			if _, err := (Reader{Backups: r.Repository, Keys: agekeys.NewKeyring(key)}).Read(t.Context(), saved.Name, etcdsnapshot.Discard); !errors.Is(err, unpack.ErrWrongKey) {
				t.Errorf("with another key: %v", err)
			}
		}
		if _, err := r.read("../prod/" + saved.Name); !errors.Is(err, ErrNotFound) {
			t.Errorf("with another name: %v", err)
		}
	})
}

func TestAFolderKeepsTheContract(t *testing.T) {
	t.Parallel()
	storageContract(t, Config{Folder: t.TempDir()}, func(r keyed) int { return len(must(filepath.Glob(filepath.Join(r.Location(), ".*")))) })
}

func TestAClusterThatWasBootstrappedAgainDoesNotDisplaceItsEarlierSnapshots(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
	r.save(900, "data 1")
	r.save(0, "data 2") // an unknown index begins no generation
	warnings := make([]int, 0, 4)
	for _, index := range []uint64{5, 700, 2000, 3000} { // it overtakes the old one
		warnings = append(warnings, len(r.save(index, "empty").Warnings))
	}
	r.holds("empty", "empty", "data 2", "data 1")
	if !slices.Equal(warnings, []int{1, 0, 0, 0}) {
		t.Errorf("the numbers of warnings are %v, want one at the first snapshot", warnings)
	}
}

func TestThePlainSnapshotsOfUpgradesStayReadableAndAreNotPrunedByBackups(t *testing.T) {
	t.Parallel()
	plain := Plain{Folder: t.TempDir(), Keep: 2}
	old := keyed{must(New(Config{}, plain, "prod", ownerOf("prod"))), t, ""}
	old.save(3, "one")
	old.save(2, "two")
	if saved := old.save(1, "three"); string(must(os.ReadFile(saved.Location))) != "three" || len(saved.Warnings) > 0 {
		t.Errorf("%+v is not plain", saved)
	}
	r := newKeyed(t, Config{Folder: plain.Folder, Keep: 1}, plain, "prod")
	if newest := must(r.Newest(t.Context())); !newest.IsZero() {
		t.Errorf("the schedule counts from the plain snapshot of %v", newest)
	}
	r.save(4, "four")
	r.save(5, "five")
	r.holds("five", "three", "two")
}

func TestWhatACrashLeftIsRemovedButNotARunningUpload(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
	r.save(1, "one")
	stays := map[string]bool{
		".etcd-20200101T000000.000Z-g1-i1.snapshot.age123456":     false,
		".etcd-" + stamp(time.Now()) + "-g1-i1.snapshot.age12345": true,
		".etcd-notes": true,
	}
	for name := range stays {
		must(0, os.WriteFile(r.storage.location(name), nil, 0o600))
	}
	r.save(2, "two")
	for name, want := range stays {
		if _, err := os.Stat(r.storage.location(name)); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestASnapshotFromTheFutureDoesNotSuspendTheSchedule(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
	saved := r.save(1, "one")
	must(0, r.storage.put(t.Context(), "etcd-29990101T000000.000Z-"+saved.clusterID+"-g1-i1.snapshot.age", writing("x")))
	if newest := must(r.Newest(t.Context())); !newest.Equal(saved.Taken) {
		t.Errorf("the newest is of %v, want %v", newest, saved.Taken)
	}
}

func TestSnapshotsThatAFastClockHasNamedDoNotDisplaceLaterOnes(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
	must(r.put(t.Context(), "etcd-29990101T000000.000Z-"+must(r.identify()).ID+"-g1-i10.snapshot.age", writing("stale")))
	r.save(20, "two")
	r.holds("two", "stale")
	r = r.as("renamed", Owner{ID: must(r.identify()).ID, FormerNames: []string{"prod"}})
	r.save(30, "three")
	r.holds("three", "two")
}

func TestADamagedOrTruncatedFileDoesNotDecrypt(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 1}, Plain{}, "prod")
	saved := r.save(1, strings.Repeat("x", 200_000))
	good := must(os.ReadFile(saved.Location))
	flipped := bytes.Clone(good)
	flipped[100_000] ^= 1
	for _, bad := range [][]byte{flipped, good[:len(good)-1], good[:40]} {
		must(0, os.WriteFile(saved.Location, bad, 0o600))
		if _, err := r.read(saved.Name); !errors.Is(err, etcdsnapshot.ErrDamaged) {
			t.Errorf("%d bytes: %v", len(bad), err)
		}
	}
}

func TestTheAgeProgramDecryptsASnapshot(t *testing.T) {
	t.Parallel()
	program := needs.Program(t, "age")
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 1}, Plain{}, "prod")
	decrypt := exec.CommandContext(t.Context(), program, "-d", "-i", "-", r.save(1, "etcd").Location)
	_, key, _ := strings.Cut(r.key, "AGE-SECRET")
	decrypt.Stdin = strings.NewReader("AGE-SECRET" + key)
	if output, err := decrypt.CombinedOutput(); err != nil || string(output) != "etcd" {
		t.Errorf("age -d: %v: %s", err, output)
	}
}

func TestI9AnInvalidSettingIsNamedWithoutItsSecret(t *testing.T) {
	t.Parallel()
	identity := must(age.GenerateX25519Identity())
	keys := []string{identity.Recipient().String()}
	for key, c := range map[string]Config{
		"backup.recipients[1] ": {Keep: 1, Recipients: []string{keys[0], identity.String()}},
		"backup.keep ":          {Recipients: keys},
		"backup.interval ":      {Keep: 1, Recipients: keys, Interval: -time.Hour},
		"backup.folder ":        {Keep: 1, Recipients: keys, Folder: "/srv", S3: S3{Bucket: "abc"}},
		"backup.s3 needs end":   {Keep: 1, Recipients: keys, S3: S3{Bucket: "abc"}},
		"backup.s3.endpoint ":   {Keep: 1, Recipients: keys, S3: S3{Bucket: "abc", Endpoint: "https://me:SECRET@127.0.0.1"}},
		"backup.s3.bucket ":     {Keep: 1, Recipients: keys, S3: S3{Bucket: "abc/etcd", Endpoint: "https://127.0.0.1"}},
		"backup.s3 needs both":  {Keep: 1, Recipients: keys, S3: S3{Bucket: "abc", Endpoint: "https://127.0.0.1", AccessKeyID: "me"}},
	} {
		if err := c.Check(); err == nil || !strings.HasPrefix(err.Error(), key) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func FuzzOnlyANameThatWeWriteIsASnapshot(f *testing.F) {
	f.Add("etcd-20261227T202202.000Z-g2-i48213.snapshot.age")
	f.Add("etcd-20261227T202202.000Z.snapshot")
	f.Add("etcd-20261227T202202.000Z-0123456789abcdef-g2-i48213-rollout.snapshot.age")
	f.Add("etcd-20261227T202202.000Z-0123456789abcdef-g2-i48213.snapshot.age")
	f.Add("etcd-20261227T202202.000Z-0123456789abcdef.snapshot")
	f.Add("etcd-20261399T202202.000Z-g01-i9999999999999999999.snapshot.age")
	f.Fuzz(func(t *testing.T, name string) {
		if s, ours := parseName(name); ours && (s.fileName() != name || filepath.Base(name) != name) {
			t.Errorf("%q is taken for %+v", name, s)
		}
	})
}
