package ipxe

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/ulikunitz/xz"
)

// The limits for one file. The package has 2.5 MB.
const (
	maxSize = 32 << 20
	timeout = 2 * time.Minute
)

func isURL(source string) bool { return strings.Contains(source, "://") }

func isFolder(source string) bool {
	if isURL(source) {
		return strings.HasSuffix(source, "/")
	}
	info, err := os.Stat(source)
	return err == nil && info.IsDir()
}

// redacted returns a source without the account and the query of a URL, which may be secret.
func redacted(source string) string {
	if !isURL(source) {
		return source
	}
	u, err := url.Parse(source)
	if err != nil {
		return "the given URL"
	}
	u.User, u.RawQuery = nil, ""
	return u.String()
}

// read returns the content of a file or URL. It cuts off one that is too large, whose hash then differs.
func read(ctx context.Context, source string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	content, err := open(ctx, source)
	if err != nil {
		return nil, err
	}
	defer func() { _ = content.Close() }()
	return io.ReadAll(io.LimitReader(content, maxSize))
}

func open(ctx context.Context, source string) (io.ReadCloser, error) {
	if !isURL(source) {
		return os.Open(source)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, source, http.NoBody)
	if err != nil {
		return nil, errors.New("it is not a valid URL")
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // without the URL
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, fmt.Errorf("the server returned %s", response.Status)
	}
	return response.Body, nil
}

// unpack returns the files of a Debian package whose hash was checked. They are in the last member of
// its ar archive.
func unpack(deb []byte) (map[string][]byte, error) {
	const headerSize = 60
	at := bytes.Index(deb, []byte("data.tar.xz "))
	if at < 0 || at+headerSize > len(deb) {
		return nil, errors.New("it has no data.tar.xz")
	}
	data, err := xz.NewReader(bytes.NewReader(deb[at+headerSize:]))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for archive := tar.NewReader(data); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err == nil {
			files[header.Name], err = io.ReadAll(archive)
		}
		if err != nil {
			return nil, err
		}
	}
}
