package settings

import (
	"context"

	"github.com/talos-provision/provision/provisioner/api/client"
)

// Client says how the command line reaches a daemon on another host.
type Client struct {
	// Server is the URL of the daemon that commands use. Empty means the one on this host, if one is running. `--server` and
	// `PROVISION_SERVER` override it.
	Server string `yaml:"server"`
	// TokenFile is the file with the token for that daemon. `--token-file` and `PROVISION_TOKEN_FILE` override it.
	TokenFile string `yaml:"tokenFile"`
	// CAFile is the CA of the daemon's certificate.
	CAFile string `yaml:"caFile"`
	// CertFile is the client certificate.
	CertFile string `yaml:"certFile"`
	// KeyFile is the key of the client certificate.
	KeyFile string `yaml:"keyFile"`
}

// Remote returns a client of the daemon that --server names, or nil if none is named.
func (c *File) Remote() (*client.Client, error) {
	if c.Client.Server == "" {
		return nil, nil //nolint:nilnil // without --server this process works itself
	}
	client, err := client.New(client.Endpoint{
		URL: c.Client.Server, TokenFile: c.Client.TokenFile, CAFile: c.Client.CAFile, CertFile: c.Client.CertFile, KeyFile: c.Client.KeyFile,
	})
	if err != nil {
		return nil, err
	}
	return client, nil
}

// LocalDaemon returns a client of the process that uses the state of this host, which is a service or a
// single command. It returns nil if nobody answers.
func (c *File) LocalDaemon(ctx context.Context) *client.Client {
	client, err := client.New(client.Endpoint{Socket: c.Socket()})
	if err != nil || !client.Available(ctx) {
		return nil // this includes a path that is too long for a socket, because nobody can listen there
	}
	return client
}

// Daemon returns a client of the daemon that --server names, otherwise of the one on this host. It returns
// nil if there is none.
func (c *File) Daemon(ctx context.Context) (*client.Client, error) {
	client, err := c.Remote()
	if client != nil || err != nil {
		return client, err
	}
	return c.LocalDaemon(ctx), nil
}
