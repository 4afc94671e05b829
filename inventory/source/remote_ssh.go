package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/format/pktline"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/transport"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"

	"github.com/talos-provision/provision/internal/input"
)

// sshClient connects to a server by ssh. It does not use go-git's client, which waits for a silent
// server for ever, and obeys the configuration files of ssh.
type sshClient struct {
	where   address
	options GitOptions
}

func (c *sshClient) connect(ctx context.Context) (session, error) {
	config, err := c.config()
	if err != nil {
		return nil, err
	}
	connection, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", c.where.host)
	if err != nil {
		return nil, c.tell(err)
	}
	// ssh does not observe the context, so the connection is closed when it ends.
	context.AfterFunc(ctx, func() { _ = connection.Close() })
	shaken, channels, requests, err := ssh.NewClientConn(connection, c.where.host, config)
	if err != nil {
		return nil, c.tell(err)
	}
	s := &sshSession{Client: ssh.NewClient(shaken, channels, requests)}
	if err := s.start("git-upload-pack " + quoted(c.where.path)); err != nil {
		_ = s.Close()
		return nil, c.tell(err)
	}
	s.out = answer(s.out, c.options.MaxBytes)
	return s, nil
}

func (c *sshClient) config() (*ssh.ClientConfig, error) {
	text, err := input.Credential.Read(c.options.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("read the SSH key: %w", err)
	}
	key, err := ssh.ParsePrivateKey(text.Data)
	if err != nil {
		return nil, fmt.Errorf("the SSH key in %s cannot be parsed: use a private key without a passphrase", c.options.KeyFile)
	}
	hosts, remove, err := input.Credential.PlainCopy(c.options.KnownHosts)
	if err != nil {
		return nil, fmt.Errorf("read the known hosts file, which needs the key of %s: %w", c.where.host, err)
	}
	defer remove()
	known, err := gitssh.NewKnownHostsDb(hosts)
	if err != nil {
		return nil, fmt.Errorf("read the known hosts file %s: %w; fix that line", c.options.KnownHosts, err)
	}
	return &ssh.ClientConfig{
		User: c.where.user, Auth: []ssh.AuthMethod{ssh.PublicKeys(key)},
		HostKeyCallback: known.HostKeyCallback(), HostKeyAlgorithms: known.HostKeyAlgorithms(c.where.host),
	}, nil
}

func (c *sshClient) tell(err error) error {
	text := err.Error()
	switch {
	case strings.Contains(text, "knownhosts:"):
		return fmt.Errorf("the host key does not match %s, or is missing from it: %s; verify the key with the server's owner before you change the file", c.options.KnownHosts, clean(text, nil))
	case strings.Contains(text, "unable to authenticate"):
		return fmt.Errorf("the server does not accept the key in %s: grant it read access to the repository", c.options.KeyFile)
	}
	return errors.New(clean(text, nil) + "; check whether the server is up and the URL is right")
}

// quoted makes a path one word for the server's shell.
func quoted(path string) string {
	return "'" + strings.NewReplacer("'", `'\''`, "!", `'\!'`).Replace(path) + "'"
}

// sshSession is a git-upload-pack at the other end of a connection.
type sshSession struct {
	*ssh.Client
	in  io.WriteCloser
	out io.Reader
}

func (s *sshSession) start(command string) error {
	session, err := s.NewSession()
	if err != nil {
		return err
	}
	if s.in, err = session.StdinPipe(); err != nil {
		return err
	}
	if s.out, err = session.StdoutPipe(); err != nil {
		return err
	}
	return session.Start(command)
}

// AdvertisedReferencesContext reads the branches of the server. It ends with the context of connect.
func (s *sshSession) AdvertisedReferencesContext(context.Context) (*packp.AdvRefs, error) {
	refs := packp.NewAdvRefs()
	err := refs.Decode(s.out)
	switch {
	case errors.Is(err, packp.ErrEmptyAdvRefs):
		return nil, transport.ErrEmptyRemoteRepository
	case errors.Is(err, packp.ErrEmptyInput):
		return nil, errors.New("the server advertises no repository")
	}
	transport.FilterUnsupportedCapabilities(refs.Capabilities)
	return refs, err
}

// UploadPack requests objects.
func (s *sshSession) UploadPack(_ context.Context, request *packp.UploadPackRequest) (*packp.UploadPackResponse, error) {
	err := errors.Join(request.UploadRequest.Encode(s.in), request.UploadHaves.Encode(s.in, false), pktline.NewEncoder(s.in).EncodeString("done\n"))
	if err != nil {
		return nil, err
	}
	response := packp.NewUploadPackResponse(request)
	return response, response.Decode(io.NopCloser(s.out))
}
