package unpack

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/plugin"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/storetest"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// TestMain makes the test binary a plugin of age, under that name. Its identities have a native one as their data.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "age-plugin-token" {
		m.Run()
		return
	}
	p := must(plugin.New("token"))
	p.HandleIdentity(func(data []byte) (age.Identity, error) { return age.ParseX25519Identity(string(data)) })
	os.Exit(p.Main())
}

// workshop is a folder with the file db, in which real programs run.
type workshop struct {
	t   *testing.T
	dir string
	db  []byte
}

func newWorkshop(t *testing.T, programs ...string) workshop {
	t.Helper()
	for _, program := range programs {
		needs.Program(t, program)
	}
	w := workshop{t, t.TempDir(), payload(200_000)}
	w.write("db", w.db)
	return w
}

func (w workshop) write(name string, content []byte) {
	must(0, os.WriteFile(filepath.Join(w.dir, name), content, 0o600))
}

func (w workshop) read(name string) []byte { return must(os.ReadFile(filepath.Join(w.dir, name))) }

func (w workshop) run(script string) {
	w.t.Helper()
	// age reads passphrases only from a terminal.
	command := exec.CommandContext(w.t.Context(), "sh", "-ec", `typed() { printf 'hunter2\nhunter2\n' | script -qec "$*" /dev/null; }; `+script)
	command.Dir, command.Env = w.dir, append(os.Environ(), "GNUPGHOME="+w.dir)
	if output, err := command.CombinedOutput(); err != nil {
		w.t.Fatalf("%s: %v: %s", script, err, output)
	}
}

// open unpacks a file as a command and its daemon do together. problems are those that the command would print.
func (w workshop) open(name string, u *agekeys.Unlocker) (_ []byte, problems, err error) {
	for {
		stored, keyring, again := must(os.Open(filepath.Join(w.dir, name))), agekeys.NewKeyring(u.Shared()), false
		data, err := unpack(stored, keyring, maxSize)
		must(0, stored.Close())
		for _, header := range keyring.Locked() {
			again, problems = u.Unlock(header)
		}
		if !again {
			return data, problems, err
		}
	}
}

func (w workshop) unlocker(passphrase string) *agekeys.Unlocker {
	w.t.Helper()
	u := &agekeys.Unlocker{Plugins: &plugin.ClientUI{}}
	if passphrase != "" {
		u.Ask = func(string) (string, error) { return passphrase, nil }
	}
	if key, err := os.ReadFile(filepath.Join(w.dir, "key")); err == nil {
		must(0, u.Add("key", key))
	}
	return u
}

