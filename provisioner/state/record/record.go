// Package record has the types in which the state keeps what is known about a cluster (I22). They contain no secret, and
// their JSON is stable. Package clusters finds the record of a cluster of the inventory.
package record

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// Cluster is the record of one cluster.
type Cluster struct {
	// ID never changes. It has 16 hex digits.
	ID string `json:"id"`
	// Name is the name under which the state has its runs, its rollout and its history.
	Name        string   `json:"name"`
	FormerNames []string `json:"formerNames,omitempty"`
	// Machines are the IDs of its machines, without the known workers. A renamed cluster is recognised by them.
	Machines []string `json:"machines,omitempty"`
	Identity Identity `json:"identity,omitzero"`

	// EtcdSince is when its latest etcd was first seen. It is zero if the cluster has never had one.
	EtcdSince time.Time `json:"etcdSince,omitzero"`
	// Bootstrapping means that a bootstrap was ordered, and its etcd has not been seen yet.
	Bootstrapping bool      `json:"bootstrapping,omitempty"`
	Bootstrap     Bootstrap `json:"bootstrap,omitzero"`

	// Restore is the unfinished etcd restore, or nil.
	Restore *Restore `json:"restore,omitempty"`
	// Removal is the rollout.Run of an interrupted removal that still owes a hook.
	Removal json.RawMessage `json:"removal,omitempty"`
	// Requested has the rollout that the daemon of each site has to start or continue.
	Requested map[string]json.RawMessage `json:"requested,omitempty"`

	// Stale are the machines that may have etcd data from before a restore.
	Stale []StaleMember `json:"stale,omitempty"`
	// Cordons are those that reinstallations may have set (I8).
	Cordons []Cordon `json:"cordons,omitempty"`
	// Drained are the nodes of reinstallations whose workloads are not known to be back (I27).
	Drained []DrainedNode `json:"drained,omitempty"`
	// RolledBack has the digest of the config that a node has rolled back, by node name.
	RolledBack map[string]string `json:"rolledBack,omitempty"`
	// Started is the request of the newest rollout, with which `provision resume` continues it.
	Started *StartedRollout `json:"started,omitempty"`
	// Open has the jobs that operators have confirmed and that have not ended, the oldest first (I29). It is nil in the record of an
	// earlier release, which only has Job: the newest installation, removal or wipe.
	Open []OpenJob   `json:"open,omitzero"`
	Job  *StartedJob `json:"job,omitempty"`
	// Revert is the one downgrade that a daemon may make by itself, or nil.
	Revert *Revert `json:"revert,omitempty"`
	// Rotation is the pass of a rotation of secrets that a rollout last began. It is nil once the last pass is verified.
	Rotation *Rotation `json:"rotation,omitempty"`
	// Rotated is the stage of that last pass.
	Rotated string `json:"rotated,omitempty"`
	// RotatedBundle is the secrets bundle as that pass has read it. The rotation ends when the operator's command replaces it.
	RotatedBundle *FileVersion `json:"rotatedBundle,omitempty"`
}

// FileVersion identifies the content of a file. Path begins in the inventory's folder, unless it is absolute.
type FileVersion struct {
	Path   string `json:"path"`
	Digest string `json:"digest"`
}

// Rotation is how far a pass has come in the cluster. The secrets bundle says which pass is wanted.
type Rotation struct {
	// Stage is that of rotation.State.
	Stage string `json:"stage"`
	Pass  string `json:"pass"`
	// Switched is when Kubernetes issued only new credentials, by its own clock. Older pods may hold the old ones.
	Switched time.Time `json:"switched,omitzero"`
	// Workloads is true when the pods are restarted and the Secrets rewritten, and Done when the whole pass is verified.
	Workloads bool `json:"workloads,omitempty"`
	Done      bool `json:"done,omitempty"`
	// Flags are those of `cluster rotate` with which an operator last began a rollout of it. Earlier builds stored none.
	Flags []string `json:"flags,omitempty"`
}

