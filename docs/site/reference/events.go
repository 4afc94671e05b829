package reference

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// eventsPage is the template of the page.
const eventsPage = `# Events, states and causes

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

Each step on a node is recorded, in order, as an event in the state store. Command output,
` + "`provision events`" + `, the dashboard, webhooks and metrics are all derived from these events.

` + "```sh" + `
provision events
provision events --cluster k8s-prod -o json
provision install --cluster k8s-prod --yes -o json
` + "```" + `

With JSON output, each line is one event. The field names and values below are a
stable interface for scripts. The fields ` + "`message`, `error` and `hint`" + ` are human-readable and may
change. No event contains a password, a token or a machine config.

## Event fields

| key | type | meaning |
| --- | --- | --- |
{{ range .Event }}| ` + "`{{ .Key }}`" + ` | {{ .Type }}{{ if .Optional }}, optional{{ end }} | {{ .Comment }} |
{{ end }}
Timestamps are RFC 3339, in UTC. ` + "`progress`" + ` has these keys:

| key | type | meaning |
| --- | --- | --- |
{{ range .Progress }}| ` + "`{{ .Key }}`" + ` | {{ .Type }} | {{ .Comment }} |
{{ end }}
The admin API adds ` + "`seq`" + `, the event's sequence number. Use it to [resume a stream](api.md#streams).

## Installation states

States are listed in lifecycle order. ` + "`Failed`, `Held`" + ` and the job's target state are terminal.
See also the [state transitions](moves.md).

| state | meaning |
| --- | --- |
{{ range .States }}| ` + "`{{ .Value }}`" + ` | {{ .Comment }} |
{{ end }}
## Rollout states

| state | meaning |
| --- | --- |
{{ range .Upgrade }}| ` + "`{{ .Value }}`" + ` | {{ .Comment }} |
{{ end }}
JSON always has these states. Output for people names what happened: Gated is shown as Started, Uncordoned as Verified, a skipped cordon as
Proceeding, a skipped drain as Undrained, and a turn that was given up as Stopped. The suspension of a cluster has the state Held and is shown
as Suspended, and its end has the state Pending and is shown as Resumed. While a node is changed after the drain step, tables show
it as Proceeding.

A node that fails during a rollout has a [verdict](rollouts.md#verdicts).

## etcd backup events

These events have no ` + "`node`" + `.

| state | meaning |
| --- | --- |
{{ range .Backups }}| ` + "`{{ .Value }}`" + ` | {{ .Comment }} |
{{ end }}
## Causes

A node that is ` + "`Failed` or `Held`" + ` has a ` + "`cause`" + `. The table shows the usual hint for each cause. Some errors
have a more precise one.

| cause | meaning | hint |
| --- | --- | --- |
{{ range .Causes }}| ` + "`{{ .Value }}`" + ` | {{ .Meaning }} | {{ .Remedy }} |
{{ end }}
## DHCP problems

These values are logged as ` + "`kind=`" + `. Problems affecting a node that is booting are also recorded as node events.

| kind | meaning |
| --- | --- |
{{ range .DHCP }}| ` + "`{{ .Value }}`" + ` | {{ .Meaning }} |
{{ end }}`

// meanings explains the keys of an event and of a download, because the code has no comments about them.
func meanings() map[string]string {
	return map[string]string{
		"time":        "when the event occurred",
		"run":         "the job that produced the event",
		"cluster":     "the node's cluster",
		"node":        "the node's name in the inventory",
		"state":       "the new state",
		"previous":    "the previous state; same as the new state if only the message changed",
		"message":     "the action or observation",
		"error":       "what went wrong; otherwise empty",
		"hint":        "the suggested fix; empty without an error",
		"cause":       "the error class, one of the causes below",
		"health":      "the new [health](../health.md), for health changes rather than job steps; `run` is then empty, and `state` unchanged",
		"needsPerson": "the node has no BMC, and is waiting for an operator to power it on",
		"progress":    "download progress",
		"file":        "file name",
		"bytes":       "bytes sent so far",
		"total":       "file size in bytes",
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
	record, failure := filepath.Join(root, "provisioner/state/store/record.go"), filepath.Join(root, "provisioner/api/install_cause.go")
	var errEvent, errProgress, errCauses, errDHCP, errBackups error
	page.Event, errEvent = Fields(record, "Event")
	page.Progress, errProgress = Fields(record, "Progress")
	page.Causes, errCauses = terms(failure, "Cause", "CauseHints")
	page.DHCP, errDHCP = terms(filepath.Join(root, "pxe/dhcp/problem.go"), "ProblemKind", "")
	page.Backups, errBackups = Constants(filepath.Join(root, "provisioner/state/lifecycle/backup.go"), "State")
	states, errStates := Constants(filepath.Join(root, "provisioner/state/lifecycle/states.go"), "State")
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
