package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/term"
)

// story is what a demo shows.
type story struct {
	flags []string // describe its fleet; those of the person come after them
	tell  func(*demo, context.Context) error
}

func stories() map[string]story {
	return map[string]story{
		"install": {nil, (*demo).install},
		// Real servers take minutes. These are slow enough that a person can watch them.
		"dashboard": {[]string{"--post=uniform:4s-9s", "--kernel-time=uniform:4s-9s", "--image-size=16777216"}, (*demo).dashboard},
		"ready":     {[]string{"--clusters=k8s-prod:3:1,k8s-test:1:1", "--machine-configs"}, (*demo).ready},
		"upgrade":   {upgradeFlags(), (*demo).upgrade},
	}
}

// installAll runs the main job for each cluster.
func (d *demo) installAll(ctx context.Context) error {
	for _, cluster := range names(d.config) {
		if err := d.show(ctx, "install", "--cluster", cluster, "--yes"); err != nil {
			return err
		}
	}
	return nil
}

func (d *demo) install(ctx context.Context) error {
	if err := d.installAll(ctx); err != nil {
		return err
	}
	return d.show(ctx, "status")
}

func (d *demo) ready(ctx context.Context) error {
	if err := d.installAll(ctx); err != nil {
		return err
	}
	for _, cluster := range names(d.config) {
		if err := d.show(ctx, "cluster", "health", cluster); err != nil {
			return err
		}
	}
	return d.conclude(d.config.TalosVersion)
}

// conclude shows the nodes as the emulator knows them. It fails unless all are Ready with a version.
func (d *demo) conclude(version string) error {
	fmt.Println("Nodes, as reported by the emulated clusters:")
	clusters := d.fleet.Clusters()
	if err := printNodes(os.Stdout, clusters); err != nil {
		return err
	}
	missing := len(d.fleet.Machines())
	for _, c := range clusters {
		for _, n := range c.Nodes {
			if n.Ready && n.Version == version {
				missing--
			}
		}
	}
	if missing > 0 {
		return fmt.Errorf("%d nodes are not Ready with Talos %s", missing, version)
	}
	return nil
}

func (d *demo) dashboard(ctx context.Context) error {
	return d.serving(ctx, func(ctx context.Context) error {
		if err := d.show(ctx, "dashboard"); err != nil {
			return err
		}
		if term.IsTerminal(int(os.Stdin.Fd())) {
			fmt.Printf("Open the link, then press Enter: %d machines will be power cycled and installed. ", len(d.fleet.Machines()))
			awaitEnter(ctx)
		}
		// The dashboard stays after a failed run, because that is when it has most to show.
		if err := d.installAll(ctx); ctx.Err() != nil || errors.Is(err, context.Canceled) {
			return err
		}
		fmt.Printf(`The daemon runs until Ctrl-C. In another terminal, you can run:

  %[1]s dashboard --config %[2]s   # another link
  %[1]s watch --config %[2]s       # the live board
`, d.program, d.fleet.ConfigFile())
		<-ctx.Done()
		return ctx.Err()
	})
}

// awaitEnter waits for a line from the person. After an interrupt, the reading ends with the process.
func awaitEnter(ctx context.Context) {
	entered := make(chan struct{})
	go func() {
		defer close(entered)
		bufio.NewScanner(os.Stdin).Scan()
	}()
	select {
	case <-entered:
	case <-ctx.Done():
	}
}
