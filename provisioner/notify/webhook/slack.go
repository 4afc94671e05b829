package webhook

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// A chat message has at most maxLines changes, with at most maxText characters each. The chat would
// cut or refuse longer messages.
const (
	maxLines = 20
	maxText  = 300
)

// slackEscapes escapes characters that are markup in a chat.
var slackEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\n", " ", "\r", " ", "\t", " ")

// addKinds looks up the kind of job behind each event, so that a reboot is not reported as an upgrade.
func addKinds(state Store, items []item) {
	history, _ := state.History("") // a label is no reason to delay a message
	for _, p := range history {
		for at, i := range items {
			if i.event != nil && i.event.Run == p.ID {
				items[at].kind = p.Kind
			}
		}
	}
}

func slackBody(items []item) ([]byte, error) {
	lines := make([]string, 0, len(items))
	for _, i := range items {
		lines = append(lines, i.line())
	}
	raw, err := json.Marshal(map[string]string{"text": strings.Join(lines, "\n")})
	if err != nil {
		return nil, fmt.Errorf("write a message: %w", err)
	}
	return raw, nil
}

// line describes the item for people.
func (i item) line() string {
	if i.finished != nil {
		return i.finished.lines()
	}
	e := i.event
	why := e.Message
	if e.Error != "" {
		why = e.Error
		if e.Hint != "" {
			why += ". What to do: " + e.Hint
		}
	}
	if backupTypes[e.State] != "" {
		return plain(e.Cluster+": "+e.Message, e.Error)
	}
	return plain(fmt.Sprintf("%s is %s", e.Subject(), kinds.Of(i.kind).Label(news(e.Event), e.Message)), why)
}

// lines returns the summary of a run, and the nodes that failed or were held.
func (f *finished) lines() string {
	counts := make([]string, 0, len(f.States))
	for _, state := range slices.Sorted(maps.Keys(f.States)) {
		counts = append(counts, fmt.Sprintf("%d %s", f.States[state], state))
	}
	took := f.Finished.Sub(f.Started).Round(time.Second)
	lines := []string{plain(fmt.Sprintf("The run of %s finished after %s", f.Cluster, took), strings.Join(counts, ", "))}
	for _, p := range f.Problems {
		lines = append(lines, "- "+plain(p.Node+" "+p.State, p.Error))
	}
	more := -len(f.Problems)
	for _, state := range problemStates {
		more += f.States[state]
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("- and %d more: %s", more, slackEscapes.Replace(advice.Status.Of(f.Cluster).String())))
	}
	return strings.Join(lines, "\n")
}

// plain returns one short line without markup.
func plain(what, why string) string {
	if why != "" {
		what += ": " + why
	}
	return slackEscapes.Replace(wording.Clip(what, maxText))
}
