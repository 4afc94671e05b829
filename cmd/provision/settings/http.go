package settings

import (
	"net/http"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/pxe/assets"
)

// defaultMaxTransfers is several times what fills a link of 10 Gbit/s, because iPXE loads 20 to 110 MB/s. It
// limits the memory that clients can use.
const defaultMaxTransfers = 256

// HTTP has the settings of the HTTP server for boot files.
type HTTP struct {
	// Listen is the HTTP listen address.
	Listen string `yaml:"listen"`
	// MaxTransfers limits how many kernels and initramfs files are sent at the same time. Further machines are told to
	// retry after a few seconds. 0 means no limit.
	MaxTransfers int `yaml:"maxTransfers"`
}

func (c HTTP) check() error {
	if c.MaxTransfers < 0 {
		return input.KeyErrorf("http.maxTransfers", " is %d: use a number of concurrent downloads, or 0 for no limit", c.MaxTransfers)
	}
	return nil
}

// Assets describes the Image Factory, and the cache of its files.
type Assets struct {
	// Factory is the URL of the Image Factory. `PROVISION_FACTORY` overrides it.
	Factory string `yaml:"factory"`
	// Cache is the cache directory for Image Factory files. `PROVISION_CACHE` overrides it.
	Cache string `yaml:"cache"`
	// Quota limits the size of the cache, such as `50GiB` or `800MB`. 0 means the whole disk.
	Quota byteSize `yaml:"quota"`
	// CAFile is the CA of a private factory, which is trusted in addition to the system CAs.
	CAFile string `yaml:"caFile"`
	// Username is the username for that factory, for Basic authentication.
	Username string `yaml:"username"`
	// PasswordFile is the file with that user's password.
	PasswordFile string `yaml:"passwordFile"`
	// TokenFile is the file with a bearer token, instead of a username and password.
	TokenFile string `yaml:"tokenFile"`
}

func (a Assets) check() error {
	switch {
	case a.TokenFile != "" && a.Username+a.PasswordFile != "":
		return input.KeyErrorf("assets.tokenFile", " cannot be used together with assets.username or assets.passwordFile: remove one of them")
	case a.Username != "" && a.PasswordFile == "":
		return input.KeyErrorf("assets.username", " needs assets.passwordFile")
	case a.PasswordFile != "" && a.Username == "":
		return input.KeyErrorf("assets.passwordFile", " needs assets.username")
	}
	return nil
}

// Client returns a client for the Image Factory.
func (a Assets) Client() *http.Client {
	return assets.Access{CAFile: a.CAFile, Username: a.Username, PasswordFile: a.PasswordFile, TokenFile: a.TokenFile}.Client(a.Factory)
}

// byteSize is written as 50GiB, 800MB or a number of bytes.
type byteSize int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *byteSize) UnmarshalText(text []byte) error {
	n, err := assets.ParseBytes(string(text))
	*b = byteSize(n)
	return err
}

// AssetCache opens the cache of boot files.
func (c *File) AssetCache(o assets.Options) (*assets.Cache, error) {
	o.Dir, o.Factory, o.Quota = c.Assets.Cache, c.Assets.Factory, int64(c.Assets.Quota)
	system.CreateOwned(o.Dir, 0o755)
	if o.Client == nil {
		o.Client = c.Assets.Client()
	}
	cache, err := assets.New(o)
	if err != nil {
		return nil, err
	}
	return cache, nil
}
