package input

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/support/inputtest"
)

var kinds = map[string]Kind{
	"Inventory": Inventory, "Data": Data, "Settings": Settings, "Config": Config, "Manifests": Manifests, "Job": Job, "Credential": Credential, "Password": Password,
}

func fileWith(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func lineOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Line
	}
	return -1
}

func TestEveryEncodingAndLineEndingGivesTheSameText(t *testing.T) {
	t.Parallel()
	const clean = "a: café 🙂\n---\nb: |\n  two\n  lines\n"
	for variant, stored := range inputtest.Variants(clean) {
		path := fileWith(t, stored)
		for name, kind := range kinds {
			if text, err := kind.Read(path); err != nil || string(text.Data) != clean {
				t.Errorf("%s as %s: %q, %v", variant, name, text.Data, err)
			}
		}
	}
}

func TestAFileThatCannotBeUsedIsRefusedWithItsCauseAndLine(t *testing.T) {
	t.Parallel()
	utf16 := inputtest.Variants("a: b\n")["PowerShell 5"]
	const utf32 = "\xff\xfe\x00\x00a\x00\x00\x00"
	for name, c := range map[string]struct {
		kind  Kind
		path  string
		cause error
		line  int
	}{
		"Latin-1":                  {Config, fileWith(t, "a: b\r\nc: caf\xe9\r\n"), ErrNotText, 2},
		"truncated UTF-16":         {Manifests, fileWith(t, utf16[:len(utf16)-1]), ErrNotText, 1},
		"UTF-16 appended to UTF-8": {Manifests, fileWith(t, "a: b\n---\n"+utf16), ErrNotText, 3},
		"UTF-16 without a BOM":     {Config, fileWith(t, utf16[2:]), ErrNotText, 1},
		"UTF-32":                   {Config, fileWith(t, utf32), ErrNotText, 1},
		"a password in UTF-32":     {Password, fileWith(t, utf32), ErrNotText, 1},
		"git-crypt":                {Credential, fileWith(t, inputtest.Locked), ErrEncrypted, 0},
		"sops as a token":          {Credential, fileWith(t, sopsFile), ErrEncrypted, 0},
		"only a BOM and a CRLF":    {Manifests, fileWith(t, "\ufeff\r\n"), ErrEmpty, 0},
		"too large":                {Job, fileWith(t, strings.Repeat("#", maxInventory+1)), ErrTooLarge, 0},
		"an endless device":        {Credential, "/dev/zero", ErrTooLarge, 0},
		"a device":                 {Config, "/dev/zero", ErrNotRegular, 0},
		"a directory":              {Credential, t.TempDir(), ErrNotRegular, 0},
		"missing":                  {Settings, filepath.Join(t.TempDir(), "none"), fs.ErrNotExist, 0},
	} {
		if _, err := c.kind.Read(c.path); !errors.Is(err, c.cause) || lineOf(err) != c.line || !strings.Contains(err.Error(), c.path) {
			t.Errorf("%s: %v; want %v in line %d", name, err, c.cause, c.line)
		}
	}
}

const sopsFile = "password: ENC[AES256_GCM,data:x,type:str]\nsops:\n  version: 3.9.0\n"

// The allowlist asks Encrypted about the stored file. A variant that it missed would still be decrypted.
func TestAFileOfSopsIsRecognizedInEveryEncoding(t *testing.T) {
	t.Parallel()
	for variant, stored := range inputtest.Variants(sopsFile) {
		if text, err := Config.Decode("f", []byte(stored)); err != nil || !text.Encrypted || !Encrypted([]byte(stored)) {
			t.Errorf("%s: %+v, %v", variant, text, err)
		}
	}
}

func TestAPasswordNeedNotBeUTF8(t *testing.T) {
	t.Parallel()
	if line, err := ReadLine(fileWith(t, " caf\xe9 \r\n")); line != " caf\xe9 " || err != nil {
		t.Errorf("%q, %v", line, err)
	}
	if _, err := ReadToken(fileWith(t, "hunter2\nhunter3\n")); !errors.Is(err, ErrSyntax) || strings.Contains(err.Error(), "hunter") {
		t.Errorf("two lines: %v", err)
	}
}

func TestACredentialMayComeFromAPipe(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(path, []byte("hunter2\n"), 0o600) }() // it waits for the reader
	if token, err := ReadToken(path); token != "hunter2" || err != nil || <-written != nil {
		t.Errorf("%q, %v", token, err)
	}
	silent, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	if n, err := (pipe{silent, time.Now()}).Read(make([]byte, 1)); n != 0 || err == nil || !strings.Contains(err.Error(), "pipe") {
		t.Errorf("a pipe without a writer after its time: %d, %v", n, err)
	}
}

