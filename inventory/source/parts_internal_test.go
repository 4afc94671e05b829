package source

import (
	"bytes"
	"compress/zlib"
	"context"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/memory"
	"github.com/google/go-cmp/cmp"
)

func TestALinkThatIsReplacedJustBeforeItsWatchLeadsToTheNewFolder(t *testing.T) {
	t.Parallel()
	link := filepath.Join(t.TempDir(), "current")
	if err := os.Symlink("old", link); err != nil {
		t.Fatal(err)
	}
	end := resolvePath(link, func(element string) {
		if filepath.Base(element) != "current" {
			return
		}
		if err := errors.Join(os.Remove(link), os.Symlink("new", link)); err != nil {
			t.Fatal(err)
		}
	})
	if filepath.Base(end) != "new" {
		t.Errorf("the path leads to %s, want the new folder", end)
	}
}

func TestTheWayToAFolder(t *testing.T) {
	t.Parallel()
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{"rel": "real", "abs": filepath.Join(base, "real"), "up": "real/../rel", "round": "round", "gone": "nowhere"} {
		if err := os.Symlink(target, filepath.Join(base, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(base, "real", "in"), 0o700); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]struct{ end, way string }{
		"real/in":  {"real/in", "real real/in"},
		"rel/in":   {"real/in", "rel real real/in"},
		"abs/in":   {"real/in", "abs real real/in"},
		"up/in":    {"real/in", "up rel real real/in"},
		"gone/in":  {"nowhere/in", "gone nowhere nowhere/in"},
		"round/in": {"round/in", strings.TrimSpace(strings.Repeat("round ", maxLinks+1))},
	} {
		var way []string
		end := resolvePath(filepath.Join(base, path), func(element string) { way = append(way, element) })
		var inside []string
		for _, p := range way {
			if rest, ok := strings.CutPrefix(p, base+"/"); ok && rest != "" {
				inside = append(inside, rest)
			}
		}
		if path == "abs/in" || path == "up/in" {
			inside = compact(inside)
		}
		if got := strings.Join(inside, " "); end != filepath.Join(base, want.end) || got != want.way {
			t.Errorf("%s: leads to %s by %q, want %s by %q", path, end, got, want.end, want.way)
		}
	}
}

// compact removes duplicates.
func compact(names []string) (kept []string) {
	seen := map[string]bool{}
	for _, n := range names {
		if !seen[n] {
			kept = append(kept, n)
		}
		seen[n] = true
	}
	return kept
}

func TestADigestTellsTreesApart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := digester{maxBytes: 1 << 20}
	digest := func() string {
		t.Helper()
		id, err := d.digest(t.Context(), dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		fresh := digester{maxBytes: 1 << 20}
		if again, err := fresh.digest(t.Context(), dir, nil); err != nil || again != id {
			t.Fatalf("a fresh look gives %s, %v", again, err)
		}
		return id
	}
	put := func(name, content string) func() error {
		return func() error { return os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600) }
	}
	seen := map[string]int{digest(): -1}
	for i, change := range []func() error{
		put("a", "1"), put("a", "2"), put("b", ""), put("b", "1"),
		func() error { return os.Rename(filepath.Join(dir, "b"), filepath.Join(dir, "c")) },
		func() error { return os.Mkdir(filepath.Join(dir, "d"), 0o700) }, put("d/a", "1"),
		func() error { return os.Symlink("a", filepath.Join(dir, "e")) },
		put("a", "3"), // the same size, within one tick of the clock
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		id := digest()
		if last, twice := seen[id]; twice {
			t.Errorf("after change %d it is as after %d", i, last)
		}
		seen[id] = i
	}
	before := digest()
	if err := put(".hidden", "x")(); err != nil {
		t.Fatal(err)
	}
	if digest() != before {
		t.Error("a name with a dot counts")
	}
	d.hidden = true
	if id, err := d.digest(t.Context(), dir, nil); err != nil || id == before {
		t.Errorf("with hidden files it is %s, %v", id, err)
	}
}

