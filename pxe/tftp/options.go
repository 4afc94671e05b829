package tftp

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"time"
)

// Options configure a Server. IPXEDir is required.
type Options struct {
	// Listen is the UDP address to serve, "0.0.0.0:69" when empty.
	Listen string
	// IPXEDir holds the iPXE binaries. Requests for missing binaries get an error.
	IPXEDir string
	// Autoexec returns the script that UEFI iPXE loads first (autoexec.ipxe). local is the address
	// of this host at which the request arrived, or invalid. If Autoexec is nil, there is no
	// script.
	Autoexec func(local netip.Addr) string
	// MaxTransfers limits the transfers at the same time. 0 means 1,000.
	MaxTransfers int
	// MaxPerClient limits the transfers at the same time to one address. 0 means 8. It does not
	// apply to loopback, where many machines may share one address.
	MaxPerClient int
	// SinglePort answers from the port of Listen instead of a new one for each transfer. Such answers
	// pass firewalls and NAT.
	SinglePort bool
	// BlockSize limits the blocks, in bytes. 0 means 1,468. The MTU of the interface limits them too, but
	// never to less than 512.
	BlockSize int
	// Timeout is how long to wait before a packet is sent again. 0 means 1 s.
	Timeout time.Duration
	// OnTransfer is called at the end of every transfer, from several goroutines.
	OnTransfer func(Transfer)
	// Log receives the log. nil discards it.
	Log *slog.Logger
}

// Defaults of Options.
const (
	defaultListen       = "0.0.0.0:69"
	defaultMaxTransfers = 1000
	defaultMaxPerClient = 8
	defaultTimeout      = time.Second
)

func (o Options) withDefaults() (Options, error) {
	if o.Listen == "" {
		o.Listen = defaultListen
	}
	listen, err := netip.ParseAddrPort(o.Listen)
	if err != nil {
		return o, fmt.Errorf("listen address %q: %w; use the form ADDRESS:PORT, for example %s", o.Listen, err, defaultListen)
	}
	if !listen.Addr().Is4() {
		return o, fmt.Errorf("listen address %s is not IPv4: PXE firmware uses IPv4; use the form ADDRESS:PORT, for example %s", o.Listen, defaultListen)
	}
	if o.IPXEDir == "" {
		return o, errors.New("no iPXE directory is configured: set the one that contains snponly.efi and undionly.kpxe")
	}
	if info, err := os.Stat(o.IPXEDir); err != nil || !info.IsDir() {
		return o, fmt.Errorf("the iPXE directory %s cannot be read: %w; run `provision assets ipxe` or fix the directory", o.IPXEDir, errOr(err, errNoFolder))
	}
	if o.MaxTransfers <= 0 {
		o.MaxTransfers = defaultMaxTransfers
	}
	if o.MaxPerClient <= 0 {
		o.MaxPerClient = defaultMaxPerClient
	}
	if o.BlockSize <= 0 || o.BlockSize > largestBlock {
		o.BlockSize = largestBlock
	}
	if o.Timeout <= 0 {
		o.Timeout = defaultTimeout
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o, nil
}

var errNoFolder = errors.New("it is not a directory")

func errOr(err, otherwise error) error {
	if err != nil {
		return err
	}
	return otherwise
}
