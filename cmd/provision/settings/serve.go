package settings

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/talos-provision/provision/cmd/provision/internal/reach"
	"github.com/talos-provision/provision/provisioner/store"
)

// Admin describes the admin API of a daemon.
type Admin struct {
	// Listen is an address in the admin network. If it is empty, defaultAdminListen is used if it is free.
	// With adminOff, the daemon answers only at its socket.
	Listen string `yaml:"listen"`
	// TokenFile has the token that permits everything, and ReadTokenFile the one that permits reading.
	TokenFile     string `yaml:"tokenFile"`
	ReadTokenFile string `yaml:"readTokenFile"`
	// With CertFile and KeyFile the API uses HTTPS. With ClientCAFile it accepts client certificates of that
	// authority.
	CertFile     string `yaml:"certFile"`
	KeyFile      string `yaml:"keyFile"`
	ClientCAFile string `yaml:"clientCAFile"`
	// Admins and Readers name the client certificates that permit everything, and reading. An entry is a common
	// name, or OU= with a unit. Without Admins, every certificate that is not in Readers permits everything.
	Admins  []string `yaml:"admins"`
	Readers []string `yaml:"readers"`
}

const (
	defaultAdminListen = "127.0.0.1:9090"
	adminOff           = "none"
)

// Address returns the address to listen at, or "". The default address is optional, because another
// program may use it.
func (c *Admin) Address() (listen string, optional bool) {
	switch c.Listen {
	case "":
		return defaultAdminListen, true
	case adminOff:
		return "", false
	}
	return c.Listen, false
}

// Etcd describes the connection to an etcd with the state. The user and the password come from
// PROVISION_ETCD_USERNAME and PROVISION_ETCD_PASSWORD.
type Etcd struct {
	CAFile   string `yaml:"caFile"`
	CertFile string `yaml:"certFile"`
	KeyFile  string `yaml:"keyFile"`
}

// Serve has the settings of `provision serve`.
type Serve struct {
	// AutoInstall starts a run if a change of the inventory marks nodes with install: true.
	AutoInstall bool `yaml:"autoInstall"`
	// InstallPoweredOn lets such a run also power cycle machines that are on, silent and unknown.
	InstallPoweredOn bool `yaml:"installPoweredOn"`
	// AutoUpgrade upgrades a cluster if its nodes run other versions than the inventory names.
	AutoUpgrade bool `yaml:"autoUpgrade"`
	// Git is used instead of the inventory's folder if it has a URL.
	Git Git `yaml:"git"`
	// KeepEvents is the number of events that are kept.
	KeepEvents int `yaml:"keepEvents"`
}

// Webhook describes a receiver of events. webhook.Receiver explains the fields.
type Webhook struct {
	Name       string        `yaml:"name"`
	URL        string        `yaml:"url"`
	URLFile    string        `yaml:"urlFile"`
	Format     string        `yaml:"format"`
	SecretFile string        `yaml:"secretFile"`
	SecretEnv  string        `yaml:"secretEnv"`
	Clusters   []string      `yaml:"clusters"`
	States     []string      `yaml:"states"`
	Causes     []string      `yaml:"causes"`
	CAFile     string        `yaml:"caFile"`
	Timeout    time.Duration `yaml:"timeout"`
}

// Git describes a branch of a git remote with the inventory.
type Git struct {
	URL    string `yaml:"url"`
	Branch string `yaml:"branch"`
	// Path is the inventory's folder in the repository.
	Path string        `yaml:"path"`
	Poll time.Duration `yaml:"poll"`
	// TokenEnv or TokenFile is for https, KeyFile and KnownHosts are for ssh.
	TokenEnv   string `yaml:"tokenEnv"`
	TokenFile  string `yaml:"tokenFile"`
	KeyFile    string `yaml:"keyFile"`
	KnownHosts string `yaml:"knownHosts"`
	// CAFile has certificates that are trusted in addition to the system's.
	CAFile string `yaml:"caFile"`
	// VerifyKeys are files with public keys. One of them must have signed the commit.
	VerifyKeys []string `yaml:"verifyKeys"`
	// Allow lists, by field of the inventory, the programs, Jobs, variables and files of this host that commits
	// may name without VerifyKeys.
	Allow map[string][]string `yaml:"allow"`
	// AllowRewind accepts a branch with a rewritten history.
	AllowRewind bool `yaml:"allowRewind"`
}