// ContinueCommand returns the command that continues the rotation of a cluster. The receiver may be nil.
func (r *Rotation) ContinueCommand(cluster string) advice.Command {
	command := advice.Rotate.Of(cluster)
	if r == nil {
		return command
	}

	return command.With(r.Flags...)
}

// StartedRollout has the api.UpgradeRequest of a run.
type StartedRollout struct {
	Run       string          `json:"run"`
	Request   json.RawMessage `json:"request"`
	Automatic bool            `json:"automatic,omitempty"`
	// Commits is the range of git with the one commit or merge that has caused it, or "" if that is unknown.
	Commits string `json:"commits,omitempty"`
	// FailedConfigs has the digest of the config that the inventory had for each node on which it has failed, by node name.
	FailedConfigs map[string]string `json:"failedConfigs,omitempty"`
	// FailedGeneration is the ID of that inventory, or of the one whose image was missing.
	FailedGeneration string `json:"failedGeneration,omitempty"`
	// LacksImage means that the registry did not have one of its images at the last attempt.
	LacksImage bool `json:"lacksImage,omitempty"`
	// Preempted is that of the stopped rollout which this one has gone before, or nil.
	Preempted *StartedRollout `json:"preempted,omitempty"`
}

// FindStarted returns the request of a run, or nil.
func (c *Cluster) FindStarted(run string) *StartedRollout {
	for s := c.Started; s != nil; s = s.Preempted {
		if s.Run == run {
			return s
		}
	}
	return nil
}

// StartedJob has the request of a run, whose type follows from its kind in the history.
type StartedJob struct {
	Run     string          `json:"run"`
	Request json.RawMessage `json:"request"`
	// Command repeats a removal or a wipe. It is empty for an installation.
	Command string `json:"command,omitempty"`
	// Machine is the store.Machine that a removal or a wipe was ordered for. It has no values for a node without a file.
	Machine json.RawMessage `json:"machine,omitempty"`
}

// Revert is a Talos upgrade that a commit has withdrawn before it was complete.
type Revert struct {
	Run     string `json:"run"`
	Version string `json:"version"`
	// From has the version that each of its nodes ran before, by node name.
	From map[string]string `json:"from"`
}

// Rename keeps the name so far among the former ones.
func (c *Cluster) Rename(to string) {
	names := append(slices.Clone(c.FormerNames), c.Name)
	c.Name, c.FormerNames = to, nil
	for _, name := range names {
		if name != "" && name != to && !strings.Contains(name, spareSeparator) && !slices.Contains(c.FormerNames, name) {
			c.FormerNames = append(c.FormerNames, name)
		}
	}
}

// spareSeparator is in no name of an inventory.
const spareSeparator = "@"

// SpareName is the name of a cluster whose own was taken by another.
func (c *Cluster) SpareName() string { return c.Name + spareSeparator + c.ID }

// HasSpareName reports whether another cluster has taken its name.
func (c *Cluster) HasSpareName() bool { return strings.Contains(c.Name, spareSeparator) }

// SetRequested replaces the requested rollout of a site. nil deletes it.
func (c *Cluster) SetRequested(site string, request json.RawMessage) {
	c.Requested = withEntry(c.Requested, site, request)
}

// SetRolledBack replaces the digest of a node. "" deletes it.
func (c *Cluster) SetRolledBack(node, digest string) {
	c.RolledBack = withEntry(c.RolledBack, node, digest)
}

func withEntry[V ~string | ~[]byte](m map[string]V, key string, value V) map[string]V {
	if len(value) == 0 {
		delete(m, key)
		return m
	}
	if m == nil {
		m = map[string]V{}
	}
	m[key] = value
	return m
}

