package source

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"unicode"
)

// The supported schemes.
const (
	schemeFile  = "file"
	schemeHTTPS = "https"
	schemeSSH   = "ssh"
)

// address is the address of a remote. It contains no secret.
type address struct {
	scheme, user, host string // host includes the port, for ssh always
	path               string
}

// parseAddress accepts https://host/path, ssh://user@host/path, user@host:path and file:///path.
// Its errors do not repeat the text, because it may contain a password.
func parseAddress(text string) (address, error) {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return address{}, errors.New("the Git remote URL has a control character: remove it")
	}
	if scp, ok := parseSCP(text); ok {
		return scp, nil
	}
	u, err := url.Parse(text)
	if err != nil {
		return address{}, errors.New("the Git remote URL cannot be parsed: specify https://host/path, ssh://user@host/path or file:///path")
	}
	a := address{scheme: u.Scheme, host: u.Host, path: u.Path}
	if u.RawQuery != "" || u.Fragment != "" || u.ForceQuery {
		return address{}, fmt.Errorf("the Git remote URL at %s has a query or a fragment: remove it, and use a token file", a)
	}
	if _, hasPassword := u.User.Password(); hasPassword || u.Scheme == schemeHTTPS && u.User != nil {
		return address{}, fmt.Errorf("the Git remote URL at %s contains credentials: remove them, and use a token file or a key file", a)
	}
	switch u.Scheme {
	case schemeSSH:
		a.user = u.User.Username()
		return a.ssh()
	case schemeFile:
		if u.Host != "" || !filepath.IsAbs(u.Path) {
			return address{}, errors.New("the Git remote URL has no local directory: specify file:///path")
		}
	case schemeHTTPS:
		if u.Hostname() == "" || strings.Trim(u.Path, "/") == "" {
			return address{}, errors.New("the Git remote URL is missing a host or path: specify https://host/path")
		}
	case "http":
		return address{}, fmt.Errorf("the Git remote at %s does not use TLS, so the inventory could be modified in transit: use https or ssh", a)
	default:
		return address{}, errors.New("the Git remote URL has an unsupported scheme: specify https://host/path, ssh://user@host/path or file:///path")
	}
	return a, nil
}

// parseSCP parses user@host:path, which is not a URL.
func parseSCP(text string) (address, bool) {
	if strings.Contains(text, "://") {
		return address{}, false
	}
	user, rest, ok := strings.Cut(text, "@")
	host, where, isPath := strings.Cut(rest, ":")
	if !ok || !isPath || strings.ContainsAny(user+host, "/:@") {
		return address{}, false
	}
	a, err := address{scheme: schemeSSH, user: user, host: host, path: where}.ssh()
	return a, err == nil
}

// ssh checks and completes an address for ssh.
func (a address) ssh() (address, error) {
	host, port, err := net.SplitHostPort(a.host)
	if err != nil {
		host, port = strings.Trim(a.host, "[]"), "22"
	}
	if a.user == "" || host == "" || strings.Trim(a.path, "/") == "" || strings.HasPrefix(host, "-") {
		return address{}, errors.New("the Git remote URL is missing a user, host or path: specify ssh://user@host/path")
	}
	a.host = net.JoinHostPort(host, port)
	return a, nil
}

// String is the URL.
func (a address) String() string {
	if a.user != "" {
		return fmt.Sprintf("%s://%s@%s%s", a.scheme, a.user, a.host, path.Join("/", a.path))
	}
	return fmt.Sprintf("%s://%s%s", a.scheme, a.host, a.path)
}
