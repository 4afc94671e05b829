package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestReloadSaysWhichInventoryIsUsed(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	provision(t, "reload", "--config", f.ConfigFile()).says(t, exitFailed, "--server")
	d := startDaemon(t, f)
	r := provision(t, "reload", "--config", f.ConfigFile())
	r.says(t, exitDone, d.inventory().Generation, "2 nodes in 1 cluster, 2 marked install: true")
	provision(t, "reload", "--config", f.ConfigFile(), "--commit", "0123").says(t, exitUsage, "--commit")
	provision(t, "reload", "--config", f.ConfigFile(), "-o", "json").says(t, exitDone, `"nodes": 2`)
}

// The daemon uses the newest files for the next request. If it does not, the user must know.
func TestReloadFailsWhereTheNewestInventoryIsRefused(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	d := startDaemon(t, f)
	before := d.inventory().Generation
	reload := func() result { return provision(t, "reload", "--config", f.ConfigFile()) }
	for _, broken := range []struct{ text, says string }{
		{"\nx: 1\nserial:", "nodes/demo/node-02.yaml:2:1: error: unknown key x"},
		{"serial: [", "node-02.yaml:2"},
	} {
		edit(t, f, "nodes/demo/node-02.yaml", "serial:", broken.text)
		reload().says(t, exitFailed, "continues with "+before, strings.TrimPrefix(broken.says, "nodes/"))
		edit(t, f, "nodes/demo/node-02.yaml", broken.text, "serial:")
		reload().says(t, exitDone, before)
	}
	put(t, f, "nodes/demo/node-03.yaml", "serial: S3\n")
	reload().says(t, exitDone, "3 nodes in 1 cluster")
}
