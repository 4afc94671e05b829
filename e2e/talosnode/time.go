package talosnode

import (
	"context"
	"fmt"
	"net"
	"slices"

	timeapi "github.com/siderolabs/talos/pkg/machinery/api/time"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// timeService is that of a node whose name server answers, and knows no time server.
type timeService struct {
	timeapi.UnimplementedTimeServiceServer
}

// TimeCheck fails as internal/app/machined/internal/server/v1alpha1/v1alpha1_time.go of Talos 1.14.1 does for an unknown name.
func (timeService) TimeCheck(_ context.Context, req *timeapi.TimeRequest) (*timeapi.TimeResponse, error) {
	unknown := &net.DNSError{Name: req.GetServer(), Err: "no such host", IsNotFound: true}
	return nil, fmt.Errorf("error querying NTP server %q: %w", req.GetServer(), unknown)
}

// timeServers leaves out those of DHCP and of the command line (Talos: controllers/network/timeserver_config.go).
func (s *system) timeServers() []string {
	if sync := s.active().NetworkTimeSyncConfig(); sync != nil && len(sync.Servers()) > 0 {
		return sync.Servers()
	}
	return []string{constants.DefaultNTPServer}
}

// hasTime is for a node with a config.
func (s *system) hasTime() bool {
	if only := s.node.cfg.Faults.OnlyTimeServer; only != "" {
		return slices.Contains(s.timeServers(), only)
	}
	if minor, _ := minorOf(s.version); s.node.cfg.Faults.NoNTS && minor >= 14 {
		return !slices.Equal(s.timeServers(), []string{constants.DefaultNTPServer})
	}
	return !s.node.cfg.Faults.NoTime
}

func (s *system) refreshTimeServers() {
	modify(s, network.NewTimeServerStatus(network.NamespaceName, network.TimeServerID), func(r *network.TimeServerStatus) {
		r.TypedSpec().NTPServers = s.timeServers()
	})
}