func TestTheFilesOfRealProgramsOpen(t *testing.T) {
	t.Parallel()
	const native, toNative, toSSH = "age-keygen -o key; ", "age -r $(age-keygen -y key)", "; age -R key.pub -o FILE db"
	const protectedKey = "age-keygen -o plain; age -r $(age-keygen -y plain) -o FILE db; "
	for name, tt := range map[string]struct {
		script     string
		passphrase bool
	}{
		"talos-backup":                   {script: native + "zstd -c db | " + toNative + " > FILE"},
		"armored":                        {script: native + toNative + " -a db > FILE"},
		"armored, pasted on Windows":     {script: native + `sed -i 's/$/\r/' key; { printf '\357\273\277\r\n\n  '; tr -d '\r' < key > unix; age -r $(age-keygen -y unix) -a db | sed 's/$/\r/'; } > FILE`},
		"two members of gzip":            {script: "{ head -c 1000 db | gzip; tail -c +1001 db | gzip; } > FILE"},
		"pzstd":                          {script: "pzstd -qc db > FILE"},
		"a zipped folder with a sum":     {script: "mkdir b; cp db b; sha256sum db > b/sum; zip -qr a.zip b; mv a.zip FILE"},
		"a stored zip from a pipe":       {script: native + "zip -q0 - db | cat | " + toNative + " | gzip > FILE"},
		"an ed25519 key":                 {script: "ssh-keygen -qt ed25519 -N '' -f key" + toSSH},
		"an RSA key":                     {script: "ssh-keygen -qt rsa -b 2048 -N '' -f key" + toSSH},
		"a protected SSH key":            {"ssh-keygen -qt ed25519 -N hunter2 -f key" + toSSH, true},
		"a protected PEM key":            {"ssh-keygen -qt rsa -b 2048 -m PEM -N hunter2 -f key" + toSSH, true},
		"a protected key file":           {protectedKey + "typed age -p -o key plain", true},
		"a protected, armored key file":  {protectedKey + "typed age -p -a -o key plain", true},
		"a passphrase around an SSH key": {"ssh-keygen -qt ed25519 -N '' -f key; age -R key.pub -o inner db; typed age -p -o FILE inner", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkshop(t, "age", "zstd", "zip", "ssh-keygen", "script")
			w.run(tt.script)
			u := w.unlocker("hunter2")
			if got, problems, err := w.open("FILE", u); !bytes.Equal(got, w.db) || problems != nil || err != nil {
				t.Fatalf("%d bytes; %v; %v", len(got), problems, err)
			}
			if shared := u.Shared(); strings.Contains(shared, "PRIVATE") || tt.passphrase && (strings.Contains(shared, "SECRET") || strings.Contains(shared, "hunter2")) {
				t.Error("the daemon gets more than a file key")
			}
			if !tt.passphrase {
				return
			}
			if _, problems, err := w.open("FILE", w.unlocker("")); problems == nil || !strings.Contains(problems.Error(), "no terminal") || !errors.Is(err, ErrWrongKey) {
				t.Errorf("without a terminal: %v; %v", problems, err)
			}
			if _, problems, err := w.open("FILE", w.unlocker("wrong")); problems == nil || !errors.Is(err, ErrWrongKey) {
				t.Errorf("with a wrong passphrase: %v; %v", problems, err)
			}
		})
	}
}

func TestAPostQuantumKeyOpensItsFile(t *testing.T) {
	t.Parallel()
	w, key := newWorkshop(t), must(age.GenerateHybridIdentity())
	w.write("key", []byte(key.String()))
	w.write("FILE", through(w.db, func(to io.Writer) io.WriteCloser { return must(age.Encrypt(to, key.Recipient())) }))
	if got, _, err := w.open("FILE", w.unlocker("")); !bytes.Equal(got, w.db) {
		t.Error(err)
	}
}

