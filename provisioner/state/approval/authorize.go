package approval

import (
	"fmt"
	"slices"
	"strings"
)

// Step is the next step of a job on one machine.
type Step struct {
	Node, ID string
	Changes  []Change
	// Target and MachineTarget are as in Plan and Machine.
	Target, MachineTarget string
	Risks                 []Risk
	Losses                []Loss
}

// Now is what the newest inventory and the cluster say about a step. The zero value has no objection.
type Now struct {
	// Withdrawn says why the inventory no longer asks for the step.
	Withdrawn string
	// Excluded is true if the inventory excludes the node from such steps.
	Excluded bool
	// Closed says when the next maintenance window opens, if none is open.
	Closed string
	// Granted are the risks that the inventory allows.
	Granted []Risk
	// Unhealthy has the findings against the cluster's health, and FailedChecks those of the user's checks.
	Unhealthy, FailedChecks []string
}

// Code is the class of a refusal.
type Code string

// The codes.
const (
	CodeUnapproved Code = "not-approved"
	CodeWithdrawn  Code = "withdrawn"
	CodeExcluded   Code = "excluded"
	CodeRevoked    Code = "permission-revoked"
	CodeClosed     Code = "window-closed"
	CodeUnhealthy  Code = "unhealthy"
	CodeCheck      Code = "check-failed"
)

// Refusal is the reason against a step.
type Refusal struct {
	Code Code
	Text string
}

// Error implements error.
func (r *Refusal) Error() string { return r.Text }

// Authorize returns nil if a step lies within the approved plan, the newest inventory still allows it, and the cluster
// can bear it now. Otherwise it returns the reason that is least likely to pass by itself.
func Authorize(plan Plan, step Step, now Now) *Refusal {
	q := question{plan: plan, step: step, now: now}
	q.machine, q.listed = plan.Find(step.Node, step.ID)
	for _, r := range rules {
		if text := r.refuses(q); text != "" {
			return &Refusal{r.code, text}
		}
	}
	return nil
}

// AuthorizePlan is Authorize for all changes of a later plan of the same job.
func AuthorizePlan(plan, later Plan) *Refusal {
	for _, m := range later.Machines {
		step := Step{Node: m.Node, ID: m.ID, Changes: m.Changes, Target: later.Target, MachineTarget: m.Target, Losses: m.Losses}
		if refusal := Authorize(plan, step, Now{}); refusal != nil {
			return refusal
		}
	}
	return nil
}

type question struct {
	plan    Plan
	machine Machine
	listed  bool
	step    Step
	now     Now
}

// rules return what they have found, or "".
var rules = []struct {
	code    Code
	refuses func(question) string
}{
	{CodeWithdrawn, withdrawn},
	{CodeExcluded, excluded},
	{CodeUnapproved, otherMachine},
	{CodeUnapproved, otherChange},
	{CodeUnapproved, otherTarget},
	{CodeUnapproved, otherLoss},
	{CodeUnapproved, otherRisk},
	{CodeRevoked, revoked},
	{CodeClosed, closed},
	{CodeUnhealthy, unhealthy},
	{CodeCheck, failedCheck},
}

func withdrawn(q question) string { return q.now.Withdrawn }

func excluded(q question) string {
	return when(q.now.Excluded, "upgrade.exclude in the inventory lists %s", q.step.Node)
}

func otherMachine(q question) string {
	return when(!q.listed, "the approved plan does not change the machine of %s", q.step.Node)
}

func otherChange(q question) string {
	change, found := missing(q.step.Changes, q.machine.Changes)
	return when(found, "the approved plan has no %s for %s", change, q.step.Node)
}

func otherTarget(q question) string {
	return when(q.step.Target != q.plan.Target || q.step.MachineTarget != q.machine.Target, "the approved plan has a different target for %s", q.step.Node)
}

func otherLoss(q question) string {
	lost := unapproved(q.step.Losses, q.machine.Losses)
	return when(lost != "", "it would destroy %s, which the approved plan does not list", lost)
}

func otherRisk(q question) string {
	risk, found := missing(q.step.Risks, q.plan.Accepted, q.plan.Granted)
	return when(found, "it needs --%s, which the approved plan does not include", risk)
}

func revoked(q question) string {
	risk, found := missing(q.step.Risks, q.plan.Accepted, q.now.Granted)
	return when(found, "it needs --%s, which the inventory no longer allows", risk)
}

func closed(q question) string {
	return when(q.now.Closed != "" && !slices.Contains(q.plan.Accepted, OutsideWindow), "%s", q.now.Closed)
}

func unhealthy(q question) string { return strings.Join(q.now.Unhealthy, "; ") }

func failedCheck(q question) string { return strings.Join(q.now.FailedChecks, "; ") }

// missing returns the first needed value that no list has.
func missing[T comparable](needed []T, lists ...[]T) (value T, found bool) {
	have := slices.Concat(lists...)
	for _, v := range needed {
		if !slices.Contains(have, v) {
			return v, true
		}
	}
	return value, false
}

func when(condition bool, format string, args ...any) string {
	if !condition {
		return ""
	}
	return fmt.Sprintf(format, args...)
}
