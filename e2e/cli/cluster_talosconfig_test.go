package cli_test

import (
	"testing"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestClusterInitRenewsItsExpiredTalosconfig(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init(plainAnswers).says(t, exitDone)
	file := s.path("configs/prod/talosconfig")
	bundle, err := rotation.Parse([]byte(textOf(t, s.path("configs/prod/secrets.yaml"))))
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientconfig.FromString(textOf(t, file))
	if err != nil {
		t.Fatal(err)
	}
	if err := bundle.RenewContext(config.Contexts["prod"], time.Now().AddDate(-2, 0, 0)); err != nil {
		t.Fatal(err)
	}
	if err := config.Save(file); err != nil {
		t.Fatal(err)
	}

	s.init("").says(t, exitDone)
	if _, err := talos.ParseAccess([]byte(textOf(t, file)), ""); err != nil {
		t.Error(err)
	}
	s.changesNothing("", exitDone, "")
}
