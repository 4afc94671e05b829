package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// cost is that of one command or request. Times are in nanoseconds, and memory is in bytes.
type cost struct {
	// CPU is the user and system time of the command and the daemon together.
	CPU     time.Duration `json:"cpu"`
	PeakRSS int64         `json:"peakRSS"`
	// Connections are those that the nodes and their BMCs have accepted.
	Connections int `json:"connections"`
	// FirstOutput is the time until the first byte on standard output, or else until the end.
	FirstOutput time.Duration `json:"firstOutput"`
	Wall        time.Duration `json:"wall"`
	// Failure is the exit status or the HTTP status, unless that means success.
	Failure string `json:"failure,omitempty"`
}

func medianCost(runs []cost) cost {
	return cost{
		CPU:         middle(runs, func(c cost) time.Duration { return c.CPU }),
		PeakRSS:     middle(runs, func(c cost) int64 { return c.PeakRSS }),
		Connections: middle(runs, func(c cost) int { return c.Connections }),
		FirstOutput: middle(runs, func(c cost) time.Duration { return c.FirstOutput }),
		Wall:        middle(runs, func(c cost) time.Duration { return c.Wall }),
		Failure:     slices.MaxFunc(runs, func(a, b cost) int { return cmp.Compare(a.Failure, b.Failure) }).Failure,
	}
}

// row is one command on one size of fleet.
type row struct {
	Name  string `json:"name"`
	Nodes int    `json:"nodes"`
	cost
	// Baseline is nil if none was measured.
	Baseline *cost `json:"baseline,omitempty"`
}

type results []row

// commandReport is the JSON output of -commands.
type commandReport struct {
	Load    string   `json:"load"` // the host's load average at the end
	Rows    results  `json:"rows"`
	Targets []target `json:"targets"`
}

// target is met if its value is at most the limit.
type target struct {
	What  string  `json:"what"`
	Nodes int     `json:"nodes"`
	Value float64 `json:"value"`
	Limit float64 `json:"limit"`
}

// targetNodes is the size for which the targets hold.
const targetNodes = 500

// cpuLimits are the most CPU that a command may take, as a share of another command or of that in the baseline.
var cpuLimits = []struct {
	name, other  string
	isOfBaseline bool
	limit        float64
}{
	{"plan", "plan", true, 1.0 / 4},
	{"plan NODE", "plan", false, 1.0 / 3},
	{"cluster health", "cluster health", true, 1.0 / 2},
	{"status", "cluster health", true, 1.0 / 2},
	{"cluster kubeconfig", "config render NODE", false, 2},
}

const (
	connectionsPerNode = 2
	firstResultSeconds = 3
	// tenfoldLimit is how much more ten times as many nodes may cost.
	tenfoldLimit = 12
)

// find returns nil for a command that was not measured or has failed, because a failure may have been cheap.
func (all results) find(name string, nodes int, isOfBaseline bool) *cost {
	i := slices.IndexFunc(all, func(r row) bool { return r.Name == name && r.Nodes == nodes })
	if i < 0 {
		return nil
	}

	found := &all[i].cost
	if isOfBaseline {
		found = all[i].Baseline
	}
	if found == nil || found.Failure != "" {
		return nil
	}

	return found
}

// listTargets leaves out those that lack a figure. Of the commands that only must not be slower, it lists those that are.
func (all results) listTargets() (targets []target) {
	for _, r := range all {
		switch {
		case strings.HasPrefix(r.Name, withSilent):
			name := "`" + r.Name + "`, seconds to the first output"
			targets = append(targets, target{name, r.Nodes, r.FirstOutput.Seconds(), firstResultSeconds})
		case r.Failure == "":
			targets = append(targets, all.listCostTargets(r)...)
		}
	}

	return targets
}

func (all results) listCostTargets(r row) (targets []target) {
	add := func(what string, value, limit float64) {
		targets = append(targets, target{"`" + r.Name + "`, " + what, r.Nodes, value, limit})
	}

	hasOwnLimit := false

	for _, l := range cpuLimits {
		if l.name != r.Name {
			continue
		}

		hasOwnLimit = hasOwnLimit || l.isOfBaseline

		whose := ""
		if l.isOfBaseline {
			whose = "the baseline's "
		}
		if other := all.find(l.other, r.Nodes, l.isOfBaseline); other != nil {
			add("CPU over "+whose+"`"+l.other+"`", ratio(r.CPU, other.CPU), l.limit)
		}
	}

	if r.Name == "plan" {
		add("connections a node", float64(r.Connections)/float64(r.Nodes), connectionsPerNode)
	}
	if before := all.find(r.Name, r.Nodes, true); before != nil && !hasOwnLimit && r.CPU > before.CPU {
		add("CPU over the baseline's", ratio(r.CPU, before.CPU), 1)
	}
	if smaller := all.find(r.Name, targetNodes, false); smaller != nil && r.Nodes == 10*targetNodes {
		add(fmt.Sprintf("CPU over that of %d nodes", targetNodes), ratio(r.CPU, smaller.CPU), tenfoldLimit)
	}

	return targets
}

func ratio(a, b time.Duration) float64 { return float64(a) / float64(max(b, 1)) }

// format returns Markdown.
func (all results) format() string {
	var text strings.Builder

	fmt.Fprintf(&text, "load average at the end: %s\n\nThe baseline's figures are in brackets.\n\n", load())
	text.WriteString("| command | nodes | CPU s | over the baseline | peak MB | connections | first output s | wall s | failure |\n")
	text.WriteString("| --- | --- | --- | --- | --- | --- | --- | --- | --- |\n")

	for _, r := range all {
		cells, share := r.cells(), "-"

		if r.Baseline != nil {
			share = fmt.Sprintf("%.2f", ratio(r.CPU, r.Baseline.CPU))

			for i, before := range r.Baseline.cells() {
				cells[i] += " (" + before + ")"
			}
		}

		fmt.Fprintf(&text, "| `%s` | %d | %s | %s | %s |\n", r.Name, r.Nodes, cells[0], share, strings.Join(cells[1:], " | "))
	}

	fmt.Fprintf(&text, "\nThe targets are for %d nodes.\n\n| target | nodes | measured | at most | met |\n", targetNodes)
	text.WriteString("| --- | --- | --- | --- | --- |\n")

	for _, t := range all.listTargets() {
		fmt.Fprintf(&text, "| %s | %d | %.2f | %.2f | %t |\n", t.What, t.Nodes, t.Value, t.Limit, t.Value <= t.Limit)
	}

	return text.String()
}

func (c cost) cells() []string {
	return []string{
		fmt.Sprintf("%.3f", c.CPU.Seconds()), fmt.Sprintf("%.0f", float64(c.PeakRSS)/1e6), fmt.Sprint(c.Connections),
		fmt.Sprintf("%.2f", c.FirstOutput.Seconds()), fmt.Sprintf("%.2f", c.Wall.Seconds()), cmp.Or(c.Failure, "-"),
	}
}
