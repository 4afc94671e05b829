package outlet

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// Runner runs a command and returns its output.
type Runner func(secret.Command, context.Context) ([]byte, error)

// Set has the outlets of some drivers. A nil Set has none. It is safe for concurrent use.
type Set struct {
	drivers Drivers
	run     Runner
	// turns let each driver run one command at a time, because a PDU is as easily overloaded as a BMC (I10).
	turns map[string]*semaphore.Weighted
}

// Open returns the outlets of drivers that have passed Check.
func (all Drivers) Open() *Set { return all.OpenWith(secret.Command.Run) }

// OpenWith is Open with another way to run commands.
func (all Drivers) OpenWith(run Runner) *Set {
	s := &Set{drivers: all, run: run, turns: map[string]*semaphore.Weighted{}}
	for _, d := range all {
		s.turns[d.Name] = semaphore.NewWeighted(1)
	}
	return s
}

// Outlet is a driver with the parameters of one node.
type Outlet struct {
	set    *Set
	driver Driver
	power  inventory.Power
}

// Of returns the outlet of a node. It checks the parameters again, so that no path leads around their patterns.
func (s *Set) Of(n inventory.Node) (*Outlet, error) {
	s = cmp.Or(s, &Set{})
	d, findings := s.drivers.of(n)
	if len(findings) > 0 {
		return nil, fmt.Errorf("%s: %s", findings[0].Message, findings[0].Hint)
	}
	return &Outlet{set: s, driver: d, power: n.Power}, nil
}

// Name is the driver with the parameters.
func (o *Outlet) Name() string { return o.power.Key() }

// Digest changes with what a power cut would execute, which may then reach another outlet.
func (o *Outlet) Digest() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q", o.expand(o.driver.Off), o.env())))[:16]
}

// CanCut reports whether the driver can switch off.
func (o *Outlet) CanCut() bool { return len(o.driver.Off) > 0 }

// OffTime is how long the power must stay off for a machine to notice.
func (o *Outlet) OffTime() time.Duration { return cmp.Or(o.driver.OffTime, defaultOffTime) }

// State reads the power state. It is bmc.Unknown after an error, and for a driver without status (I14).
func (o *Outlet) State(ctx context.Context) (bmc.PowerState, error) {
	if len(o.driver.Status) == 0 {
		return bmc.Unknown, nil
	}
	output, err := o.run(ctx, command{"status", o.driver.Status})
	if err != nil {
		return bmc.Unknown, err
	}
	text := strings.TrimSpace(string(output))
	switch on, off := matches(o.driver.StatusOn, "on", text), matches(o.driver.StatusOff, "off", text); {
	case on == off: // the output is not quoted, because it may have a password (I9)
		return bmc.Unknown, fmt.Errorf("read the outlet %s: the output of %s must match either statusOn or statusOff: run it manually, and fix them in provision.yaml", o.Name(), o.driver.Status[0])
	case on:
		return bmc.On, nil
	}
	return bmc.Off, nil
}

// On switches the outlet on.
func (o *Outlet) On(ctx context.Context) error {
	return o.change(ctx, command{"on", o.driver.On}, bmc.On)
}

// Off cuts the power.
func (o *Outlet) Off(ctx context.Context) error {
	if !o.CanCut() {
		return fmt.Errorf("switch off %s: its driver has no command off: %w", o.Name(), errors.ErrUnsupported)
	}
	return o.change(ctx, command{"off", o.driver.Off}, bmc.Off)
}

// NetworkBoot sets a one-time network boot, if the driver can.
func (o *Outlet) NetworkBoot(ctx context.Context) (err error) {
	if len(o.driver.NetworkBoot) > 0 {
		_, err = o.run(ctx, command{"networkBoot", o.driver.NetworkBoot})
	}
	return err
}

// change runs a command, and waits until its effect is observed (I21). A PDU may delay it.
func (o *Outlet) change(ctx context.Context, c command, wanted bmc.PowerState) error {
	if _, err := o.run(ctx, c); err != nil || len(o.driver.Status) == 0 {
		return err
	}
	for deadline := time.Now().Add(o.timeout()); ; {
		state, err := o.State(ctx)
		switch {
		case state == wanted:
			return nil
		case time.Now().After(deadline):
			return cmp.Or(err, fmt.Errorf("the outlet %s is not %s %s after that command: check the driver's commands, or raise its timeout", o.Name(), c.key, o.timeout()))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

func (o *Outlet) timeout() time.Duration { return cmp.Or(o.driver.Timeout, defaultTimeout) }

// run treats the command like one that prints a secret: errors have neither its arguments nor its output (I9).
func (o *Outlet) run(ctx context.Context, c command) ([]byte, error) {
	turn := o.set.turns[o.driver.Name]
	if err := turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer turn.Release(1)
	output, err := o.set.run(secret.Command{Words: o.expand(c.argv), Env: o.env(), Timeout: o.timeout()}, ctx)
	if err != nil {
		return nil, fmt.Errorf("run the command %q for the outlet %s: %w", c.key, o.Name(), err)
	}
	return output, nil
}

// expand fills in the parameters. A value stays within its argument, and is not searched for placeholders.
func (o *Outlet) expand(argv []string) []string {
	words := make([]string, 0, len(argv))
	for _, arg := range argv {
		words = append(words, placeholder.ReplaceAllStringFunc(arg, func(name string) string { return o.power.Parameters[strings.Trim(name, "{}")] }))
	}
	return words
}

func (o *Outlet) env() (variables []string) {
	for _, name := range slices.Sorted(maps.Keys(o.driver.Env)) {
		variables = append(variables, name+"="+o.driver.Env[name])
	}
	return variables
}
