package unpack

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/klauspost/compress/zstd"

	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// payload begins like a database, and does not compress.
func payload(size int) []byte {
	data := make([]byte, size)
	must(rand.NewChaCha8([32]byte{}).Read(data))
	copy(data, "\x00\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\xed\xda\x0c\xed")
	return data
}

func through(data []byte, writer func(io.Writer) io.WriteCloser) []byte {
	var out bytes.Buffer
	w := writer(&out)
	must(w.Write(data))
	must(0, w.Close())
	return out.Bytes()
}

func gzipped(data []byte) []byte {
	return through(data, func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
}

func zipped(files ...[]byte) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for i, data := range files {
		must(must(w.Create(strings.Repeat("f", i+1))).Write(data))
	}
	must(0, w.Close())
	return out.Bytes()
}

// wrappers returns a function for each format that can be opened.
func wrappers(key *age.X25519Identity) map[string]func([]byte) []byte {
	encrypted := func(data []byte) []byte {
		return through(data, func(w io.Writer) io.WriteCloser { return must(age.Encrypt(w, key.Recipient())) })
	}
	return map[string]func([]byte) []byte{
		"age":   encrypted,
		"armor": func(data []byte) []byte { return through(encrypted(data), armor.NewWriter) },
		"gzip":  gzipped,
		"zip":   func(data []byte) []byte { return zipped(data) },
		"zstd": func(data []byte) []byte {
			return through(data, func(w io.Writer) io.WriteCloser { return must(zstd.NewWriter(w, zstd.WithWindowSize(1<<16))) })
		},
	}
}

func unpack(stored io.Reader, key age.Identity, limit int64) ([]byte, error) {
	s, err := open(stored, key, limit)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(s)
	return data, errors.Join(err, s.Close())
}

func TestEveryNestingOpensAndOnlyDamageIsCalledCorrupt(t *testing.T) {
	t.Parallel()
	key, want, lost := must(age.GenerateX25519Identity()), payload(70_000), errors.New("connection reset")
	for outerName, outer := range wrappers(key) {
		for innerName, inner := range wrappers(key) {
			name, whole := innerName+" in "+outerName, outer(inner(want))
			if got, err := unpack(bytes.NewReader(whole), key, maxSize); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: %d bytes, %v", name, len(got), err)
			}
			flipped := inner(want)
			flipped[len(flipped)/2] ^= 1
			for damage, data := range map[string][]byte{"truncated": whole[:len(whole)/2], "changed inside": outer(flipped)} {
				if _, err := unpack(bytes.NewReader(data), key, maxSize); !errors.Is(err, etcdsnapshot.ErrDamaged) {
					t.Errorf("%s, %s: %v", name, damage, err)
				}
			}
		}
		long := outer(payload(2 * headSize))
		for _, at := range []int{10, len(long) - 100} {
			if _, err := unpack(io.MultiReader(bytes.NewReader(long[:at]), iotest.ErrReader(lost)), key, maxSize); !errors.Is(err, lost) || errors.Is(err, etcdsnapshot.ErrDamaged) {
				t.Errorf("%s with a download that fails at %d: %v", outerName, at, err)
			}
		}
	}
}

