package talosnode

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

const csrNotApproved = "kubelet server certificate rotation is enabled, but CSR is not approved"

// awaitsCSR reports whether the kubelet has asked for a serving certificate that nothing approves.
func (p *peer) awaitsCSR() bool {
	return p.registered && !p.csrApprover && slices.Contains(p.config.K8sKubeletConfig().ExtraArgs()["rotate-server-certificates"], "true")
}

// refreshDiagnostics publishes the finding at once, for which Talos needs two to three minutes
// (controllers/runtime/diagnostics.go, and kubelet_csr_not_approved.go below it). The caller holds the lock.
func (s *system) refreshDiagnostics() {
	var awaits bool
	s.cluster.read(func() { awaits = s.self.awaitsCSR() })
	diagnostic := runtime.NewDiagnostic(runtime.NamespaceName, "kubelet-csr")
	if !awaits || !s.progress.kubelet {
		s.keepOnly(diagnostic, nil)
		return
	}
	modify(s, diagnostic, func(r *runtime.Diagnostic) {
		r.TypedSpec().Message = csrNotApproved
		r.TypedSpec().Details = []string{"kubelet API error: remote error: tls: internal error", "pending CSRs: csr-7x2kq"}
	})
}
