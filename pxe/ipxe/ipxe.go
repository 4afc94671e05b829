// Package ipxe names the iPXE binaries that machines boot, and fetches them at a pinned version. The program cannot
// contain them, because iPXE is GPL.
package ipxe

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
)

// Release is a Debian package of iPXE.
type Release struct {
	Version string
	// URLs are the addresses of the package, in the order in which they are tried.
	URLs []string
	// SHA256 is the hash of the package. Binaries has the hash of each file that is taken from it.
	SHA256   string
	Binaries map[string]string
}

// Pinned returns the build of Debian 13, which the tests boot.
func Pinned() Release {
	const version = "1.21.1+git20250501.dad20602+dfsg-1"
	return Release{
		Version: version,
		URLs: []string{
			"https://deb.debian.org/debian/pool/main/i/ipxe/ipxe_" + strings.ReplaceAll(version, "+", "%2B") + "_all.deb",
			// The pool drops a package that is replaced. The slower snapshot archive keeps it under its SHA-1.
			"https://snapshot.debian.org/file/cb84463ae4bc5d90037a9ba9e4641f0ea4117cf7",
		},
		SHA256: "eeaca79dbde0fb86c102bf1d362c6f6a67ed0ddab38b3dd12e1b332339f5dd99",
		Binaries: map[string]string{
			SNPOnly:          "9a624b4e05ebc25718a7658356628a352532bd278e7a50465a36ab94a7c4e580",
			ARM64:            "5369815eee98bf98b28a18af9a57207f9096a3b4e542ed3df1eb3f5b28d3d9a9",
			Undionly:         "391bfe580ec9f823d046ee390765d6c389f482b9a8b9fae0f90871cd8ff57828",
			"ipxe-amd64.efi": "6095eb23f4173674a3dc124a2a6d3cdeed514172793306a10d525f57b97cdc6a",
			"ipxe.pxe":       "2593429c7c5c9cdd9376206c08dd1752fab23693fbf80a2576f44880c9f9f2fa",
		},
	}
}

// Install writes the binaries to dir, unless it has them already. from is the URL or path of the package
// or of a folder with the binaries, and empty for the release's own URLs. Nothing is written before all
// hashes are checked.
func (r Release) Install(ctx context.Context, from, dir string) error {
	if _, err := r.fromFolder(ctx, dir); err == nil {
		return nil
	}
	sources := r.URLs
	if from != "" {
		sources = []string{from}
	}
	failures := make([]error, 0, len(sources))
	for _, source := range sources {
		files, err := r.fetch(ctx, source)
		if err == nil {
			return write(dir, files)
		}
		failures = append(failures, fmt.Errorf("fetch iPXE from %s: %w", redacted(source), err))
	}
	return fmt.Errorf("%w\nget Debian's ipxe_%s_all.deb another way, and run `provision assets ipxe --from URL|FILE`", errors.Join(failures...), r.Version)
}

func (r Release) fetch(ctx context.Context, source string) (map[string][]byte, error) {
	if isFolder(source) {
		return r.fromFolder(ctx, source)
	}
	deb, err := read(ctx, source)
	if err != nil {
		return nil, err
	}
	// The hash comes first, so that no unknown byte reaches the decompressor.
	if err := verify(deb, r.SHA256); err != nil {
		return nil, err
	}
	files, err := unpack(deb)
	if err != nil {
		return nil, fmt.Errorf("unpack it: %w", err)
	}
	return r.collect(func(name string) ([]byte, error) { return files["./usr/lib/ipxe/"+name], nil })
}

func (r Release) fromFolder(ctx context.Context, folder string) (map[string][]byte, error) {
	return r.collect(func(name string) ([]byte, error) { return read(ctx, strings.TrimSuffix(folder, "/")+"/"+name) })
}

// collect gets each binary and checks its hash.
func (r Release) collect(get func(name string) ([]byte, error)) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(r.Binaries)) {
		content, err := get(name)
		if err == nil {
			err = verify(content, r.Binaries[name])
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		files[name] = content
	}
	return files, nil
}

func verify(content []byte, want string) error {
	if got := fmt.Sprintf("%x", sha256.Sum256(content)); got != want {
		return fmt.Errorf("its SHA-256 is %s, but the pinned one is %s", got, want)
	}
	return nil
}

// write replaces each file in one step, because a daemon may be serving the folder.
func write(dir string, files map[string][]byte) error {
	err := os.MkdirAll(dir, 0o755)
	for name, content := range files {
		if err == nil {
			err = renameio.WriteFile(filepath.Join(dir, name), content, 0o644, renameio.WithTempDir(dir))
		}
	}
	if err != nil {
		return fmt.Errorf("write iPXE to %s: %w; use sudo, or run `provision assets ipxe --out DIR` with another directory", dir, err)
	}
	return nil
}
