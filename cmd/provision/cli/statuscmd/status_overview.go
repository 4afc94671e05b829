package statuscmd

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// notKnownYet stands for a value while the machines are being asked.
const notKnownYet = "?"

// overviewTable returns the table for people. It has what is true now, and leaves the finished jobs to -o wide.
func overviewTable(withCluster bool) statusFormat {
	first := 1
	if withCluster {
		first = 0
	}

	heading := []string{"CLUSTER", "NODE", "ROLE", "ADDRESS", "HEALTH", "TALOS", "KUBERNETES", "SYNC", "MESSAGE"}

	return statusFormat{
		forPeople: true,
		heading:   heading[first:],
		row:       func(n heldNode, _ time.Time) []string { return n.overview()[first:] },
	}
}

func (n heldNode) overview() []string {
	h := n.Health
	health, sync, missing := string(h.Status), string(n.Sync.Status), "-"

	switch {
	case n.isAwaited:
		missing = notKnownYet

		if h.Status == lifecycle.HealthUnknown {
			health = missing
		}
		if n.Sync.Status == api.SyncUnknown {
			sync = missing
		}
	case h.Status == lifecycle.NotMember:
		sync = missing
	}

	return []string{
		n.Cluster, n.Name, session.OrDash(n.role()), session.OrDash(cmp.Or(h.Address, n.Address, n.listed.IP)),
		health, cmp.Or(h.TalosVersion, missing), cmp.Or(h.KubernetesVersion, missing), sync, session.OrDash(n.remark()),
	}
}

// role returns the one that the node has reported, or else the one that it is to have.
func (n heldNode) role() string {
	if role := cmp.Or(n.Health.Role, n.Role, inventory.Node{Labels: n.listed.Labels}.MachineType()); role != "" {
		return role
	}

	if n.Health.Machine.ControlPlane {
		return "controlplane"
	}

	return ""
}

// remark returns what the other columns of the overview do not say, the most urgent first.
func (n heldNode) remark() string {
	var parts []string

	switch h := n.Health; {
	case n.StaleEtcd != nil:
		parts = append(parts, n.StaleEtcd.Text())
	case n.isAwaited && !h.Member && h.Status == lifecycle.HealthUnknown:
		parts = append(parts, "no response yet")
	case h.Member && (h.Status != lifecycle.Progressing || n.describeJob() == ""):
		parts = append(parts, h.Message)
	}

	if n.Hold != nil {
		parts = append(parts, n.Hold.Text(n.Cluster, n.Name))
	}

	parts = append(parts, n.describeJob())

	if n.Sync.Status == api.OutOfSync || n.Sync.Status == api.SyncPending {
		parts = append(parts, n.Sync.Message)
	}

	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

// describeJob returns "" if the last job has ended well, and the health says more than that.
func (n heldNode) describeJob() string {
	h, state := n.Health, lifecycle.State(n.State)
	text := strings.TrimSuffix(n.lastJob()+": "+n.jobText(), ": ")

	switch {
	case n.State == "" && (n.isAwaited || h.Member):
		return ""
	case n.State == "":
		return n.lastJob()
	case n.repeatsHold():
		return "last job " + n.lastJob()
	case state.GivenUp():
		return "last job " + text
	case state.Standing() == lifecycle.Busy, h.Status == lifecycle.Progressing:
		return text
	case n.isAwaited, h.Member && h.Status != lifecycle.HealthUnknown:
		return ""
	}

	return "last job " + text
}
