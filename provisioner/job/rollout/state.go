package rollout

import (
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// step is how far a node has come inside a state. A step is stored before its effect, so that a process that
// takes over knows what may have been done. It then does this:
//
//	cordoning, draining, uncordoning   repeat the call, because a second one does no harm
//	net-booting                        wait; if the node does not run the target in time, boot it from the network again
//	installing                         wait for an installer that runs; then install only if the node has installed
//	                                   nothing in this boot, because a second installer deletes the running version
//	Upgrading (the state)              order the reboot, and install nothing
//	ordering                           wait for the reboot; if it does not come, order it again
//	ordered                            wait
//	power-cycling                      wait, and never power cycle the machine twice
type step = lifecycle.Step

const (
	stepNone step = ""
	// Gated
	stepCordoning step = "cordoning"
	// Cordoned
	stepDraining step = "draining"
	// Drained
	stepNetBooting step = "net-booting"
	stepInstalling step = "installing"
	// Rebooting
	stepOrdering     step = "ordering"
	stepOrdered      step = "ordered"
	stepPowerCycling step = "power-cycling"
	// Verifying
	stepUncordoning step = "uncordoning"
)

// Software is what an upgrade changes, and so names a kind of rollout.
type Software string

// The software that can be upgraded. The runs of the first releases stored no software, and upgraded Talos.
const (
	SoftwareTalos      Software = ""
	SoftwareKubernetes Software = "kubernetes"
	// SoftwareReboot and SoftwareRemoval are kinds of rollout that install nothing, and have no target.
	SoftwareReboot  Software = "reboot"
	SoftwareRemoval Software = "removal"
	// SoftwareConfig changes machine configs. Each node has its own target.
	SoftwareConfig Software = "config"
	// SoftwareWipe wipes data disks of one node.
	SoftwareWipe Software = "wipe"
	// SoftwareDefrag defragments the members of etcd.
	SoftwareDefrag Software = "defrag"
)

// String returns the name for people.
func (s Software) String() string { return s.kind().Software }

// At names the software in a version, such as "Talos v1.14.1".
func (s Software) At(v release.Version) string {
	return strings.TrimSpace(s.String() + " " + v.String())
}

// Record is what the store keeps about a node in a run. It contains no secret.
type Record struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Run     string `json:"run"`
	Host    string `json:"host"`
	Role    string `json:"role"`
	// KubernetesName is the name of its Node object. It is empty if the node is upgraded without cordon and drain.
	KubernetesName string `json:"kubernetesName,omitempty"`

	Disruption Disruption `json:"disruption,omitempty"`
	// Component is the part of the node that this task changes. It is empty for the whole node. More is true if the node
	// has further tasks on the way to Target.
	Component string `json:"component,omitempty"`
	More      bool   `json:"more,omitempty"`

	State   lifecycle.State `json:"state"`
	Step    string          `json:"step,omitempty"`
	Since   time.Time       `json:"since"`
	Message string          `json:"message,omitempty"`
	Error   string          `json:"error,omitempty"`
	Hint    string          `json:"hint,omitempty"`
	// Verdict is how the upgrade of the node ended. FailedIn and FailedStep are where it failed.
	Verdict    Verdict         `json:"verdict,omitempty"`
	FailedIn   lifecycle.State `json:"failedIn,omitempty"`
	FailedStep string          `json:"failedStep,omitempty"`
	// Reverted means that Error only says that the inventory has taken the change back.
	Reverted bool `json:"reverted,omitempty"`
	// ForHold means that the node is Held because somebody had put it on hold.
	ForHold bool `json:"forHold,omitempty"`
	// Failure is the error of an earlier attempt in this turn. It stays until the node is upgraded, or fails again.
	Failure string `json:"failure,omitempty"`

	// From is the version before the upgrade, and Target the next stop.
	From   release.Version `json:"from"`
	Target release.Version `json:"target"`
	// Schematic is the one that must run after the upgrade.
	Schematic string           `json:"schematic"`
	Image     string           `json:"image"`
	API       talos.UpgradeAPI `json:"api"`
	// BootID is that of the boot before. The node has rebooted if it reports another one.
	BootID string `json:"bootID,omitempty"`
	// UUID reveals if another machine answers at the address of the node.
	UUID string `json:"uuid,omitempty"`

	// Config is the digest of the machine config that the node gets, and Keys describe what that changes. NewHost is its
	// address afterwards, if that is another one. Tried is when its trial began, and TryEnds when the timer of that ends.
	// Previous is the digest of the config that it ran before.
	Config   string    `json:"config,omitempty"`
	Keys     []string  `json:"keys,omitempty"`
	NewHost  string    `json:"newHost,omitempty"`
	Tried    time.Time `json:"tried,omitzero"`
	TryEnds  time.Time `json:"tryEnds,omitzero"`
	Previous string    `json:"previous,omitempty"`
	// Values are those of Plan.ValuesOf, separated by spaces. They tell whether a commit has withdrawn the change.
	Values string `json:"values,omitempty"`
	// Repair is true if the turn corrects a config or a version that has broken the node, and so does not wait for a healthy cluster.
	Repair bool `json:"repair,omitempty"`
	// Relieves is true for a repair that makes room in an etcd which has raised NOSPACE.
	Relieves bool `json:"relieves,omitempty"`
	// Inherited names the failing controllers and the diagnostics that the node had before its turn, which is not blamed for them.
	Inherited []string `json:"inherited,omitempty"`
	// Probes are those that the node passed before its change, and must pass again.
	Probes []string `json:"probes,omitempty"`
	// Workloads are those that had a Ready pod on the node before its turn. They stay until they are back.
	Workloads *workloads.Baseline `json:"workloads,omitempty"`

	// Fallback is the version that the node ran before, from the end of its installer until its turn has ended well.
	// FallbackSchematic belongs to it.
	Fallback          string `json:"fallback,omitempty"`
	FallbackSchematic string `json:"fallbackSchematic,omitempty"`
	// Recovers is true for a repair that boots a node from the network, because an upgrade has lost it.
	Recovers bool `json:"recovers,omitempty"`
	// Staged is true if the legacy API is to install during the next boot, when no file is open.
	Staged bool `json:"staged,omitempty"`
	// Installation identifies the partition STATE at the beginning of an upgrade of Talos.
	Installation string `json:"installation,omitempty"`
	// Promised is what the plan has said that the new image has. Lacks names those parts that the node has not reported.
	Promised record.Contents `json:"promised,omitzero"`
	Lacks    []string        `json:"lacks,omitempty"`

	// NetBooted is true if the node has booted the target from the network, and must still install it.
	NetBooted bool `json:"netBooted,omitempty"`

	// Cordoned is true if we have cordoned the node, or may have done so.
	Cordoned bool `json:"cordoned"`
	// Rescued is true if the BMC was told to power cycle the node, or may have been told so.
	Rescued bool `json:"rescued,omitempty"`
	// Repeated is true if its turn is repeated after a failed reboot, so that it may not be fit for pods.
	Repeated bool `json:"repeated,omitempty"`
	// Lines are the last lines of its installer.
	Lines []string `json:"lines,omitempty"`
}

