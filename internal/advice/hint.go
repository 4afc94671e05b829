package advice

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
)

// Subject is what a hint is about. Names that it lacks appear as placeholders, as in the reference.
type Subject struct{ Cluster, Node, Host string }

// Hint is a remedy, or a part of one, whose commands depend on its subject. A nil Hint says nothing.
type Hint func(Subject) string

// For returns the text of the hint.
func (h Hint) For(s Subject) string {
	if h == nil {
		return ""
	}
	return h(s)
}

// Text returns a hint that is the same for every subject.
func Text(text string) Hint { return func(Subject) string { return text } }

// Format returns a hint in which each %s stands for one of the parts.
func Format(format string, parts ...Hint) Hint {
	return func(s Subject) string {
		texts := make([]any, len(parts))
		for i, part := range parts {
			texts[i] = part.For(s)
		}
		return fmt.Sprintf(format, texts...)
	}
}

// OnCluster is the command for the subject's cluster, as a part of a hint.
func (v Verb) OnCluster(flags ...string) Hint {
	return func(s Subject) string { return v.Of(s.Cluster).With(flags...).Inline() }
}

// OnNode is the command for the subject's node, as a part of a hint.
func (v Verb) OnNode(flags ...string) Hint {
	return func(s Subject) string { return v.Of(s.Cluster, cmp.Or(s.Node, anyNode)).With(flags...).Inline() }
}

// AskDiagnosis is the remedy for a node that is down. Which step helps depends on facts that only the diagnosis has.
func AskDiagnosis(cluster string) string {
	return Health.Of(cluster).Inline() + " finds out why, and shows the next step"
}

// NameTimeSetting says where a node gets another time server. The inventory's key does not reach a network that the user's own files configure.
func NameTimeSetting(hasOwnNetwork bool) string {
	if hasOwnNetwork {
		return "`machine.time.servers` in the machine config"
	}

	return "`ntp` in the inventory"
}

// Talosctl is a command of talosctl for the subject's host, as a part of a hint.
func Talosctl(words ...string) Hint {
	return func(s Subject) string {
		nodes := []string{"--nodes", cmp.Or(s.Host, anyHost)}
		return wording.InlineCommand(slices.Concat([]string{"talosctl"}, words, nodes)...)
	}
}

// TalosctlDirect is Talosctl without the detour through a control plane, which may be down.
func TalosctlDirect(words ...string) Hint {
	return func(s Subject) string {
		endpoints := []string{"--endpoints", cmp.Or(s.Host, anyHost)}
		return Talosctl(slices.Concat(words, endpoints)...).For(s)
	}
}

// Adviser is an error that has a remedy.
type Adviser interface {
	error
	Advise(Subject) string
}