// SharesState returns true if the state is in etcd, which several controllers can use.
func (c *File) SharesState() bool { return store.IsEtcd(c.State) }

// folder is for the files of this host: leases, sockets and checkouts. If the state is a folder, it is the
// same one.
func (c *File) folder() string {
	if c.SharesState() {
		return c.Local
	}
	return c.State
}

func (c *File) stateFile() string { return filepath.Join(c.State, "state.db") }

// StateLocation returns the state for package store: a file, or the address of etcd.
func (c *File) StateLocation() string {
	if c.SharesState() {
		return c.State
	}
	return c.stateFile()
}

// Socket is the path at which the process that uses the state answers.
func (c *File) Socket() string { return filepath.Join(c.folder(), "run.sock") }

// Checkouts is the folder for the checkouts of the inventory's git branch.
func (c *File) Checkouts() string { return filepath.Join(c.folder(), "inventory") }

// FormerInventory is the file with a copy of the last valid inventory, if it comes from a folder.
func (c *File) FormerInventory() string { return filepath.Join(c.folder(), "inventory.zip") }

// LeaseFile is the file with the DHCP leases.
func (c *File) LeaseFile() string { return filepath.Join(c.folder(), "leases") }

func (c *Admin) check() error {
	if (len(c.Admins) > 0 || len(c.Readers) > 0) && c.ClientCAFile == "" {
		return fmt.Errorf("admin.admins and admin.readers are of client certificates: give admin.clientCAFile")
	}
	if c.Listen == "" || c.Listen == adminOff {
		return nil
	}
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return fmt.Errorf("admin.listen %s: %w", c.Listen, err)
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		return fmt.Errorf("admin.certFile and admin.keyFile belong together")
	}
	address, err := netip.ParseAddr(host)
	local := host == "localhost" || err == nil && address.IsLoopback()
	if !local && (c.CertFile == "" || c.TokenFile == "" && c.ClientCAFile == "") {
		return fmt.Errorf("admin.listen %s is reached from other hosts: give admin.certFile and keyFile, and a tokenFile or clientCAFile, or listen on 127.0.0.1", c.Listen)
	}
	return nil
}

func (c *Serve) check() error {
	if c.KeepEvents < 0 {
		return fmt.Errorf("serve.keepEvents is %d: give a number of events, or 0 for the default", c.KeepEvents)
	}
	if c.Git.URL == "" && (c.Git.Branch != "" || len(c.Git.VerifyKeys) > 0) {
		return fmt.Errorf("serve.git has no url")
	}
	if err := reach.Allowed(c.Git.Allow).Check(); err != nil {
		return fmt.Errorf("serve.git.allow.%w", err)
	}
	return nil
}

// StoreOptions returns the options to open the state.
func (c *File) StoreOptions(log *slog.Logger) store.Options {
	return store.Options{
		CAFile: c.Etcd.CAFile, CertFile: c.Etcd.CertFile, KeyFile: c.Etcd.KeyFile,
		Username: os.Getenv(store.EnvUsername), Password: os.Getenv(store.EnvPassword), Log: log,
	}
}

// SecretFiles returns the files with secrets that the configuration names.
func (c *File) SecretFiles() []string {
	files := make([]string, 0, 2*len(c.Webhooks))
	for _, w := range c.Webhooks {
		files = append(files, w.URLFile, w.SecretFile)
	}
	return append(files,
		c.Admin.TokenFile, c.Admin.ReadTokenFile, c.Admin.KeyFile, c.Client.TokenFile, c.Client.KeyFile, c.Etcd.KeyFile,
		c.Serve.Git.TokenFile, c.Serve.Git.KeyFile, c.Assets.PasswordFile, c.Assets.TokenFile,
	)
}