func TestAPluginRunsOnlyInTheCommand(t *testing.T) {
	w, key := newWorkshop(t, "age"), must(age.GenerateX25519Identity())
	identity := plugin.EncodeIdentity("token", []byte(key.String()))
	w.write("key", []byte(identity+"\n"))
	w.run("age -r " + key.Recipient().String() + " -o FILE db")
	if _, problems, err := w.open("FILE", w.unlocker("")); problems == nil || !strings.Contains(problems.Error(), "age-plugin-token") || !errors.Is(err, ErrWrongKey) {
		t.Errorf("without the plugin: %v; %v", problems, err)
	}
	must(0, os.Symlink(must(os.Executable()), filepath.Join(w.dir, "age-plugin-token")))
	t.Setenv("PATH", w.dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
	w.run("age -d -i key FILE | cmp - db")
	if got, problems, err := w.open("FILE", w.unlocker("")); !bytes.Equal(got, w.db) {
		t.Errorf("%v; %v", problems, err)
	}
	if _, err := unpack(bytes.NewReader(w.read("FILE")), agekeys.NewKeyring(identity), maxSize); !errors.Is(err, ErrWrongKey) {
		t.Errorf("a daemon that is sent the identity: %v", err)
	}
}

func TestThePrintedCommandUnpacksAnotherFormat(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"tar.gz":          "mv db db.snapshot; tar -czf FILE db.snapshot; rm db.snapshot",
		"xz":              "xz -c db > FILE",
		"xz in gzip":      "xz -c db | gzip > FILE",
		"bzip2":           "bzip2 -c db > FILE",
		"gpg":             "printf 'batch\nno-autostart\nno-symkey-cache\npinentry-mode loopback\npassphrase hunter2\ns2k-count 65536\n' > gpg.conf; gpg -c -o FILE db",
		"a large window":  "cat db | zstd --long=28 > FILE",
		"two in a zip":    "mv db db.snapshot; cp db.snapshot older; zip -qm a.zip db.snapshot older; mv a.zip FILE",
		"from PowerShell": "age-keygen -o key; age -r $(age-keygen -y key) -a db | sed 's/$/\\r/' | iconv -t UTF-16 > FILE",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkshop(t, "tar", "xz", "bzip2", "gpg", "zstd", "zip", "unzip", "age", "iconv")
			w.run(script)
			file := "a file"
			w.run("mv FILE 'a file'")
			got, _, err := w.open(file, w.unlocker(""))
			if !errors.Is(err, ErrUnsupported) || errors.Is(err, etcdsnapshot.ErrDamaged) {
				t.Fatal(err)
			}
			for round := 0; round < 2 && errors.Is(err, ErrUnsupported); round++ {
				command := regexp.MustCompile("`(.*)`").FindStringSubmatch(WithPath(err, file).Error())[1]
				if w.run(command); strings.Contains(command, ".unpacked") {
					file += ".unpacked"
				} else {
					file = "db.snapshot" // from an archive
				}
				got, _, err = w.open(file, w.unlocker(""))
			}
			if !bytes.Equal(got, w.db) {
				t.Errorf("%d bytes, %v", len(got), err)
			}
		})
	}
}

func TestASnapshotAndADatabaseOfRealEtcdAreToldApart(t *testing.T) {
	t.Parallel()
	w := newWorkshop(t, "zstd", "age")
	endpoint, etcd := storetest.StartEtcd(t)
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}))
	defer func() { _ = client.Close() }()
	must(client.Put(t.Context(), "/registry/secrets/a", string(w.db)))
	must(client.Put(t.Context(), "/registry/configmaps/a", "a dashboard of consistent_index and others"))
	index := must(client.Status(t.Context(), endpoint)).RaftIndex
	stream := must(client.Snapshot(t.Context()))
	snapshot := must(io.ReadAll(stream))
	must(0, stream.Close())
	etcd.Kill()
	// The folders of a test are siblings.
	database := must(os.ReadFile(must(filepath.Glob(filepath.Join(w.dir, "../*/data/member/snap/db")))[0]))
	if got := etcdsnapshot.RaftIndex(bytes.NewReader(database)); got != index {
		t.Errorf("the database has the Raft index %d, and etcd reported %d", got, index)
	}
	w.run("age-keygen -o key")
	for name, tt := range map[string]struct {
		data              []byte
		want, wantSkipped error
	}{
		"a snapshot":               {snapshot, nil, nil},
		"member/snap/db":           {database, etcdsnapshot.ErrNoChecksum, nil},
		"a snapshot cut at a page": {snapshot[:16*os.Getpagesize()], etcdsnapshot.ErrDamaged, etcdsnapshot.ErrDamaged},
	} {
		w.write("db", tt.data)
		w.run("zstd -c db | age -r $(age-keygen -y key) > FILE")
		plain, _, err := w.open("FILE", w.unlocker(""))
		must(0, err)
		for skip, want := range map[bool]error{false: tt.want, true: tt.wantSkipped} {
			if _, err := etcdsnapshot.Read(bytes.NewReader(plain), skip, etcdsnapshot.Discard); !errors.Is(err, want) {
				t.Errorf("%s, skipping the hash check %t: %v, want %v", name, skip, err, want)
			}
		}
	}
}
