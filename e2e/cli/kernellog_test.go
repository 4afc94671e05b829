package cli_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

// No installation has recorded these machines, and their files have only the serial of their chassis.
func TestTheKernelLogOfAnAdoptedBoardIsReadWhereItRuns(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	ip := s.machine("node-02").IP
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "ip: "+ip.String(), "ip: "+ip.Next().Next().String())

	d := startDaemon(t, s.Fleet)

	for _, name := range []string{"node-01", "node-02"} {
		if _, err := d.KernelLog(t.Context(), "prod", name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
