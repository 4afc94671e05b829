package session

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// warnOfStaleClone is for commands that work by themselves beside a daemon. They must not depend on its answer.
func warnOfStaleClone(a *App, c *settings.File) {
	if a.Rule.Daemons || !a.Rule.works("server") || !readsCloneBesideDaemon(a, c) {
		return
	}
	commit := readDaemonCommit(c)
	if commit == "" {
		commit = readLastCommit(c)
	}
	warnOfMissingCommit(a, c, commit)
}

// warnOfStaleCloneWithoutDaemon is for a command that does the work of a daemon which is down.
func warnOfStaleCloneWithoutDaemon(a *App, c *settings.File) {
	if readsCloneBesideDaemon(a, c) {
		warnOfMissingCommit(a, c, readLastCommit(c))
	}
}

func readsCloneBesideDaemon(a *App, c *settings.File) bool {
	folder := checkout.Resolved(c.Inventory)
	hasDaemon := c.Serve.Git.URL != "" || Exists(filepath.Join(folder, controllers.DaemonsFile))
	return hasDaemon && a.commit.Load() == nil && checkout.Head(folder) != ""
}

// warnOfMissingCommit does nothing if the commit is "".
func warnOfMissingCommit(a *App, c *settings.File, commit string) {
	folder := checkout.Resolved(c.Inventory)
	isCurrent := checkout.HasCommit(folder, commit) && !checkout.IsBehind(folder, commit)
	if commit == "" || isCurrent {
		return
	}
	a.CloneIsStale.Store(true)
	clone, pull := "your clone", "git pull"
	if top := checkout.Top(folder); top != checkout.Top(".") {
		clone = "the clone " + top
		pull = wording.Command("git", "-C", top, "pull")
	}
	warnOnce(a, "this command reads %s, which lacks the daemon's commit %.12s: run `%s`", clone, commit, pull)
}

// readDaemonCommit returns "" unless a daemon on git responds quickly.
func readDaemonCommit(c *settings.File) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	remote, err := c.Daemon(ctx)
	if err != nil || remote == nil {
		return ""
	}
	defer remote.Close()
	info, err := remote.Inventory(ctx)
	if err != nil || info.Commit == nil {
		return ""
	}
	return info.Commit.Hash
}

// readLastCommit returns the commit that a daemon on this host has used last, or "".
func readLastCommit(c *settings.File) string {
	hash, _, err := source.FindCheckout(c.Checkouts())
	if err != nil {
		return ""
	}
	return hash
}

// adviseOnlyPull replaces the remedies of a condition.
func adviseOnlyPull(c api.Condition) api.Condition {
	c.Blockers = slices.Clone(c.Blockers)
	for i := range c.Blockers {
		c.Blockers[i].Hint = ""
		c.Blockers[i].Step = advice.RunPrograms([]string{"git", "pull"})
		c.Blockers[i].Instead = nil
		c.Blockers[i].Command = c.Blockers[i].Step.String()
		c.Next = c.Blockers[i].Command
	}
	c.Unprobed = false
	return c
}
