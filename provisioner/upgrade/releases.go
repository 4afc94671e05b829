package upgrade

import "time"

// knownReleases are the newest patches of each minor version of Talos on the day knownSince. Update both before a
// release of this program. The Image Factory lists the versions under /versions.
var knownReleases = []Version{
	{Major: 1, Minor: 9, Patch: 6}, {Major: 1, Minor: 10, Patch: 9}, {Major: 1, Minor: 11, Patch: 6},
	{Major: 1, Minor: 12, Patch: 12}, {Major: 1, Minor: 13, Patch: 12}, {Major: 1, Minor: 14, Patch: 5},
}

const knownSince = "2026-12-21"

// releaseFindings says how old the list of releases is, if the Image Factory could not be asked.
func (p planner) releaseFindings(plan Plan) []Finding {
	if len(plan.Stops) < 2 {
		return nil
	}
	switch {
	case p.builtIn:
		return []Finding{Find(CodeReleasesBuiltIn, "", "the Image Factory could not be queried: the intermediate versions are the latest patches that were known on %s, when provision was built", knownSince)}
	case !p.ReleasesKept.IsZero():
		return []Finding{Find(CodeReleasesKept, "", "the Image Factory could not be queried: the intermediate versions are the latest patches in the list that it returned on %s", p.ReleasesKept.UTC().Format(time.DateOnly))}
	}
	return nil
}