func TestAnotherKeyIsNoDamageAtAnyDepth(t *testing.T) {
	t.Parallel()
	wrap := wrappers(must(age.GenerateX25519Identity()))
	for name, outer := range wrap {
		_, err := unpack(bytes.NewReader(outer(wrap["age"](payload(100)))), must(age.GenerateX25519Identity()), maxSize)
		if !errors.Is(err, ErrWrongKey) || errors.Is(err, etcdsnapshot.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestExpansionAndDepthAreLimited(t *testing.T) {
	t.Parallel()
	const limit = 2 * headSize
	key := must(age.GenerateX25519Identity())
	for _, name := range []string{"gzip", "zstd", "zip"} {
		wrap := wrappers(key)[name]
		for size, want := range map[int]error{limit: nil, limit + 1: ErrUnsupported} {
			if _, err := unpack(bytes.NewReader(wrap(make([]byte, size))), key, limit); !errors.Is(err, want) {
				t.Errorf("%d bytes in %s: %v", size, name, err)
			}
		}
	}
	data := payload(100)
	for depth := 1; depth <= maxLayers+1; depth++ {
		data = gzipped(data)
		if _, err := unpack(bytes.NewReader(data), key, limit); errors.Is(err, ErrUnsupported) != (depth > maxLayers) {
			t.Errorf("%d layers: %v", depth, err)
		}
	}
}

func TestAnEndlessLineOfAgeIsNotCollected(t *testing.T) {
	t.Parallel()
	for _, start := range []string{"age-encryption.org/v1\n-> ", armor.Header + "\n"} {
		endless := strings.NewReader(start + strings.Repeat("A", 8*headSize))
		if _, err := unpack(endless, must(age.GenerateX25519Identity()), maxSize); !errors.Is(err, etcdsnapshot.ErrDamaged) || endless.Len() < 6*headSize {
			t.Errorf("%q: %v, with %d bytes unread", start, err, endless.Len())
		}
	}
}

func TestAnArchiveMustHaveOneSnapshot(t *testing.T) {
	t.Parallel()
	one := payload(100)
	if got, err := unpack(bytes.NewReader(zipped([]byte("a log"), gzipped(one), nil)), nil, maxSize); err != nil || !bytes.Equal(got, one) {
		t.Errorf("beside other files: %v", err)
	}
	for name, files := range map[string][][]byte{"none": nil, "two": {one, one}, "too many": append(slices.Repeat([][]byte{nil}, maxEntries), one)} {
		if _, err := unpack(bytes.NewReader(zipped(files...)), nil, maxSize); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyAnInnerArchiveNeedsTemporarySpaceAndLeavesNoPlaintextThere(t *testing.T) {
	file, folder, want := filepath.Join(t.TempDir(), "a.zip"), t.TempDir(), payload(1000)
	must(0, os.WriteFile(file, zipped(want), 0o600))
	t.Setenv("TMPDIR", folder)
	s := must(Open(bytes.NewReader(gzipped(zipped(want))), nil))
	spooled, _ := s.closers[0].(*os.File)
	if stored := must(io.ReadAll(io.NewSectionReader(spooled, 0, 1<<20))); len(stored) < len(want) || bytes.Contains(stored, want[500:520]) || len(must(os.ReadDir(folder))) > 0 {
		t.Error("the temporary file has a name, or is not encrypted")
	}
	must(0, s.Close())

	t.Setenv("TMPDIR", filepath.Join(folder, "missing"))
	if _, err := Open(bytes.NewReader(gzipped(zipped(want))), nil); !errors.Is(err, errSpool) || errors.Is(err, etcdsnapshot.ErrDamaged) {
		t.Errorf("without temporary space: %v", err)
	}
	stored := must(os.Open(file))
	defer func() { _ = stored.Close() }()
	if got, err := unpack(stored, nil, maxSize); err != nil || !bytes.Equal(got, want) {
		t.Errorf("a file: %v", err)
	}
}

func FuzzEveryFailureHasAKnownCause(f *testing.F) {
	key := must(age.GenerateX25519Identity())
	for _, outer := range wrappers(key) {
		f.Add(outer(payload(100)))
		f.Add(outer(zipped(payload(30), []byte("log"))))
	}
	f.Add([]byte("\x85\x01\x0c\x03"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, known := recognise(data)
		got, err := unpack(bytes.NewReader(data), key, 1<<20)
		switch {
		case !known && (err != nil || !bytes.Equal(got, data)):
			t.Fatalf("what is in no known format was changed: %v", err)
		case err != nil && !errors.Is(err, etcdsnapshot.ErrDamaged) && !errors.Is(err, ErrUnsupported) && !errors.Is(err, ErrWrongKey):
			t.Fatal(err)
		}
	})
}
