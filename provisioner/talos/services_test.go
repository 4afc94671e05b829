package talos

import (
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

func TestACrashCountsUntilTheServiceIsHealthy(t *testing.T) {
	t.Parallel()
	const crash, failure = "Error running Containerd(etcd), going to restart forever: exit code 2", "Failed to run pre stage"
	s := &machine.ServiceInfo{Events: &machine.ServiceEvents{}}
	for _, e := range []struct{ state, message, want string }{
		{"Waiting", "Waiting for time sync", ""},
		{"Running", "Started task etcd", ""},
		{"Waiting", crash, crash},
		{"Running", "Started task etcd", crash},
		{"Running", "Health check failed: refused", crash},
		{"Running", "Health check successful", ""},
		{"Failed", failure, failure},
		{"Starting", "Starting service", ""},
	} {
		s.Events.Events = append(s.Events.Events, &machine.ServiceEvent{State: e.state, Msg: e.message})
		if message, crashed := lastEvent(s); crashed != (e.want != "") || crashed && message != e.want {
			t.Errorf("after %q: %q, crashed %t; want %q", e.message, message, crashed, e.want)
		}
	}
}
