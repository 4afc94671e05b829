package backup

import (
	"cmp"
	"time"

	"github.com/talos-provision/provision/internal/input"
)

// Settings are the section backup of provision.yaml.
type Settings struct {
	// Recipients are the public keys, `age1…`, `ssh-ed25519 …` or `ssh-rsa …`, to which snapshots are encrypted.
	// Without them, the key is derived from the cluster's etcd CA.
	Recipients []string `yaml:"recipients"`
	// Interval is the time between the daemon's snapshots of a cluster. `0s` turns the schedule off. Without recipients,
	// a folder or a bucket, it also turns off the snapshots before rollouts.
	Interval time.Duration `yaml:"interval"`
	// Keep is how many snapshots of each cluster are kept. Those before rollouts count separately, and a full storage drops them first.
	Keep int `yaml:"keep"`
	// Folder is where snapshots are stored. Without it and `backup.s3`, it is `backups` in the state directory.
	Folder string `yaml:"folder"`
	S3     S3     `yaml:"s3"`
}

// Config has the settings, and what the place of the state decides.
type Config struct {
	Settings

	// DefaultFolder is used if the settings name no storage. Without it, there are no implicit backups.
	DefaultFolder string
}

// DefaultSettings returns the defaults, which keep a week of snapshots.
func DefaultSettings() Settings { return Settings{Interval: 6 * time.Hour, Keep: 28} }

// IsConfigured reports whether an operator has asked for backups, by naming their keys or their storage. Other backups are
// implicit: their failure blocks nothing, and they make way on a full disk.
func (c *Settings) IsConfigured() bool {
	return len(c.Recipients) > 0 || c.Folder != "" || c.S3.configured()
}

// Enabled reports whether snapshots are taken without a command.
func (c *Config) Enabled() bool { return c.IsConfigured() || c.DefaultFolder != "" && c.Interval > 0 }

// Check returns an error that begins with the key of an invalid setting.
func (c *Settings) Check() error {
	switch {
	case c.Interval != 0 && c.Interval < time.Second:
		return input.KeyErrorf("backup.interval", " is %v: use a duration such as 6h, or 0s to disable the schedule", c.Interval)
	case !c.IsConfigured() && c.Interval == 0:
		return nil
	case c.Keep < 1:
		return input.KeyErrorf("backup.keep", " is %d: it must be at least 1", c.Keep)
	case c.Folder != "" && c.S3.configured():
		return input.KeyErrorf("backup.folder", " cannot be used together with backup.s3: remove one of them")
	}
	if len(c.Recipients) == 0 {
		return c.S3.check()
	}
	_, err := parseRecipients(c.Recipients)
	return cmp.Or(err, c.S3.check())
}
