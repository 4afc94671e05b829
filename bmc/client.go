// Package bmc controls the baseboard management controllers of servers over Redfish (DMTF DSP0266),
// or over IPMI 2.0 if the address begins with ipmi://.
// It logs in, reads the identity of a machine, sets a one-time boot from the network or from
// virtual media, reads it back, and switches the power. Differences between vendors are data in the
// vendor files. Mistakes that BMCs make are expected everywhere. Comments name the public reports
// about them as project#number.
//
// A Client is one machine. The clients of a Pool send one request at a time to a BMC, and share one
// session, which the last Close deletes. An error names the BMC, the operation, what may have taken
// effect, and what a person can do.
package bmc

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stmcginnis/gofish"
)

// Client is one machine of a BMC after the log-in. It is safe for concurrent use. The BMC still
// gets only one request at a time (I10).
type Client struct {
	*account // shared with other clients of a Pool

	driver   driver
	cfg      Config
	mode     string // Redfish name of the boot mode; "" if none is asked for
	boot     BootKind
	endpoint string
	log      *slog.Logger
	api      *gofish.APIClient // nil with IPMI
	closed   atomic.Bool
	// ownTasks has the paths of the tasks that this client has started, and has not seen end.
	ownTasks sync.Map

	mu     sync.Mutex
	chosen *machine
	medium string // the drive into which Arm or InsertMedia put an image
}

// machine is the chosen system with its vendor.
type machine struct {
	path   string
	vendor vendor
	// These are protected by Client.mu.
	bootAt     string      // the resource that kept the last boot override
	resets     *resets     // from an ActionInfo; empty if there is none
	identified *identified // nil before Identify
}

// Dial is Pool.Dial with a new Pool, for a process with only one client of a BMC.
func Dial(ctx context.Context, cfg Config) (*Client, error) { return new(Pool).Dial(ctx, cfg) }

// client makes a client without logging in.
func (p *Pool) client(ctx context.Context, cfg Config) (*Client, error) {
	cfg.Timeouts = cfg.Timeouts.withDefaults()
	address, err := parseAddress(cfg.Address)
	if err != nil {
		return nil, err
	}
	endpoint := &address.URL
	cfg.System = cmp.Or(cfg.System, address.System)
	mode, err := parseBootMode(cfg.BootMode)
	if err != nil {
		return nil, fmt.Errorf("configure BMC %s: %w", endpoint, err)
	}
	boot, err := ParseBootKind(string(cfg.Boot))
	if err != nil {
		return nil, fmt.Errorf("configure BMC %s: %w", endpoint, err)
	}
	level, err := parsePrivilege(cfg.IPMIPrivilege)
	if err != nil {
		return nil, fmt.Errorf("configure BMC %s: %w", endpoint, err)
	}
	shared, err := p.account(endpoint, cfg)
	if err != nil {
		return nil, fmt.Errorf("configure BMC %s: %w", endpoint, err)
	}
	log := cfg.Log
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	log = log.With("bmc", endpoint.Host)
	c := &Client{account: shared, cfg: cfg, mode: mode, boot: boot, endpoint: endpoint.String(), log: log}
	if endpoint.Scheme == schemeIPMI {
		c.driver = newLAN(c, hostPort(endpoint), level, p)
		return c, nil
	}
	if address.ExposesPassword() {
		log.WarnContext(ctx, "the BMC password is sent unencrypted, which the inventory does not allow; give the server a certificate, and use an https:// address")
	}
	api, err := gofish.ConnectContext(context.WithValue(ctx, offlineKey{}, true), gofish.ClientConfig{
		Endpoint:          endpoint.String(),
		HTTPClient:        shared.client(endpoint, cfg),
		NoModifyTransport: true,
		ReuseConnections:  true, // a TLS handshake takes a BMC about a second (gofish#351)
	})
	if err != nil {
		shared.end()
		return nil, fmt.Errorf("configure BMC %s: %w", endpoint, err)
	}
	c.driver, c.api = redfish{c}, api
	return c, nil
}

// Close logs out, unless another client of the Pool uses the session. It waits for a running
// request first. It also works if ctx has ended, and takes at most Timeouts.Logout. Further calls
// do nothing.
func (c *Client) Close(ctx context.Context) error {
	if c.closed.Swap(true) || !c.leave() {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	waiting, stop := context.WithTimeoutCause(ctx, 2*c.cfg.Timeouts.Logout, errGaveUp) // a write may take this long to end
	defer stop()
	if err := c.acquire(waiting); err != nil {
		c.end()
		return c.explain("log out", fmt.Errorf("a request is still in flight and the session stays open: %w", err))
	}
	defer c.release()
	if !c.end() {
		return nil // another client has joined in the meantime
	}
	defer c.transport.CloseIdleConnections()
	ctx, cancel := within(ctx, c.cfg.Timeouts.Logout)
	defer cancel()
	return c.explain("log out", c.driver.logout(ctx))
}

// operation limits the time of one method.
func (c *Client) operation(ctx context.Context) (context.Context, context.CancelFunc) {
	return within(ctx, c.cfg.Timeouts.Operation)
}

// acquire waits for its turn at the BMC.
func (c *Client) acquire(ctx context.Context) error {
	select {
	case c.gate <- struct{}{}:
		return nil
	default:
	}
	defer standStill(ctx)()
	select {
	case c.gate <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *Client) release() { <-c.gate }
