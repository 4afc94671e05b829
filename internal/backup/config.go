package backup

import (
	"cmp"
	"time"

	"github.com/talos-provision/provision/internal/util/setting"
)

// Config is the section backup of provision.yaml.
type Config struct {
	// Recipients are the public keys, `age1…`, `ssh-ed25519 …` or `ssh-rsa …`, to which snapshots are encrypted. Without them, backups are off.
	Recipients []string `yaml:"recipients"`
	// Interval is the time between the daemon's snapshots of a cluster. `0s` turns the schedule off.
	Interval time.Duration `yaml:"interval"`
	// Keep is how many snapshots of each cluster are kept. Those before rollouts count separately, and a full storage drops them first.
	Keep int `yaml:"keep"`
	// Folder is where snapshots are stored. Without it and `backup.s3`, it is `backups` in the state directory.
	Folder string `yaml:"folder"`
	S3     S3     `yaml:"s3"`
}

// DefaultConfig returns the defaults, which keep a week of snapshots.
func DefaultConfig() Config { return Config{Interval: 6 * time.Hour, Keep: 28} }

// Enabled reports whether backups are configured.
func (c *Config) Enabled() bool { return len(c.Recipients) > 0 }

// Check returns an error that begins with the key of an invalid setting.
func (c *Config) Check() error {
	switch {
	case c.Interval != 0 && c.Interval < time.Second:
		return setting.Errorf("backup.interval", " is %v: use a duration such as 6h, or 0s to disable the schedule", c.Interval)
	case !c.Enabled() && (c.Folder != "" || c.S3.configured()):
		return setting.Errorf("backup", " has no recipients: add the public key that `age-keygen` prints, as recipients: [age1…]")
	case !c.Enabled():
		return nil
	case c.Keep < 1:
		return setting.Errorf("backup.keep", " is %d: it must be at least 1", c.Keep)
	case c.Folder != "" && c.S3.configured():
		return setting.Errorf("backup.folder", " cannot be used together with backup.s3: remove one of them")
	}
	_, err := parseRecipients(c.Recipients)
	return cmp.Or(err, c.S3.check())
}
