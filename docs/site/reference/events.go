package reference

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/provisioner/lifecycle"
)

// eventsPage is the template of the page.
const eventsPage = `# Events, states and causes

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

Every step of a node is an event. The state keeps the events in order. The output of commands,
` + "`provision events`" + `, the dashboard, webhooks and metrics are all made from them.

` + "```sh" + `
provision events
provision events --cluster k8s-prod -o json
provision install --cluster k8s-prod --yes -o json
` + "```" + `

The second and the third command print one event a line. The keys and the words below are the
stable interface for scripts. The texts of ` + "`message`, `error` and `hint`" + ` are for people and may
change. No event contains a password, a token or a machine config.

## The keys of an event

| key | type | meaning |
| --- | --- | --- |
{{ range .Event }}| ` + "`{{ .Key }}`" + ` | {{ .Type }}{{ if .Optional }}, may be absent{{ end }} | {{ .Comment }} |
{{ end }}
Times are in UTC, as in RFC 3339. ` + "`progress`" + ` has these keys:

| key | type | meaning |
| --- | --- | --- |
{{ range .Progress }}| ` + "`{{ .Key }}`" + ` | {{ .Type }} | {{ .Comment }} |
{{ end }}
The admin API adds ` + "`seq`" + `, the number of the event. Use it to [resume a stream](api.md#get-apiv1events).

## States of an installation

The states are in the order of a node's life. ` + "`Failed`, `Held`" + ` and the goal of the run are final.
[The table of moves](moves.md) shows what leads from one state to the next.

| state | the node |
| --- | --- |
{{ range .States }}| ` + "`{{ .Value }}`" + ` | {{ .Comment }} |
{{ end }}
## States of an upgrade

| state | the node |
| --- | --- |
{{ range .Upgrade }}| ` + "`{{ .Value }}`" + ` | {{ .Comment }} |
{{ end }}
A node whose upgrade has failed has a [verdict](rollouts.md#verdicts).

## Events of etcd backups

These events have no ` + "`node`" + `.

| state | it means |
| --- | --- |
{{ range .Backups }}| ` + "`{{ .Value }}`" + ` | {{ .Comment }} |
{{ end }}
## Causes

A node that is ` + "`Failed` or `Held`" + ` has a ` + "`cause`" + `. The table shows the usual hint for each cause. Some errors
have a more precise one.

| cause | it means | hint |
| --- | --- | --- |
{{ range .Causes }}| ` + "`{{ .Value }}`" + ` | {{ .Meaning }} | {{ index .Cells 0 }} |
{{ end }}
## Problems of DHCP

The log has these words after ` + "`kind=`" + `. A problem of a machine that is being booted is also an event of its node.

| kind | it means |
| --- | --- |
{{ range .DHCP }}| ` + "`{{ .Value }}`" + ` | {{ .Meaning }} |
{{ end }}`

// meanings explains the keys of an event and of a download, because the code has no comments about them.
func meanings() map[string]string {
	return map[string]string{
		"time":        "when it happened",
		"run":         "the run that it belongs to",
		"cluster":     "the node's cluster",
		"node":        "its name in the inventory",
		"state":       "the state after it",
		"previous":    "the state before it; the same state if there is only a new message",
		"message":     "what was done or seen",
		"error":       "what went wrong; otherwise empty",
		"hint":        "what a person can do next; empty without an error",
		"cause":       "the class of the error, one of the causes below",
		"health":      "the new [health](../health.md), if the event reports that and no step of a job; `run` is then empty, and `state` unchanged",
		"needsPerson": "the node has no BMC, and waits until a person switches it on",
		"progress":    "the progress of a download",
		"file":        "its name",
		"bytes":       "handed to the network so far, in bytes",
		"total":       "its size, in bytes",
	}
}

// Events returns the page about events, from the sources below root.
func Events(root string) ([]byte, error) {
	var page struct {
		Event, Progress []Field
		States, Upgrade []Constant
		Backups         []Constant
		Causes, DHCP    []term
	}
	record, failure := filepath.Join(root, "provisioner/store/record.go"), filepath.Join(root, "provisioner/failure.go")
	var errEvent, errProgress, errCauses, errDHCP, errBackups error
	page.Event, errEvent = Fields(record, "Event")
	page.Progress, errProgress = Fields(record, "Progress")
	page.Causes, errCauses = terms(failure, "Cause", "hints")
	page.DHCP, errDHCP = terms(filepath.Join(root, "pxe/dhcp/problem.go"), "ProblemKind", "")
	page.Backups, errBackups = Constants(filepath.Join(root, "provisioner/lifecycle/backup.go"), "State")
	states, errStates := Constants(filepath.Join(root, "provisioner/lifecycle/states.go"), "State")
	if err := errors.Join(errEvent, errProgress, errCauses, errDHCP, errBackups, errStates); err != nil {
		return nil, err
	}
	page.States, page.Upgrade = among(states, lifecycle.Installation()), among(states, lifecycle.Upgrade())
	if err := explain(page.Event, page.Progress); err != nil {
		return nil, err
	}
	for _, states := range [][]Constant{page.States, page.Upgrade, page.Backups} {
		for i := range states {
			states[i].Comment = withoutInvariants(oneLine(states[i].Comment))
		}
	}
	return fill("events", eventsPage, page)
}

// explain adds the meaning of every key.
func explain(groups ...[]Field) error {
	text := meanings()
	for _, fields := range groups {
		for i, field := range fields {
			if fields[i].Comment = text[field.Key]; fields[i].Comment == "" {
				return fmt.Errorf("the key %q of an event is not explained: add it to meanings in docs/site/reference/events.go", field.Key)
			}
		}
	}
	return nil
}

// among returns the constants of the wanted states, and of those in which a node is given up.
func among(constants []Constant, wanted []lifecycle.State) []Constant {
	return slices.DeleteFunc(slices.Clone(constants), func(c Constant) bool {
		state := lifecycle.State(c.Value)
		return !state.GivenUp() && !slices.Contains(wanted, state)
	})
}