// touched says whether a run has changed the node, or may have done so, and has not finished it.
func (r Record) touched() bool {
	switch r.State {
	case lifecycle.Pending, lifecycle.Upgraded, lifecycle.Held:
		return false
	case lifecycle.Gated:
		return r.Step != string(stepNone)
	case lifecycle.Failed:
		return !r.released() && r.FailedIn != lifecycle.Pending && (r.FailedIn != lifecycle.Gated || r.FailedStep != string(stepNone))
	default:
		return true
	}
}

// applied says whether the change itself was ordered, or may have been ordered. Until then, an uncordon undoes everything.
func (r Record) applied() bool {
	if r.Disruption == DisruptionTrial { // it undoes itself
		return false
	}
	early := r.State == lifecycle.Gated || r.State == lifecycle.Cordoned || r.State == lifecycle.Drained && !r.NetBooted
	return !early || !slices.Contains([]step{stepNone, stepCordoning, stepDraining}, step(r.Step))
}

// part names what a task installs.
func (r Record) part() string {
	if r.Config != "" {
		return "the new " + r.Component
	}
	return r.Component + " " + r.Target.String()
}

// ended says whether the run has nothing more to do for the node.
func (r Record) ended() bool {
	return r.State == lifecycle.Upgraded || r.State == lifecycle.Failed || r.State == lifecycle.Held
}

// Run is one upgrade of a cluster. If a process is killed, another one may continue the run.
type Run struct {
	ID       string          `json:"run"`
	Cluster  string          `json:"cluster"`
	Software Software        `json:"software,omitempty"`
	Target   release.Version `json:"target"`
	// Follows is true if the target came from the inventory. The run then ends when the inventory names another one.
	Follows  bool      `json:"follows,omitempty"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished,omitzero"`
	// Stopped says why the last process stopped before the end.
	Stopped string `json:"stopped,omitempty"`
	// Withdrawn is true if it has ended incomplete, and the inventory has stopped asking for its change.
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Begun are the hooks whose step "after" must still run.
	Begun []BegunHook `json:"begun,omitempty"`
	// Excluded are the nodes that the run leaves out. It keeps them out when it is continued (I16).
	Excluded []string `json:"excluded,omitempty"`
	// Snapshot is the file with the snapshot of etcd that the run has taken.
	Snapshot string `json:"snapshot,omitempty"`
	// Approved is what the run may do (I18). The runs of released versions have none.
	Approved *approval.Plan `json:"approved,omitempty"`
	// Remaining is what was left of the approved plan when the latest nodes began.
	Remaining *api.Remaining `json:"remaining,omitempty"`
	// Other is the stopped run that this config change has preempted. In that run, it is then the config change that has ended.
	Other *OtherRun `json:"other,omitempty"`
}
