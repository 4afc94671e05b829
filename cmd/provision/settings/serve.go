package settings

import (
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Admin describes the admin API of a daemon.
type Admin struct {
	// Listen is the address for the dashboard and the admin API of `provision serve`, in addition to its socket. By default,
	// `127.0.0.1:9090` is used if it is free. `none` means only the socket. Non-loopback addresses need a
	// certificate, and a token or client certificates. `PROVISION_ADMIN_LISTEN` overrides it.
	Listen string `yaml:"listen"`
	// TokenFile is the file with the token for full access.
	TokenFile string `yaml:"tokenFile"`
	// ReadTokenFile is the file with the token for read-only access.
	ReadTokenFile string `yaml:"readTokenFile"`
	// CertFile is the TLS certificate of the admin API.
	CertFile string `yaml:"certFile"`
	// KeyFile is the key of that certificate.
	KeyFile string `yaml:"keyFile"`
	// ClientCAFile is the CA whose client certificates are accepted.
	ClientCAFile string `yaml:"clientCAFile"`
	// Admins is a list of the client certificates with full access: common names, or `OU=` and a unit. Without
	// it, every certificate that is not in `admin.readers` has full access.
	Admins []string `yaml:"admins"`
	// Readers is a list of the client certificates with read-only access. A certificate in both lists is read-only.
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

// Etcd describes the connection to an etcd with the state.
type Etcd struct {
	// CAFile is the CA that signed etcd's certificate. The credentials come from
	// `PROVISION_ETCD_USERNAME` and `PROVISION_ETCD_PASSWORD`.
	CAFile string `yaml:"caFile"`
	// CertFile is the client certificate for etcd.
	CertFile string `yaml:"certFile"`
	// KeyFile is the key of that certificate.
	KeyFile string `yaml:"keyFile"`
}

// Serve has the settings of `provision serve`.
type Serve struct {
	// AutoInstall starts a job for a node when an inventory change marks it `install: true`.
	AutoInstall bool `yaml:"autoInstall"`
	// InstallPoweredOn lets such a job also power cycle machines that are powered on, unreachable and unknown, starting with a canary.
	InstallPoweredOn bool `yaml:"installPoweredOn"`
	// AutoUpgrade upgrades a cluster when its nodes run a different `talosVersion`, schematic or `kubernetesVersion` than
	// the inventory specifies.
	AutoUpgrade bool `yaml:"autoUpgrade"`
	// AutoConfigure applies machine configs to running nodes that have drifted from the inventory.
	AutoConfigure bool `yaml:"autoConfigure"`
	// AutoDefrag defragments a cluster's etcd in its maintenance window, when that frees a tenth of the quota or ends NOSPACE.
	AutoDefrag bool `yaml:"autoDefrag"`
	// ProbeInterval is how often the daemon probes the health of each cluster member. `0s` disables the probes.
	ProbeInterval time.Duration `yaml:"probeInterval"`
	// Git is used instead of the inventory directory if it has a URL.
	Git Git `yaml:"git"`
	// KeepEvents is how many of the newest events are kept. 0 means 200,000.
	KeepEvents int `yaml:"keepEvents"`
}

// Webhook describes a receiver of events.
type Webhook struct {
	// Name is the receiver's name in the log and in the state. The default is the host of the URL.
	Name string `yaml:"name"`
	// URL is where messages are sent: `https://…`, or `http://…` on loopback.
	URL string `yaml:"url"`
	// URLFile is a file with the URL, instead of `url`, because a chat webhook URL is a secret.
	URLFile string `yaml:"urlFile"`
	// Format is `events` (the default) for a signed JSON document for each event, or `slack` for text to a chat.
	Format string `yaml:"format"`
	// SecretFile is the file with the signing key, `whsec_…`. The format `events` needs it, or `secretEnv`.
	SecretFile string `yaml:"secretFile"`
	// SecretEnv is the environment variable with that key.
	SecretEnv string `yaml:"secretEnv"`
	// Clusters limits the messages to these clusters. By default, all are sent.
	Clusters []string `yaml:"clusters"`
	// States limits the messages to these states, which may include `RunFinished`, the health values `Down`,
	// `Degraded`, `Healthy`, `Unknown` and `Faulty`, and the [backup events](events.md#etcd-backup-events). Without it, these
	// are sent, except `BackupTaken`, and also `Failed`, `Held`, `Maintenance`, `Ready` and `Upgraded`.
	States []string `yaml:"states"`
	// Causes limits the failures that are sent to those with these causes. By default, all are sent.
	Causes []string `yaml:"causes"`
	// CAFile is the CA of the receiver's certificate. The default is the system CAs.
	CAFile string `yaml:"caFile"`
	// Timeout is the timeout for each attempt. The default is 10 seconds.
	Timeout time.Duration `yaml:"timeout"`
}

// Git describes a branch of a git remote with the inventory.
type Git struct {
	// URL is a git remote whose inventory is used instead of a directory: `https://…`, `ssh://…` or `file:///…`.
	URL string `yaml:"url"`
	// Branch is the branch that is followed. Empty means `main`.
	Branch string `yaml:"branch"`
	// Path is the inventory directory in the repository. Empty means its root.
	Path string `yaml:"path"`
	// Poll is how often the remote is polled. The default is every minute.
	Poll time.Duration `yaml:"poll"`
	// TokenEnv is the environment variable with the token for https.
	TokenEnv string `yaml:"tokenEnv"`
	// TokenFile is the file with that token.
	TokenFile string `yaml:"tokenFile"`
	// KeyFile is the private key for ssh.
	KeyFile string `yaml:"keyFile"`
	// KnownHosts is the file with the SSH host keys. An SSH remote needs it.
	KnownHosts string `yaml:"knownHosts"`
	// CAFile is a file with certificates that are trusted for https in addition to the system CAs.
	CAFile string `yaml:"caFile"`
	// VerifyKeys are files with OpenPGP keys or SSH allowed signers. One of them must have signed the commit.
	VerifyKeys []string `yaml:"verifyKeys"`
	// Allow lists, by inventory field, the programs, Jobs, variables and files of this host that commits may
	// name without `verifyKeys`. Its entries for `bmc.address` and the `url` of a check limit every commit.
	Allow map[string][]string `yaml:"allow"`
	// AllowRewind accepts a branch whose history was rewritten.
	AllowRewind bool `yaml:"allowRewind"`
	// PlanCommits lets clients, also those with the read-only token, [plan the head of any branch](../reference/pipelines.md#plan-on-the-daemon)
	// with the daemon's keys.
	PlanCommits bool `yaml:"planCommits"`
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
		return input.KeyErrorf("admin.admins", " and admin.readers refer to client certificates: set admin.clientCAFile")
	}
	if c.Listen == "" || c.Listen == adminOff {
		return nil
	}
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return input.KeyErrorf("admin.listen", " %s: %w", c.Listen, err)
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		return input.KeyErrorf("admin.certFile", " and admin.keyFile must be set together")
	}
	address, err := netip.ParseAddr(host)
	local := host == "localhost" || err == nil && address.IsLoopback()
	if !local && (c.CertFile == "" || c.TokenFile == "" && c.ClientCAFile == "") {
		return input.KeyErrorf("admin.listen", " %s is reachable from other hosts: set admin.certFile and keyFile, and a tokenFile or clientCAFile, or listen on 127.0.0.1", c.Listen)
	}
	return nil
}

func (c *Serve) check() error {
	if c.KeepEvents < 0 {
		return input.KeyErrorf("serve.keepEvents", " is %d: use a number of events, or 0 for the default", c.KeepEvents)
	}
	if c.ProbeInterval < 0 {
		return input.KeyErrorf("serve.probeInterval", " is %s: use a duration such as 30s, or 0s for no probes", c.ProbeInterval)
	}
	if c.Git.URL == "" && (c.Git.Branch != "" || len(c.Git.VerifyKeys) > 0) {
		return input.KeyErrorf("serve.git", " has no url")
	}
	if err := allowlist.Allowed(c.Git.Allow).Check(); err != nil {
		return input.BelowKey("serve.git.allow.", err)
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
		c.Serve.Git.TokenFile, c.Serve.Git.KeyFile, c.Assets.PasswordFile, c.Assets.TokenFile, c.Backup.S3.SecretKeyFile,
	)
}
