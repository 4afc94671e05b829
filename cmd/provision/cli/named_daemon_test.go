package cli

import (
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
)

func TestACloneWithoutTheURLOfItsDaemonNamesTheCommandThatSavesIt(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	daemon := controllers.Daemon{Host: "prov-1", Config: "/srv/daemon.yaml", State: "/srv/state"}
	clitest.WriteFile(t, filepath.Join(site.nodes, controllers.DaemonsFile), string(controllers.FormatDaemons([]controllers.Daemon{daemon})))

	for command, status := range map[string]int{"hold": session.ExitRefused, "reload": session.ExitFailed} {
		provision(t, command, "--config", site.config).says(t, status, "provision serve config --out /srv/daemon.yaml")
	}
}
