// Command fleetsim runs an emulated fleet on loopback addresses. It is for the demo, for scale tests,
// and for users who want to try the product without hardware.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/talos-provision/provision/e2e/fleet"
)

// gcPercent saves memory for some CPU time. A fleet has many machines, and they wait most of the time.
const gcPercent = 50

// exitInterrupted is the status after Ctrl-C, of provision and of a demo.
const exitInterrupted = 130

func main() {
	debug.SetGCPercent(gcPercent)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := dispatch(ctx, os.Args[1:])
	switch {
	case err == nil:
	case errors.Is(err, context.Canceled):
		os.Exit(exitInterrupted) //nolint:gocritic // stop has nothing left to do
	default:
		fmt.Fprintln(os.Stderr, "fleetsim:", err)
		os.Exit(1)
	}
}

func dispatch(ctx context.Context, args []string) error {
	switch {
	case len(args) > 0 && args[0] == "check":
		return check(ctx, args[1:], os.Stdin, os.Stdout)
	case len(args) > 0 && args[0] == "hardware":
		return causeHardwareEvent(ctx, args[1:], os.Stdout)
	case len(args) > 0 && args[0] == "demo":
		return runDemo(ctx, args[1:])
	}
	return run(ctx, args)
}

// start starts a fleet that runs until life ends or it is closed. For an installed one, it waits until
// the clusters are ready or ctx ends.
func start(ctx, life context.Context, o options) (*fleet.Fleet, error) {
	o.config.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: o.level}))
	f, err := fleet.Start(life, o.config)
	if err != nil || !o.config.Installed {
		return f, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := f.AwaitReady(ctx); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func run(ctx context.Context, args []string) (err error) {
	o, err := parse(args)
	if err != nil {
		return err
	}
	config := o.config
	f, err := start(ctx, ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	state := "all powered off"
	if config.Installed {
		state = "all powered on and ready"
	}
	if err := writeReady(config.Dir, f.TruthURL()); err != nil {
		return err
	}
	fmt.Printf("Emulating %d machines, %s. Run in another terminal:\n\n", len(f.Machines()), state)
	for _, name := range names(config) {
		fmt.Printf("  provision --config %s install --cluster %s\n", f.ConfigFile(), name)
	}
	fmt.Printf("\nGround truth for `fleetsim check`: %s\n", f.TruthURL())
	fmt.Printf("Power losses, silent BMCs and swapped parts: fleetsim hardware --dir %s --help\n", config.Dir)
	fmt.Print("\nCtrl-C stops the fleet.\n")
	<-ctx.Done()
	fmt.Println()
	if err := writeTruth(o.oracle, f.Oracle()); err != nil {
		return err
	}
	return printNodes(os.Stdout, f.Clusters())
}

// names returns the names of the clusters.
func names(config fleet.Config) []string {
	if len(config.Clusters) == 0 {
		return []string{config.Cluster}
	}
	var all []string
	for _, c := range config.Clusters {
		all = append(all, c.Name)
	}
	return all
}
