package assets

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/input"
)

// Access is what a private Image Factory requires. All fields are optional.
type Access struct {
	// CAFile has certificate authorities in PEM, which are trusted in addition to those of the system.
	CAFile string
	// Username and PasswordFile are for Basic authentication, and TokenFile is for Bearer.
	Username, PasswordFile, TokenFile string
}

// Client returns a client for the factory at this URL. It reads the files only when it sends a request, so
// a token can be renewed, and the cache can be used by somebody who may not read them.
func (a Access) Client(factory string) *http.Client {
	return guarded(&http.Client{Transport: &accessTransport{access: a, factory: cmp.Or(factory, DefaultFactory)}})
}

type accessTransport struct {
	access  Access
	factory string

	mu   sync.Mutex
	next *http.Transport // nil until the authorities were read
}

// accessError is a problem with a file of Access. Another attempt does not help.
type accessError struct{ error }

// RoundTrip sends the credentials only to the factory, which may redirect to an object store (I9).
func (t *accessTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	next, err := t.transport()
	if own, bad := url.Parse(t.factory); err == nil && bad == nil && own.Scheme == r.URL.Scheme && own.Host == r.URL.Host {
		r = r.Clone(r.Context())
		err = t.access.authorize(r)
	}
	if err != nil {
		return nil, accessError{err}
	}
	return next.RoundTrip(r)
}

// CloseIdleConnections is called by the method of http.Client with this name.
func (t *accessTransport) CloseIdleConnections() {
	if next, err := t.transport(); err == nil {
		next.CloseIdleConnections()
	}
}

func (t *accessTransport) transport() (*http.Transport, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.next != nil {
		return t.next, nil
	}
	next := newTransport()
	if t.access.CAFile != "" {
		roots, err := input.ReadExtraCA(t.access.CAFile)
		if err != nil {
			return nil, fmt.Errorf("read assets.caFile: %w", err)
		}
		next.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	t.next = next
	return next, nil
}

func (a Access) authorize(r *http.Request) error {
	switch {
	case a.TokenFile != "":
		token, err := readSecret("assets.tokenFile", a.TokenFile)
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
		return err
	case a.PasswordFile != "":
		password, err := readSecret("assets.passwordFile", a.PasswordFile)
		r.SetBasicAuth(a.Username, password)
		return err
	}
	return nil
}

func readSecret(key, file string) (string, error) {
	secret, err := input.ReadLine(file)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", key, err)
	}
	return secret, nil
}

// withoutCredentials removes the credentials of a request from its answer, in case a proxy quotes them (I9).
func withoutCredentials(answer string, r *http.Request) string {
	_, encoded, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	_, password, _ := r.BasicAuth()
	for _, secret := range []string{encoded, password} {
		if secret != "" {
			answer = strings.ReplaceAll(answer, secret, "[secret]")
		}
	}
	return answer
}
