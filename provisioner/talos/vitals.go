package talos

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
)

// Vitals is the part of Running that a periodic probe needs.
type Vitals struct {
	Running
	// Member is the status of a control plane's etcd member, unless MemberErr is set.
	Member    MemberStatus
	MemberErr error
}

// Vitals reads stage, version, identity, role, the Node's status and the failures over one connection, and on a control plane
// also etcd, the static pods and the CAs. The MACs are only read if identified rejects the serial and the UUID, because a node lists a
// link for each pod.
func (a Admin) Vitals(ctx context.Context, host string, identified func(identity.Facts) bool) Vitals {
	v := Vitals{Running: Running{Host: host}}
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
		if err == nil && !v.ControlPlane() && !v.Ready {
			_ = v.readServices(ctx, c) // they only explain what the status says
		}
		if err != nil || !v.ControlPlane() {
			return err
		}
		err = errors.Join(v.readServices(ctx, c), v.readStaticPods(ctx, c), v.readLimits(ctx, c))
		// Without a quorum, etcd may not answer at all.
		deadline, _ := ctx.Deadline()
		brief, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
		v.Member, v.MemberErr = readMemberStatus(brief, c)
		return err
	}))
	return v
}

// ControlPlane reports whether the node says that it is one.
func (v Vitals) ControlPlane() bool { return v.Role == "controlplane" || v.Role == "init" }
