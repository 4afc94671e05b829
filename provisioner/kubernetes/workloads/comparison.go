package workloads

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
)

// MostExplained is how many shortages of a Comparison get a Reason.
const MostExplained = 3

const mostNamed = 8

// Comparison is the result of one look at the workloads of a Baseline.
type Comparison struct {
	Shortages []Shortage
	// Skipped would be shortages without their SkipAnnotation.
	Skipped []Ref
	// Node is the name of the Node object.
	Node                string
	NodeReady, Cordoned bool
}

// Shortage is a workload with fewer Ready pods than it should have. For a DaemonSet, only the node's own pod counts.
type Shortage struct {
	Ref
	Ready, Want int
	// Updated is the number of pods that its own rolling update has replaced.
	Updated int
	// Pod is one that is not Ready, and empty if a pod is missing. PodNode is empty until it is scheduled.
	Pod, PodNode string
	// Reason is the last error of the pod, or else of the workload.
	Reason string
	// Crashed is the container whose log has more, or "".
	Crashed string
	// OfFlux is true if a Kustomization applies the workload.
	OfFlux bool
}

func (s Shortage) String() string {
	text := fmt.Sprintf("%s has %d of %d pods Ready", s.Ref, s.Ready, s.Want)
	switch {
	case s.Pod == "":
		text += ", and a pod is missing"
	case s.PodNode == "":
		text += ": pod " + s.Pod + " is not scheduled"
	default:
		text += ": pod " + s.Pod + " on " + s.PodNode + " is not Ready"
	}
	if s.Reason != "" {
		text += " (" + s.Reason + ")"
	}
	return text
}

// inspectCommand returns the command that shows the cause.
func (s Shortage) inspectCommand() string {
	switch {
	case s.Pod == "":
		return wording.Command("kubectl", "describe", "--namespace", s.Namespace, s.formatResource())
	case s.Crashed != "":
		return wording.Command("kubectl", "logs", "--namespace", s.Namespace, s.Pod, "--container", s.Crashed)
	}
	return wording.Command("kubectl", "describe", "--namespace", s.Namespace, "pod/"+s.Pod)
}

// Describe returns "" if nothing is short. A message of the kubelet may quote the machine config, so it is redacted (I9).
func (c Comparison) Describe(redact func(string) string) string {
	shortages := make([]Shortage, 0, len(c.Shortages))
	for _, s := range c.Shortages {
		if s.Reason != "" {
			s.Reason = redact(s.Reason)
		}
		shortages = append(shortages, s)
	}
	return joinFirst(shortages, MostExplained, "; ")
}

// Advise says what to do about the first shortage.
func (c Comparison) Advise() string {
	if len(c.Shortages) == 0 {
		return "check the Kubernetes API"
	}
	first := c.Shortages[0]
	advice := "find the cause with `" + first.inspectCommand() + "`"
	if c.Cordoned && first.Pod != "" && first.PodNode == "" {
		advice = "the pod may need this node, which someone else has cordoned: " + wording.InlineCommand("kubectl", "uncordon", c.Node)
	}
	return advice + "; to accept that this workload may go down on every node, in all rollouts until you remove the annotation, run `" + first.SkipCommand(first.OfFlux) + "`"
}

func joinFirst[T any](items []T, most int, separator string) string {
	texts := make([]string, 0, most+1)
	for _, item := range items[:min(len(items), most)] {
		texts = append(texts, fmt.Sprint(item))
	}
	if more := len(items) - most; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, separator)
}
