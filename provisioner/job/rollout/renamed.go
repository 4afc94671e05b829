package rollout

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// findRenamedNodes refuses to continue a run whose exclusions or records would now apply to other machines. Both are stored
// by node name, and the approval tells which machine had each name (I11).
func (r *Runner) findRenamedNodes(run Run, machines []Machine) (found []finding.Finding) {
	if run.Approved == nil {
		return nil
	}
	for _, m := range machines {
		former := findFormerName(*run.Approved, m, machines)
		if former == m.Name {
			continue
		}
		joins := slices.Contains(run.Excluded, former) && !slices.Contains(r.o.Exclude, m.Name)
		if joins || r.isInTurn(former) || r.isInTurn(m.Name) {
			f := finding.Find(finding.CodeWrongMachine, m.Name, "its machine was named %s when the %s began", former, run.Software.kind().Noun)
			f.Hint = kinds.RestoreNamesHint(run.Cluster, run.ID)
			found = append(found, f)
		}
	}
	return found
}

// findFormerName returns the name of a machine in an approval, or its present name if that is unknown.
func findFormerName(approved approval.Plan, m Machine, machines []Machine) string {
	uuid := m.Running.Facts.UUID
	entry, listed := approved.Find(m.Name, uuid)
	if !listed || entry.Node == m.Name {
		return m.Name
	}
	// Some firmware gives every machine the same UUID.
	if slices.ContainsFunc(machines, func(other Machine) bool { return other.Name != m.Name && other.Running.Facts.UUID == uuid }) {
		return m.Name
	}
	return entry.Node
}

func (r *Runner) isInTurn(node string) bool {
	record := r.recordOf(node)
	return record.Node != "" && record.touched()
}