// The trees of a commit may contain names that git itself would never write.
func TestNamesThatNoCheckoutMayHaveAreRefused(t *testing.T) {
	t.Parallel()
	for name, entries := range map[string][]object.TreeEntry{
		"up":                {{Name: "..", Mode: filemode.Regular}},
		"path":              {{Name: "../x", Mode: filemode.Regular}},
		"slash":             {{Name: "/x", Mode: filemode.Regular}},
		"git":               {{Name: ".GIT", Mode: filemode.Regular}},
		"twice":             {{Name: "x", Mode: filemode.Regular}, {Name: "x", Mode: filemode.Regular}},
		"through":           {{Name: "x", Mode: filemode.Symlink}, {Name: "x", Mode: filemode.Regular}},
		"good, a submodule": {{Name: "x", Mode: filemode.Submodule}},
		"good":              {{Name: "x", Mode: filemode.Regular}},
	} {
		s := memory.NewStorage()
		repository, err := gogit.Init(s, nil)
		if err != nil {
			t.Fatal(err)
		}
		blob := raw(t, s, plumbing.BlobObject, "../outside")
		var text strings.Builder
		for _, e := range entries {
			text.WriteString(strings.TrimLeft(e.Mode.String(), "0") + " " + e.Name + "\x00" + string(blob[:]))
		}
		tree := raw(t, s, plumbing.TreeObject, text.String())
		commit := raw(t, s, plumbing.CommitObject, "tree "+tree.String()+"\nauthor A <a@b> 1 +0000\ncommitter A <a@b> 1 +0000\n\nx\n")
		out := t.TempDir()
		inside := filepath.Join(out, "in")
		if err := os.Mkdir(inside, 0o700); err != nil {
			t.Fatal(err)
		}
		c := checkout{repository: repository, maxBytes: 1000, what: "it"}
		err = c.into(context.Background(), commit.String(), inside)
		if (err == nil) != strings.HasPrefix(name, "good") {
			t.Errorf("%s: %v", name, err)
		}
		if all, err := os.ReadDir(out); err != nil || len(all) != 1 {
			t.Errorf("%s: written outside: %v, %v", name, all, err)
		}
	}
}

