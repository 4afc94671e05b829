package api

import (
	"fmt"

	"github.com/dustin/go-humanize/english"
)

// RolloutProgress counts the nodes of a rollout against its approved plan.
type RolloutProgress struct {
	// Nodes is how many the rollout covers, and Done how many of them have reached its target.
	Nodes int `json:"nodes"`
	Done  int `json:"done"`
	// Failed counts the nodes that have failed, and have not reached the target since.
	Failed int `json:"failed"`
	Held   int `json:"held"`
	// Waiting are the nodes whose next turn has not begun, in the planned order.
	Waiting []UpgradeNode `json:"waiting,omitempty"`
	// MinutesLeft is an estimate. It is 0 if there is none, or if the rollout is not active.
	MinutesLeft int `json:"minutesLeft,omitempty"`
}

// String returns a text such as "2 of 5 nodes, about 15 minutes left". It is empty if the rollout has no nodes yet.
func (p RolloutProgress) String() string {
	const longest = 120 // in minutes; a longer estimate is in hours
	text := fmt.Sprintf("%d of %s", p.Done, english.Plural(p.Nodes, "node", ""))
	switch {
	case p.Nodes == 0:
		return ""
	case p.MinutesLeft == 0:
		return text
	case p.MinutesLeft < longest:
		return text + ", about " + english.Plural(p.MinutesLeft, "minute", "") + " left"
	}
	return fmt.Sprintf("%s, about %d hours left", text, (p.MinutesLeft+30)/60)
}
