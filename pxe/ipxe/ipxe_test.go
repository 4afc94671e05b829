package ipxe

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
)

// mirror makes a release, and a folder that has its package and its binaries and is served at url.
// Each binary contains its name.
func mirror(t *testing.T) (r Release, folder, url string) {
	t.Helper()
	folder, r.Binaries = t.TempDir(), map[string]string{}
	var data bytes.Buffer
	compressed, err := xz.NewWriter(&data)
	archive := tar.NewWriter(compressed)
	for _, name := range []string{"a.efi", "b.kpxe"} {
		r.Binaries[name] = fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
		header := archive.WriteHeader(&tar.Header{Name: "./usr/lib/ipxe/" + name, Size: int64(len(name))})
		_, body := archive.Write([]byte(name))
		err = errors.Join(err, header, body, os.WriteFile(filepath.Join(folder, name), []byte(name), 0o600))
	}
	err = errors.Join(err, archive.Close(), compressed.Close())
	deb := fmt.Appendf(nil, "!<arch>\n%-48s%-10d`\n2.0\n%-48s%-10d`\n%s", "debian-binary", 4, "data.tar.xz", data.Len(), &data)
	if err := errors.Join(err, os.WriteFile(filepath.Join(folder, "ipxe.deb"), deb, 0o600)); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(folder)))
	t.Cleanup(server.Close)
	r.SHA256, r.URLs = fmt.Sprintf("%x", sha256.Sum256(deb)), []string{server.URL + "/gone.deb", server.URL + "/ipxe.deb"}
	return r, folder, server.URL
}

func TestEveryKindOfSourceGivesTheBinaries(t *testing.T) {
	t.Parallel()
	r, folder, url := mirror(t)
	for _, from := range []string{"", url + "/ipxe.deb", url + "/", folder + "/ipxe.deb", folder} {
		dir := filepath.Join(t.TempDir(), "ipxe")
		if err := r.Install(t.Context(), from, dir); err != nil {
			t.Fatal(err)
		}
		for name := range r.Binaries {
			if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != name {
				t.Errorf("from %q: %s has %q, %v", from, name, got, err)
			}
		}
		if err := r.Install(t.Context(), url+"/gone.deb", dir); err != nil {
			t.Errorf("a complete folder needs no source: %v", err)
		}
	}
}

func TestOneWrongFileMeansThatNothingIsWritten(t *testing.T) {
	t.Parallel()
	r, folder, url := mirror(t)
	if err := os.WriteFile(filepath.Join(folder, "b.kpxe"), []byte("changed"), 0o600); err != nil {
		t.Fatal(err)
	}
	private := strings.Replace(url, "://", "://me:hunter2@", 1)
	for from, want := range map[string]string{
		folder: r.Binaries["b.kpxe"], private + "/": r.Binaries["b.kpxe"], url + "/a.efi": r.SHA256,
		private + "/gone?key=hunter2": "404", "http://me:hunter2/@": "valid URL",
	} {
		dir := t.TempDir()
		err := r.Install(t.Context(), from, dir)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("from %s: %v, want %s", from, err, want)
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("from %s: %v was written", from, left)
		}
	}
}