// Identity has fingerprints of a cluster's configuration. An empty one is unknown.
type Identity struct {
	// Secrets is that of Talos' cluster ID, which outlasts every rotation.
	Secrets  string `json:"secrets,omitempty"`
	CA       string `json:"ca,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	// FirstCA is that of the Talos CA before the first rotation that the secrets bundle records.
	FirstCA string `json:"firstCA,omitempty"`
}

// Fingerprint returns 16 hex digits for some values, or "" if all are empty.
func Fingerprint(values ...string) string {
	if strings.Join(values, "") == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(strings.Join(values, "\n")))
	return hex.EncodeToString(sum[:8])
}

// Bootstrap has the results of the bootstrap steps since the latest bootstrap of etcd.
type Bootstrap struct {
	// Run has bootstrapped etcd. It is empty for a cluster that was adopted.
	Run string `json:"run,omitempty"`
	// Open means that the steps that follow this bootstrap have not all finished.
	Open  bool                  `json:"open,omitempty"`
	Steps map[string]StepResult `json:"steps,omitempty"`
}

// StepResult is how a bootstrap step ended when it last ran.
type StepResult struct {
	Run  string    `json:"run"`
	Time time.Time `json:"time"`
	Done bool      `json:"done"`
	// Digest is that of the step and its files. Earlier builds stored none.
	Digest string `json:"digest,omitempty"`
}

// Restore is an unfinished etcd restore. It is stored before each step that it describes (I8).
type Restore struct {
	Run string `json:"run"`
	// Snapshot is its location. Approved.Target is its checksum.
	Snapshot string        `json:"snapshot"`
	Approved approval.Plan `json:"approved"`
	// Lost, Volumes and NoSave are the flags of the request, which hold until the restore ends.
	Lost    []string `json:"lost,omitempty"`
	Volumes []string `json:"volumes,omitempty"`
	NoSave  bool     `json:"noSave,omitempty"`
	// Saved has the location of each control plane's old database.
	Saved map[string]string `json:"saved,omitempty"`
	// Wiped has the boot ID in which each control plane was told to wipe its data.
	Wiped map[string]string `json:"wiped,omitempty"`
	// First is the control plane that was told to recover, at the time Recovered. From then on, nothing is wiped.
	First     string    `json:"first,omitempty"`
	Recovered time.Time `json:"recovered,omitzero"`
	// Rotated names what the snapshot has of retired secrets.
	Rotated []string `json:"rotated,omitempty"`
}

// StaleMember is a control plane that was absent during a restore.
type StaleMember struct {
	// Machine is its ID. Node and BMC are its name and its inventory.BMC.Key at that time.
	Machine string `json:"machine"`
	Node    string `json:"node"`
	BMC     string `json:"bmc,omitempty"`
	// Restore is the run of the restore.
	Restore string    `json:"restore"`
	Since   time.Time `json:"since"`
}

// Cordon is a Node object that the reinstallation of a node may have cordoned.
type Cordon struct {
	Site   string `json:"site,omitempty"`
	Object string `json:"object"`
	Node   string `json:"node"`
}

// DrainedNode has the workloads that a node carried before its reinstallation.
type DrainedNode struct {
	Site   string             `json:"site,omitempty"`
	Node   string             `json:"node"`
	At     time.Time          `json:"at"`
	Before workloads.Baseline `json:"before"`
}

// PendingKey is a config key that a rollout has sent to an installation, and that may have had no effect yet (I21).
type PendingKey struct {
	Path string `json:"path"`
	// Effect is a compare.Effect.
	Effect string `json:"effect"`
	// Was is the fingerprint of the value that is in effect, or "" if that is unknown.
	Was string `json:"was,omitempty"`
	// Talos is the version and the schematic that ran.
	Talos string `json:"talos"`
	// Run is the last rollout that has changed the key.
	Run string `json:"run"`
	// Boot is the ID of the boot whose pods lack the value.
	Boot string `json:"boot,omitempty"`
	// Marks are the fingerprints of the labels and taints that the key has had, separated by spaces.
	Marks string `json:"marks,omitempty"`
	// Restarts are the workloads whose pods have not read a changed ConfigMap, separated by spaces.
	Restarts string `json:"restarts,omitempty"`
	// Link had MTU in that boot, before a config stated one for any link.
	Link string `json:"link,omitempty"`
	MTU  uint32 `json:"mtu,omitempty"`
}

// InstallOrder is the last order to run the installer on a host. Image is empty if it has installed nothing.
type InstallOrder struct {
	Host   string `json:"host"`
	BootID string `json:"bootID"`
	Image  string `json:"image,omitempty"`
}
