package source

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
)

const (
	connectTimeout = 15 * time.Second
	answerTimeout  = time.Minute
)

// httpsClient connects to a server by https.
type httpsClient struct {
	where   address
	options GitOptions
	secrets []string // of the last session; they must never be shown
}

func (c *httpsClient) connect(context.Context) (session, error) {
	token, err := c.token()
	if err != nil {
		return nil, err
	}
	endpoint, err := transport.NewEndpoint(c.where.String())
	if err != nil {
		return nil, err
	}
	if endpoint.CaBundle, err = c.certificates(); err != nil {
		return nil, err
	}
	var auth transport.AuthMethod
	c.secrets = nil
	if token != "" {
		auth = &githttp.BasicAuth{Username: c.options.Username, Password: token}
		c.secrets = []string{token, base64.StdEncoding.EncodeToString([]byte(c.options.Username + ":" + token))}
	}
	return githttp.NewClient(&http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: c.dial,
		TLSHandshakeTimeout: connectTimeout, ResponseHeaderTimeout: answerTimeout,
		DisableCompression: true, // a few bytes may stand for an answer that fills the memory
		DisableKeepAlives:  true, // go-git closes no connection
	}}).NewUploadPackSession(endpoint, auth)
}

// limitedConnection is a connection from which only so much can be read, because go-git reads answers
// of any size.
type limitedConnection struct {
	net.Conn
	answer io.Reader
}

// Read reads.
func (c limitedConnection) Read(p []byte) (int, error) { return c.answer.Read(p) }

func (c *httpsClient) dial(ctx context.Context, network, host string) (net.Conn, error) {
	connection, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, host)
	if err != nil {
		return nil, err
	}
	return limitedConnection{connection, answer(connection, c.options.MaxBytes)}, nil
}

// token returns the current secret, or "".
func (c *httpsClient) token() (string, error) {
	var token string
	switch {
	case c.options.TokenFile != "":
		var err error
		if token, err = input.ReadToken(c.options.TokenFile); err != nil {
			return "", fmt.Errorf("read the token: %w", err)
		}
	case c.options.TokenEnv != "":
		token = strings.TrimSpace(os.Getenv(c.options.TokenEnv))
	default:
		return "", nil
	}
	if token == "" || strings.ContainsAny(token, "\r\n\x00") {
		return "", errors.New("the token is empty or has multiple lines: write only the token to its file or variable")
	}
	return token, nil
}

// certificates returns the content of the CA file, or nil.
func (c *httpsClient) certificates() ([]byte, error) {
	if c.options.CAFile == "" {
		return nil, nil
	}
	_, content, err := input.ReadCA(c.options.CAFile)
	if err != nil {
		return nil, fmt.Errorf("read the CA file: %w", err)
	}
	return content, nil
}

// tell replaces the text of common errors, because a server may repeat in its answer whatever it
// was sent.
func (c *httpsClient) tell(err error) error {
	switch {
	case errors.Is(err, transport.ErrAuthenticationRequired):
		return errors.New("the server requires a token, or rejected the one it got: use one with read access to the repository")
	case errors.Is(err, transport.ErrAuthorizationFailed):
		return errors.New("the server does not let this token read the repository: grant it read access")
	case errors.Is(err, transport.ErrRepositoryNotFound):
		return errors.New("the server has no such repository, or does not show it to this token: fix the URL or the token")
	}
	return errors.New(clean(err.Error(), c.secrets) + "; check whether the server is up and the URL is right")
}

// volatile matches our own port in a network error. It differs each time, so that the same error
// would look like a new one.
var volatile = regexp.MustCompile(`:\d+->`)

// clean makes a text from elsewhere safe to show.
func clean(text string, secrets []string) string {
	for _, secret := range secrets {
		text = strings.ReplaceAll(text, secret, "…")
	}
	text = volatile.ReplaceAllString(text, "->")
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
	const longest = 300
	return wording.Clip(text, longest)
}
