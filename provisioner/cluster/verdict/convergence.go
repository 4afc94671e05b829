package verdict

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Convergence finds what Talos has not carried out on a node, which may be Ready all the same (I21).
func Convergence(s advice.Subject, r talos.Running) (found []Finding) {
	for _, f := range r.Failures {
		if f.Persistent() {
			found = append(found, judgeFailure(s, f).about(f.Source))
		}
	}
	for _, d := range r.Diagnostics {
		found = append(found, find(Diagnostic, s.Node, "Talos reports the diagnostic %s: %s", d.ID, d.Message).about(d.ID))
	}
	return found
}

// Unconverged is Convergence without the warnings.
func Unconverged(s advice.Subject, r talos.Running) []Finding {
	return slices.DeleteFunc(Convergence(s, r), func(f Finding) bool { return f.Status == Healthy })
}

func judgeFailure(s advice.Subject, f talos.Failure) Finding {
	found := find(Failing, s.Node, "%s", f)
	switch {
	case f.Accepted:
		found.Status = Healthy
		found.Hint = "it blocks nothing, because upgrade.acceptFailingControllers names it; " + controllerLogHint.For(s)
	case f.Outdated:
		return find(Retrying, s.Node, "its controller %s has failed, and has not retried with the current config yet", f.Source)
	case f.SinceBoot:
		found.Status = Healthy
		found.Hint = "it blocks nothing, because the node has booted and become ready with this failure; " + controllerLogHint.For(s)
	case !f.BootTask:
		found.Hint = Advise(found, s) + "; if it is harmless, add " + f.Source + " to upgrade.acceptFailingControllers in the cluster's _defaults.yaml"
	}
	return found
}

var controllerLogHint = advice.Format("%s has the whole error", advice.Talosctl("logs", "controller-runtime"))

// AcceptFailures marks the failing controllers that the cluster of a node accepts.
func AcceptFailures(n inventory.Node, r talos.Running) talos.Running {
	if n.Upgrade == nil {
		return r
	}
	r.Failures = slices.Clone(r.Failures)
	for i, f := range r.Failures {
		r.Failures[i].Accepted = !f.BootTask && slices.Contains(n.Upgrade.AcceptFailingControllers, f.Source)
	}
	return r
}
