package verdict

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Spare says whether etcd can lose a control plane for good.
type Spare struct {
	// Member is the ID of the control plane's member. It is 0 if the control plane is no member.
	Member uint64
	// By names another control plane that can remove the member. It is empty if none answers.
	By string
	// Left is how many members remain.
	Left int
	// Findings are the reasons against it (I13).
	Findings []Finding
}

// SpareOf says whether etcd can lose the control plane whose member leaves selects. The reasons against it are those
// against an upgrade, as the other control planes report them. It is no reason that two of three members remain.
func SpareOf(others []string, etcd Etcd, leaves func(talos.Member) bool, maxLag uint64) Spare {
	var s Spare
	etcd.Members = slices.DeleteFunc(slices.Clone(etcd.Members), func(m talos.Member) bool {
		if !leaves(m) {
			return false
		}
		s.Member = m.ID
		return true
	})
	s.Left = len(etcd.Members)
	s.Findings = etcd.Findings(others, maxLag)
	for _, name := range others {
		if status, asked := etcd.Status[name]; asked && status.Err == nil {
			s.By = name
		}
	}
	return s
}

// EtcdOutOfReach returns the finding for an etcd that cannot be asked.
func EtcdOutOfReach(why string) Finding { return find(EtcdUnreachable, "", "%s", why) }
