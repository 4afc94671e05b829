package install

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	// logPolls is after how many polls the kernel log is read again. Talos 1.13 reboots soon after a failed installer.
	logPolls = 3
	// installerRetries is how many more failures end the wait, because Talos 1.14 retries for ever.
	installerRetries = 2
)

// installerWatch is what the kernel log of a node has shown of its installer.
type installerWatch struct {
	read time.Time
	// output is empty unless the newest attempt has failed.
	output string
	// firstFailure is the number of the first failure that this run has seen.
	firstFailure int
}

// watchInstaller reports the first failure of a node's installer at once, and fails the node if it repeats.
func (db *diskBoot) watchInstaller(ctx context.Context, host string) error {
	n := db.node

	w := &db.installer
	if time.Since(w.read) < logPolls*n.env.opts.PollInterval {
		return nil
	}
	w.read = time.Now()
	output, failures, unread := n.admin.InstallerFailure(ctx, host)
	if unread == nil {
		w.output = output
	}
	switch {
	case output == "":
	case w.firstFailure == 0:
		w.firstFailure = failures
		return n.tell("its installer has failed: " + output)
	case failures >= w.firstFailure+installerRetries:
		return db.installerFailed()
	}
	return nil
}

func (db *diskBoot) installerFailed() *Failure {
	f := failed(api.CauseNotInstalled, "its installer has failed: %s", db.installer.output)
	f.Hint = adviseFailedInstaller(db.node.Node)
	return f
}

func adviseFailedInstaller(n inventory.Node) string {
	return fmt.Sprintf("fix what the installer reports, or choose another install disk; then run `%s`", reinstallCommand(n, Request{}))
}

// adviseStuckInstaller is for a node that responds from memory. Talos retries a pull only for a while.
func adviseStuckInstaller(n inventory.Node, logged string) string {
	if talos.LogsAbsentImage(logged) { // no retry helps, and a node that is installing takes no other image
		return fmt.Sprintf("the registry does not have the installer image that the node was given: "+
			"correct talosVersion, the schematic or machine.install.image if that is not done yet; then start over with `%s`",
			reinstallCommand(n, Request{}))
	}

	return fmt.Sprintf("it usually cannot pull its installer image: check machine.install.image, DNS, the gateway and the registry; "+
		"%s sends a corrected config and keeps waiting; for another Talos version or installer image, or if the error stays, start over with `%s`",
		advice.Install.Of(n.Cluster).Inline(), reinstallCommand(n, Request{}))
}

// warnOfFailedInstaller keeps a plan from showing such a node as one that only needs time.
func warnOfFailedInstaller(ctx context.Context, admin Admin, host string, n inventory.Node) []string {
	output, _, _ := admin.InstallerFailure(ctx, host) // the run reads it again
	if output == "" {
		return nil
	}
	return []string{"its installer has failed: " + output + "; " + adviseFailedInstaller(n)}
}
