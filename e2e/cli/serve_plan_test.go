package cli_test

import (
	"errors"
	"io"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

// secondLater returns a fleet of two nodes. The second one is not to be installed yet.
func secondLater(t *testing.T) *fleet.Fleet {
	t.Helper()
	return startFleet(t, fleet.Config{Nodes: 2, Adjust: func(m *fleet.Machine) { m.Install = m.Name == "node-01" }})
}

// The daemon carries out only what somebody has seen. If the plan has changed since, the daemon
// refuses it and touches nothing.
func TestAPlanThatChangedIsRefusedWithTheNewOne(t *testing.T) {
	t.Parallel()
	f := secondLater(t)
	d := startDaemon(t, f)
	request := api.RunRequest{Cluster: "demo"}
	seen, err := d.Plan(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	d.afterEdit(func() { edit(t, f, "nodes/demo/node-02.yaml", "install: false", "install: true") })
	request.Digest = seen.Digest
	_, err = d.Start(t.Context(), request)
	var refused *api.Error
	if !errors.As(err, &refused) || !errors.Is(err, api.ErrPlanChanged) || refused.Plan == nil {
		t.Fatalf("the old plan is answered by %v, want that it has changed", err)
	}
	if n := refused.Plan.Plan.Count(api.ActionInstall); n != 2 || refused.Plan.Digest == seen.Digest {
		t.Errorf("the new plan installs %d nodes under the digest %s", n, refused.Plan.Digest)
	}
	untouched(t, f.Machines()...)
	if runs := d.runs(); len(runs) != 0 {
		t.Errorf("runs: %+v, want none", runs)
	}

	request.Digest = refused.Plan.Digest
	if _, err := d.Start(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	if run := d.finished(); len(run.Summary.Done) != 2 {
		t.Errorf("the new plan ended as %+v", run.Summary)
	}

	// I8: a plan was confirmed, and another run has done the work since. The plan does not do it
	// again.
	if _, err := d.Start(t.Context(), request); !errors.Is(err, api.ErrPlanChanged) {
		t.Errorf("the plan of a run that is over is answered by %v, want that it has changed", err)
	}
	if got := powerOns(f); got[0] != 1 || got[1] != 1 {
		t.Errorf("powered on %v times, want once each", got)
	}
}

// answers types one line at each question. Its functions can change something before they return a
// line.
type answers []func() string

func (a *answers) Read(b []byte) (int, error) {
	if len(*a) == 0 {
		return 0, io.EOF
	}
	next := (*a)[0]
	*a = (*a)[1:]
	return copy(b, next()), nil
}

// At a terminal, the program shows the new plan and asks again.
func TestAPlanThatChangedIsShownAndAskedAgain(t *testing.T) {
	t.Parallel()
	f := secondLater(t)
	d := startDaemon(t, f)
	r := provisionAt(t, &answers{
		func() string {
			d.afterEdit(func() { edit(t, f, "nodes/demo/node-02.yaml", "install: false", "install: true") })
			return "yes\n"
		},
		func() string { return "no\n" },
	}, true, "--config", f.ConfigFile(), "--cluster", "demo")
	r.says(t, exitRefused, "plan has changed", "1 to install", "2 to install", "not confirmed: nothing was touched")
	untouched(t, f.Machines()...)
}