func raw(t *testing.T, s *memory.Storage, kind plumbing.ObjectType, content string) plumbing.Hash {
	t.Helper()
	o := s.NewEncodedObject()
	o.SetType(kind)
	w, err := o.Writer()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write([]byte(content)); err != nil {
		t.Fatal(err)
	}
	hash, err := s.SetEncodedObject(o)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

func TestAddressesAreReadWithoutSecrets(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"https://h.example/x/y.git":      "https://h.example/x/y.git",
		"ssh://git@h.example/x.git":      "ssh://git@h.example:22/x.git",
		"ssh://git@[::1]:2222/x.git":     "ssh://git@[::1]:2222/x.git",
		"git@h.example:x/y.git":          "ssh://git@h.example:22/x/y.git",
		"file:///srv/x":                  "file:///srv/x",
		"file://host/srv":                "",
		"ssh://h.example/x":              "",
		"ssh://git@-oProxyCommand=x/x":   "",
		"/srv/x":                         "",
		"git://h.example/x":              "",
		"https://":                       "",
		"https://h.example/x\nextra: x":  "",
		"https://h.example/x#fragment":   "",
		"ssh://git:password@h.example/x": "",
	} {
		got, err := parseAddress(text)
		if shown := got.String(); (err != nil) != (want == "") || err == nil && shown != want {
			t.Errorf("%q is %q, %v; want %q", text, shown, err, want)
		}
		if err != nil && strings.Contains(err.Error(), "password@") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestTheWaitGrowsWithFailuresUpToABound(t *testing.T) {
	t.Parallel()
	g := &git{options: GitOptions{Poll: time.Minute}}
	counts := []int{0, 1, 2, 3, 4, 5, 100}
	waits := make([]string, 0, len(counts))
	for _, failures := range counts {
		waits = append(waits, g.delay(failures).String())
	}
	if diff := cmp.Diff("1m0s 1m0s 2m0s 4m0s 8m0s 10m0s 10m0s", strings.Join(waits, " ")); diff != "" {
		t.Error(diff)
	}
}

const someKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDF97PcYimxB8x+Cs8KihrpG6nqHCKwFCH+bkGEcBmQu"

func TestAllowedSigners(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"a@b " + someKey:       "one",
		someKey + " me":        "one",
		`"a b@c,d" ` + someKey: "one",
		`a@b valid-after="20200101",valid-before="20300101Z" ` + someKey: "one",
		`a@b namespaces="file, git" ` + someKey:                          "one",
		`a@b namespaces="file" ` + someKey:                               "no key for git",
		"a@b cert-authority " + someKey:                                  "not supported",
		`a@b valid-after="tomorrow" ` + someKey:                          "tomorrow",
		`"a@b ` + someKey:                                                "quotes",
		"a@b":                                                            "valid allowed_signers",
		"a@b ssh-ed25519 nonsense":                                       "valid allowed_signers",
		"# nothing":                                                      "no key for git",
		"-----BEGIN OPENSSH PRIVATE KEY-----":                            "private key",
		pgpBegin + "\n\nnonsense":                                        "truncated",
		pgpBegin + "\n\nnonsense\n" + pgpEnd:                             "cannot be read",
	} {
		s, err := parseSigners("\n" + line + "\n")
		switch {
		case want == "one" && (err != nil || len(s.ssh) != 1):
			t.Errorf("%s: %d keys, %v", line, len(s.ssh), err)
		case want != "one" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}

func FuzzSigners(f *testing.F) {
	f.Add("a@b " + someKey)
	f.Add(`"a" valid-after="20200101Z",namespaces="git" ` + someKey)
	f.Add(pgpBegin + "\n\nx\n" + pgpEnd)
	f.Fuzz(func(t *testing.T, text string) {
		s, err := parseSigners(text)
		if (err == nil) != (len(s.pgp)+len(s.ssh) > 0) && err == nil {
			t.Errorf("no key and no error")
		}
	})
}

// A commit comes from the network. Whatever it contains, an unknown key must not be accepted.
func FuzzSignedCommit(f *testing.F) {
	const head = "tree 4b825dc642cb6eb9a060e54bf8d69288fbee4904\nauthor A <a@b> 1 +0000\ncommitter A <a@b> 1 +0000\n"
	f.Add(head + "\nx\n")
	f.Add(head + "gpgsig -----BEGIN SSH SIGNATURE-----\n U1NIU0lH\n -----END SSH SIGNATURE-----\n\nx\n")
	f.Add(head + "gpgsig -----BEGIN PGP SIGNATURE-----\n \n iQ==\n -----END PGP SIGNATURE-----\n\nx\n")
	keys, err := parseSigners(someKey)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		commit, err := decodeCommit([]byte(raw))
		if err != nil {
			return
		}
		if key, err := keys.verify(commit); err == nil {
			t.Errorf("signed by %s", key)
		}
	})
}

func FuzzAddress(f *testing.F) {
	f.Add("https://user:hunter2@h.example/x")
	f.Add("git@h.example:x")
	f.Add("ssh://git@[::1]:22/x")
	f.Fuzz(func(t *testing.T, text string) {
		if a, err := parseAddress(text); err == nil && a.scheme == schemeSSH && a.user == "" {
			t.Errorf("%q has no user", text)
		}
	})
}

func TestAnErrorOfElsewhereIsMadeFitToBeShown(t *testing.T) {
	t.Parallel()
	got := clean("read tcp 10.0.0.1:34567->10.0.0.2:443:\x1b[31m hunter2 "+strings.Repeat("x", 400), []string{"hunter2"})
	if !strings.HasPrefix(got, "read tcp 10.0.0.1->10.0.0.2:443: [31m … xxx") || len(got) > 310 {
		t.Errorf("%d bytes: %s", len(got), got)
	}
}

// A pack of a few bytes may expand to more than fits into memory.
func TestAnObjectThatSwellsIsRefusedBeforeItIsRead(t *testing.T) {
	t.Parallel()
	const blob, delta = 3, 6
	// A delta begins with the sizes of its base and its result. Here, 5 bytes become 2 MB.
	const grow = "\x05\x80\x89\x7a\x90\x05"
	for name, c := range map[string]struct {
		pack []byte
		want string // "" if it is good
	}{
		"small":                 {packed(t, entry{blob, 1000, strings.Repeat("a", 1000)}), ""},
		"large":                 {packed(t, entry{blob, 200_000, strings.Repeat("a", 200_000)}), "larger than 90000 bytes"},
		"larger than it says":   {packed(t, entry{blob, 1000, strings.Repeat("a", 200_000)}), "exceeds declared size"},
		"made large by a delta": {packed(t, entry{blob, 5, "aaaaa"}, entry{delta, len(grow), grow}), "larger than 90000 bytes"},
	} {
		folder := t.TempDir()
		repository, err := gogit.PlainInit(folder, true)
		if err != nil {
			t.Fatal(err)
		}
		err = unpack(bytes.NewReader(c.pack), repository, folder, 90_000)
		packs, globErr := filepath.Glob(filepath.Join(folder, "objects/pack/*.pack"))
		if globErr != nil || len(c.pack) > 1000 || len(packs) > 0 != (c.want == "") {
			t.Errorf("%s: %d bytes became %v, %v", name, len(c.pack), packs, globErr)
		}
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// entry is an object of a pack. Its size is what its header says.
type entry struct {
	kind, size int
	content    string
}

// packed makes a pack. A delta refers to the object before it.
func packed(t *testing.T, entries ...entry) []byte {
	t.Helper()
	pack := bytes.NewBuffer([]byte{'P', 'A', 'C', 'K', 0, 0, 0, 2, 0, 0, 0, byte(len(entries))})
	last := 0
	for _, e := range entries {
		begin := pack.Len()
		header := binary.AppendUvarint([]byte{byte(e.kind<<4 | e.size&15 | 0x80)}, uint64(e.size>>4))
		pack.Write(header)
		if e.kind == 6 {
			pack.WriteByte(byte(begin - last))
		}
		w := zlib.NewWriter(pack)
		if _, err := w.Write([]byte(e.content)); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		last = begin
	}
	sum := sha1.Sum(pack.Bytes())
	return append(pack.Bytes(), sum[:]...)
}

func FuzzMeasure(f *testing.F) {
	f.Add([]byte("PACK\x00\x00\x00\x02\x00\x00\x00\x01"))
	f.Fuzz(func(_ *testing.T, pack []byte) { _ = measure(bytes.NewReader(pack), 1000) })
}
