package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// oneFile is a node that has /etc/hosts, and cannot list /root.
type oneFile struct{ *twoConfigs }

func (oneFile) HasFile(_ context.Context, _, path string) (bool, error) {
	if path == "/root/a" {
		return false, errors.New("denied")
	}
	return path == "/etc/hosts", nil
}

func TestAConfigThatOverwritesAMissingFileIsRefusedBeforeTheReboot(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]finding.Code{"/etc/hosts": "", "/etc/hots": finding.CodeConfigInvalid, "/root/a": finding.CodeConfigUnknown} {
		node := oneFile{&twoConfigs{active: []byte("machine: {type: worker}")}}
		ctx := t.Context()
		set := live.Clients{Talos: func(inventory.Node, func(identity.Facts) error) live.Talos { return node }}
		o := Options{Simulated: &set, Tree: &inventory.Tree{Nodes: []inventory.Node{{Cluster: "prod", Name: "w-1"}}}}
		o.Request.Cluster = "prod"
		c := &nodeConfigs{u: Open(ctx, o), wanted: map[string]func() (machineconfig.Config, error){"w-1": func() (machineconfig.Config, error) {
			return machineconfig.Parse([]byte("machine: {type: worker, files: [{op: overwrite, content: a, path: " + path + "}]}"))
		}}}
		admin, found, _, err := c.compare(ctx, "w-1", "")
		if err != nil {
			t.Fatal(err)
		}
		refusals := missingFiles(ctx, admin, "w-1", "", found)
		if Codes(refusals) != string(want) || want != "" && refusals[0].Blocks != finding.ScopeRun {
			t.Errorf("%s: %+v", path, refusals)
		}
	}
}
