package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
)

const (
	// patience limits each wait of a demo for something that it has started.
	patience = 10 * time.Minute
	// lastWords is how long a program may take to end after it was asked to.
	lastWords = 10 * time.Second
)

// demo is a running fleet, and the program that is shown with it.
type demo struct {
	options
	fleet   *fleet.Fleet
	program string // the path of provision
}

// runDemo is the other half of `provision demo`. Its arguments are the path of provision, the name of
// a story, and flags.
func runDemo(ctx context.Context, args []string) (err error) {
	if len(args) < 2 || stories()[args[1]].tell == nil {
		return errors.New("start a demo with `provision demo`")
	}
	s := stories()[args[1]]
	d := &demo{program: args[0]}
	if d.options, err = parse(slices.Concat([]string{"--dir="}, s.flags, args[2:])); err != nil {
		return err
	}
	if d.config.Dir == "" {
		if d.config.Dir, err = os.MkdirTemp("", "provision-demo-"); err != nil {
			return fmt.Errorf("create the demo directory: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(d.config.Dir)) }()
	}
	if files, _ := os.ReadDir(d.config.Dir); len(files) > 0 {
		return fmt.Errorf("the directory %s is not empty: pass a new one with --dir", d.config.Dir)
	}
	// The machines outlive an interrupt, so that provision can end its work on them.
	if err := dotted("the emulated servers", func() (err error) {
		d.fleet, err = start(ctx, context.WithoutCancel(ctx), d.options)
		return err
	}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.fleet.Close()) }()
	return s.tell(d, ctx)
}

// dotted prints a dot each second while something starts.
func dotted(what string, start func() error) error {
	fmt.Printf("Starting %s ", what)
	ended := make(chan error, 1)
	go func() { ended <- start() }()
	for {
		select {
		case <-time.After(time.Second):
			fmt.Print(".")
		case err := <-ended:
			if err != nil {
				fmt.Println()
				return fmt.Errorf("start %s: %w", what, err)
			}
			fmt.Print("done\n\n")
			return nil
		}
	}
}

// command prepares a command of provision for the fleet. It gets none of the person's PROVISION_
// variables, because they could name a real inventory or daemon.
func (d *demo) command(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, d.program, append(args, "--config", d.fleet.ConfigFile())...) //nolint:gosec // it is the program that started this one
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "PROVISION_") })
	// The dashboard takes any free port, because a real daemon may have the usual one.
	c.Env = append(c.Env, "PROVISION_ADMIN_LISTEN=127.0.0.1:0")
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.WaitDelay = lastWords
	return c
}

// typed returns a command as a person would type it. It names the demo's configuration, so that a copy of
// the line does not reach a real cluster of the same name.
func typed(c *exec.Cmd) string { return "$ provision " + strings.Join(c.Args[1:], " ") }

// show prints a command of provision, and runs it in the terminal.
func (d *demo) show(ctx context.Context, args ...string) error {
	c := d.command(ctx, args...)
	fmt.Println(typed(c))
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := c.Run()
	fmt.Println()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil, c.ProcessState.ExitCode() == exitInterrupted: // the live board takes Ctrl-C as a key, which sends no signal
		return context.Canceled
	}
	return fmt.Errorf("provision %s: %w", strings.Join(args, " "), err)
}

// serving calls during while a daemon runs. The context of during ends if the daemon does.
func (d *demo) serving(ctx context.Context, during func(context.Context) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	var log strings.Builder
	daemon := d.command(ctx, "serve")
	daemon.Stderr = &log
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = daemon.Run()
		stop(fmt.Errorf("the daemon exited (%v): %s", daemon.ProcessState, strings.TrimSpace(log.String())))
	}()
	defer func() { stop(nil); <-ended }()
	err := dotted("the daemon", func() error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		for d.command(ctx, "healthz", "--ready").Run() != nil {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(100 * time.Millisecond):
			}
		}
		return nil
	})
	if err == nil {
		err = during(ctx)
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
