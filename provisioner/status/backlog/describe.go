package backlog

import (
	"cmp"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// waits has the end of each wait of the daemon.
var waits = map[string]string{
	"":              "next",
	ReasonSuspended: "when the cluster is resumed",
	ReasonOtherJob:  "when the earlier job has ended",
	ReasonRetry:     "at its next retry",
	ReasonWindow:    "in the next maintenance window",
	ReasonHeld:      "when the hold is released",
	ReasonBlocked:   "when it is no longer blocked",
	ReasonLeftOut:   "once nothing leaves it out",
}

// DescribeDaemonWork returns a line for each entry that the daemon takes care of. What needs an operator is a blocker.
func DescribeDaemonWork(list []api.NodeWork) (lines []string) {
	for _, work := range list {
		if work.By == api.ByOperator {
			continue
		}

		noun := "installation"
		if work.Kind != KindInstall {
			noun = kinds.Of(work.Kind).Noun
		}

		when := cmp.Or(waits[work.Reason], "later") // a newer daemon may have more reasons
		lines = append(lines, wording.FoldNames(work.Nodes)+": the daemon starts the "+noun+" "+when)
	}

	return lines
}
