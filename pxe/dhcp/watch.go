package dhcp

import (
	"context"
	"net"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// syncLeases writes confirmed leases to the disk once a second. If the process is killed, nothing
// is lost. A power cut loses at most that second.
func (s *Server) syncLeases(ctx context.Context, j *journal) {
	if j == nil {
		return
	}
	everySecond(ctx, func() {
		if err := j.sync(); err != nil {
			s.log.Warn("leases are not yet safe against a power loss", "error", err)
		}
	})
}

func interfaceIndex(name string) int {
	device, err := net.InterfaceByName(name)
	if err != nil {
		return 0
	}
	return device.Index
}

func everySecond(ctx context.Context, do func()) {
	_ = wait.PollUntilContextCancel(ctx, time.Second, false, func(context.Context) (bool, error) {
		do()
		return false, nil
	})
}
