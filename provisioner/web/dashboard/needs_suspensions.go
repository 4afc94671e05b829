package dashboard

import (
	"context"
	"time"

	"github.com/talos-provision/provision/provisioner/web"
)

// suspensionKeeper is a Controller whose clusters can be suspended.
type suspensionKeeper interface {
	Suspensions(ctx context.Context) ([]web.Suspension, error)
}

// addSuspensions adds each reason why the daemon leaves a cluster alone.
func (l *needList) addSuspensions(now *snapshot, c commands) {
	for _, s := range now.suspensions {
		command := []string{"resume", "--cluster", s.Cluster}
		if s.Restoring {
			command = []string{"cluster", "restore", s.Cluster}
		}
		l.add(need{
			Kind: needSuspended, Cause: s.Text(), Detail: "since " + s.Since.UTC().Format(time.DateTime) + " UTC",
			Remedy: s.Remedy("provision resume"),
			Places: []place{{Cluster: s.Cluster, Command: c.line(command)}},
		})
	}
}
