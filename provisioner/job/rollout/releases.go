package rollout

import (
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// listKnownReleases returns the newest patch of each minor version of Talos when this program was built.
func listKnownReleases() (all []release.Version) {
	for _, t := range release.ListTalosMinors() {
		all = append(all, release.Version{Major: 1, Minor: t.Minor, Patch: t.LatestPatch})
	}

	return all
}

// releaseFindings says how old the list of releases is, if the Image Factory could not be asked.
func (p planner) releaseFindings(plan Plan) []finding.Finding {
	if len(plan.Stops) < 2 {
		return nil
	}
	switch {
	case p.builtIn:
		return []finding.Finding{finding.Find(finding.CodeReleasesBuiltIn, "", "the Image Factory could not be queried: the intermediate versions are the latest patches that were known on %s, when provision was built", release.PatchesDate)}
	case !p.ReleasesKept.IsZero():
		return []finding.Finding{finding.Find(finding.CodeReleasesKept, "", "the Image Factory could not be queried: the intermediate versions are the latest patches in the list that it returned on %s", p.ReleasesKept.UTC().Format(time.DateOnly))}
	}
	return nil
}
