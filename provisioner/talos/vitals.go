package talos

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory/identity"
)

// Vitals is the part of Inspect that a periodic probe needs: stage, version, identity, role, the Node's status and the failures,
// and on a control plane also the etcd service, the static pods and the CAs. The MACs are only read if identified rejects the
// serial and the UUID, because a node lists a link for each pod.
func (a Admin) Vitals(ctx context.Context, host string, identified func(identity.Facts) bool) Running {
	if memo.IsShared(ctx) { // the rest of the work needs the whole answer
		return a.Inspect(ctx, host)
	}

	v := Running{Host: host}
	v.conclude(a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		v.State, v.Certificates = Configured, a.Access.certificates()
		if err := v.readStatus(ctx, c); err != nil {
			return callError(ctx, "reading the machine status", host, err)
		}
		v.Reached = true
		v.Version, v.Container, err = readVersion(ctx, c)
		err = errors.Join(err, readSystem(ctx, c, &v.Facts), v.readRole(ctx, c), v.readKubernetes(ctx, c), v.readConvergence(ctx, c))
		v.readBootEntries(ctx, c)
		if err == nil && !identified(v.Facts) {
			err = readIdentity(ctx, c, &v.Facts)
		}
		if err == nil && !v.IsControlPlane() && !v.Ready {
			_ = v.readServices(ctx, c) // they only explain what the status says
		}
		if err != nil || !v.IsControlPlane() {
			return err
		}
		return errors.Join(v.readServices(ctx, c), v.readStaticPods(ctx, c), v.readLimits(ctx, c))
	}))
	return v
}

// IsControlPlane reports whether the node says that it is one.
func (r Running) IsControlPlane() bool { return r.Role == "controlplane" || r.Role == "init" }
