package assets

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// explainTimeout limits each wait for something that only improves an error.
	explainTimeout = 5 * time.Second
	// maxPostponed limits the sum of the waits that Retry-After asks for, for one file.
	maxPostponed = 5 * time.Minute
)

// advice says what to do about a status (image-factory, internal/frontend/http/http.go).
var advice = map[int]string{
	http.StatusBadRequest:      "fix the schematic or talosVersion",
	http.StatusUnauthorized:    "check the credentials: assets.username with assets.passwordFile, or assets.tokenFile",
	http.StatusForbidden:       "check the account's permissions; a factory with authentication only serves a schematic whose `owner` is that account",
	http.StatusNotFound:        "check talosVersion and schematicID (a schematic must have been registered at this factory once)",
	http.StatusTooManyRequests: "the factory or a proxy is rate limiting requests, retry later",
}

// postponedError is an answer with Retry-After.
type postponedError struct {
	error
	wait time.Duration
}

// refusal returns the error for an answer whose status is not a success.
func refusal(resp *http.Response) error {
	code := resp.StatusCode
	text := "status " + resp.Status + redirected(resp) + sentence(resp)
	switch {
	case code == http.StatusNotFound:
		return notFoundError{fmt.Errorf("%s; %s", text, advice[code])}
	case code < 500 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout:
		return fmt.Errorf("%s; %s", text, cmp.Or(advice[code], "check assets.factory"))
	}
	hint := cmp.Or(advice[code], "the factory returned a server error, retry later")
	if wait := retryAfter(resp.Header.Get("Retry-After")); wait > 0 {
		return postponedError{fmt.Errorf("%s, Retry-After %s; %s", text, wait, hint), wait}
	}
	return transientError{fmt.Errorf("%s; %s", text, hint)}
}

func redirected(resp *http.Response) string {
	if from := resp.Request.URL; resp.Request.Response != nil {
		return " after a redirect to " + from.Scheme + "://" + from.Host + from.Path
	}
	return ""
}

// sentence returns the server's own explanation as one printable line after a colon, or "" for a web page.
func sentence(resp *http.Response) string {
	defer time.AfterFunc(explainTimeout, func() { _ = resp.Body.Close() }).Stop()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 16<<10)) // a part of it is useful too
	words := strings.FieldsFunc(withoutCredentials(string(body), resp.Request), func(r rune) bool { return r <= ' ' || r > '~' })
	if len(words) == 0 || words[0][0] == '<' {
		return ""
	}
	return fmt.Sprintf(": %.400s", strings.Join(words, " "))
}

// retryAfter reads seconds or a date (RFC 9110 10.2.3). It returns at least a second, or 0 for anything else.
func retryAfter(header string) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 31); err == nil {
		return max(time.Duration(seconds), 1) * time.Second
	}
	if date, err := http.ParseTime(header); err == nil {
		return max(time.Until(date).Round(time.Second), time.Second)
	}
	return 0
}

// withBroken adds to a 404 that the factory has withdrawn the version, if it has (image-factory, docs/api.md).
func withBroken(ctx context.Context, client *http.Client, factory, version string, notFound error) error {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	lists := func(path string) bool {
		resp, err := get(ctx, client, factory+path, nil)
		if err != nil {
			return false
		}
		defer func() { _ = resp.Body.Close() }()
		var versions []string
		return json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&versions) == nil && slices.Contains(versions, version)
	}
	// An older factory or a static mirror ignores the query, and lists the good versions.
	if !lists("/versions?broken=true") || lists("/versions") {
		return notFound
	}
	return fmt.Errorf("%w; the factory has marked %s as broken, so choose another talosVersion", notFound, version)
}

// get sends the request of a download, and follows its redirects.
func get(ctx context.Context, client *http.Client, url string, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	// Without this header, net/http would unpack gzip answers and drop Content-Length.
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := client.Do(req)
	if err != nil {
		return nil, unreachable(nameRedirectHost(req.URL, err))
	}
	return resp, nil
}

// Probe begins the download of a file, without reading it or registering its schematic. It returns the
// error that a download would have, and whether that is a 404. HEAD would prove less: the factory answers
// it itself, and redirects only GET to its object store.
func Probe(ctx context.Context, client *http.Client, factory string, ref Ref) (notFound bool, err error) {
	factory = strings.TrimRight(factory, "/")
	resp, err := get(ctx, client, factory+"/image/"+ref.String(), nil)
	if err != nil {
		return false, err
	}
	defer func() { _ = resp.Body.Close() }()
	err = checkResponse(resp, false)
	if resp.StatusCode == http.StatusNotFound {
		return true, withBroken(ctx, client, factory, ref.Version, err)
	}
	return false, err
}