func TestALibraryThatTakesAPathGetsPlainText(t *testing.T) {
	t.Parallel()
	for variant, stored := range inputtest.Variants("host ssh-ed25519 AAAA\n") {
		path := fileWith(t, stored)
		plain, remove, err := Credential.PlainCopy(path)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(plain); strings.TrimSpace(string(got)) != "host ssh-ed25519 AAAA" || (plain == path) != (variant == "CRLF") {
			t.Errorf("%s: %s has %q", variant, plain, got)
		}
		remove()
		if _, err := os.Stat(plain); (err == nil) != (plain == path) {
			t.Errorf("%s: after its use: %v", variant, err)
		}
	}
}

func TestAliasBombsAreRefusedByEveryKind(t *testing.T) {
	t.Parallel()
	for bomb, content := range inputtest.Bombs() {
		if _, err := MeasureConfig("f", []byte(content)); !errors.Is(err, ErrLimit) {
			t.Errorf("%s as a config: %v", bomb, err)
		}
		for name, kind := range kinds {
			text, err := kind.Decode("f", []byte(content))
			if err == nil {
				_, err = text.Root()
			}
			if !errors.Is(err, ErrLimit) || lineOf(err) < 1 {
				t.Errorf("%s as %s: %v", bomb, name, err)
			}
		}
	}
}

func TestEveryDocumentIsYieldedWithItsLine(t *testing.T) {
	t.Parallel()
	const text = "---\na: 1\n--- # c\n# empty\n--- {b: 2}\n---\n[\n--- !!map\nc: 3\n---\nd: 4\n...\ne: 5\n---\n\nf: *hunter2\n---x: 1"
	var got []string
	for d := range Documents([]byte(text)) {
		if d.Err != nil {
			got = append(got, fmt.Sprint("error ", d.Err.Line, strings.Contains(d.Err.Error(), "hunter2")))
		} else {
			got = append(got, fmt.Sprint(d.Root.Content[0].Value, d.Before+d.Root.Content[0].Line))
		}
	}
	if got, want := strings.Join(got, ", "), "a2, b5, error 8 false, c9, error 13 false, error 16 false"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestASecondDocumentIsNotDropped(t *testing.T) {
	t.Parallel()
	for content, line := range map[string]int{"---\na: 1\n---\n# end\n": -1, "---\n---\na: 1\n": -1, "%YAML 1.1\n---\na: 1\n": -1, "a: 1\n---\n---\nb: 2\n": 4} {
		text, _ := Settings.Decode("f", []byte(content))
		if root, err := text.Root(); lineOf(err) != line || (root == nil) != (line > 0) {
			t.Errorf("%q: %v, %v", content, root, err)
		}
	}
}

// expanded counts the values below a node by following each alias, until the budget is spent.
func expanded(n *yaml.Node, budget *int) {
	if *budget--; *budget >= 0 && n.Alias != nil {
		*budget++
		expanded(n.Alias, budget)
	}
	for i := 0; i < len(n.Content) && *budget >= 0; i++ {
		expanded(n.Content[i], budget)
	}
}

// FuzzRead checks that decoding is stable, that an accepted text is within the limits for another parser too, and that
// Talos' library survives it.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{"machine: {a: &a [x, y], b: [*a, *a]}\n---\nkind: B\n", "a: &a [*a]", `[{"op": "add", "path": "/a", "value": [[1]]}]`, "a: &a {b: c}\nd: {<<: *a}\n", sopsFile} {
		f.Add([]byte(seed))
		for _, variant := range inputtest.Variants(seed) {
			f.Add([]byte(variant))
		}
	}
	for _, seed := range []string{bom + bom + "a", bom + "\xff\xfea\x00", "\xff\xfe\xff\xfea\x00", "\xff\xfe\x00\xd8", "a\x00\r\x00"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		if once := normalize(stored); !bytes.Equal(once, normalize(once)) {
			t.Fatalf("a second decoding changes %q", once)
		}
		text, err := Config.Decode("f", stored)
		if err != nil {
			return
		}
		if !utf8.Valid(text.Data) || bytes.ContainsAny(text.Data, "\r\x00") || text.Encrypted != Encrypted(stored) {
			t.Fatalf("the text is %+v", text)
		}
		if _, err := text.Root(); err != nil && lineOf(err) < 1 {
			t.Fatalf("no line: %v", err)
		}
		if _, err := MeasureConfig("f", text.Data); err != nil {
			return
		}
		for d := range Documents(text.Data) {
			if budget := maxValues; d.Root != nil {
				if expanded(d.Root, &budget); budget < 0 {
					t.Fatal("it has more values than the limit")
				}
			}
		}
		_ = text.RefuseEncryptedValues()
		_, _ = configpatcher.LoadPatch(text.Data) // most texts are no patch
	})
}
