package talosnode

import (
	"context"
	"fmt"
	"net"

	timeapi "github.com/siderolabs/talos/pkg/machinery/api/time"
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
