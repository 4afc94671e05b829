// Package causes lists why a cluster or a machine does not work, in the order in which an operator deals with that.
package causes

import "slices"

// Cause names why a cluster is not Ready. The values are part of the API, and the manual has a row for each.
type Cause string

// The causes that lie in the machines and in etcd. Diagnose finds them.
const (
	HoldBlocksQuorum Cause = "hold-blocks-quorum"
	FirmwareUpdate   Cause = "firmware-update"
	InPOST           Cause = "in-post"
	VolumeFailed     Cause = "volume-failed"
	PullFailed       Cause = "pull-failed"
	NoTimeSync       Cause = "no-time-sync"
	PoweredOff       Cause = "powered-off"
	BMCKey           Cause = "bmc-key"
	BMCLogin         Cause = "bmc-login"
	OldMAC           Cause = "old-mac"
	Starting         Cause = "starting"
	NoNetwork        Cause = "no-network"
	UpgradeNotBooted Cause = "upgrade-not-booted"
	NoPowerState     Cause = "no-power-state"
	NoResponse       Cause = "no-response"
	TalosUnreachable Cause = "talos-unreachable"
	NoQuorum         Cause = "no-quorum"
	StaleEtcd        Cause = "stale-etcd"
	Wiped            Cause = "wiped"
	NoConfig         Cause = "no-config"
	NewHardware      Cause = "new-hardware"
	OtherMachine     Cause = "other-machine"
	HoldBlocksJob    Cause = "hold-blocks-job"
	OnHold           Cause = "on-hold"
)

// The causes that lie in the inventory, the jobs and the daemon. Package condition finds them.
const (
	InventoryRejected  Cause = "inventory-rejected"
	RestoreUnfinished  Cause = "restore-unfinished"
	HealthRule         Cause = "health-rule"
	EndpointDead       Cause = "endpoint-dead"
	InstallFailed      Cause = "install-failed"
	NoInstaller        Cause = "no-installer"
	RolloutFailed      Cause = "rollout-failed"
	JobUnfinished      Cause = "job-unfinished"
	Suspended          Cause = "suspended"
	SourceUnreachable  Cause = "source-unreachable"
	RotationUnfinished Cause = "rotation-unfinished"
	RolloutBlocked     Cause = "rollout-blocked"
	Cordoned           Cause = "cordoned"
	BackupFailing      Cause = "backup-failing"
	SettingsOutdated   Cause = "settings-outdated"
	OtherAddress       Cause = "other-address"
	RolloutPending     Cause = "rollout-pending"
	Unmanaged          Cause = "unmanaged-member"
	NeverSeen          Cause = "never-seen"
	NotInstalled       Cause = "not-installed"
	FileLeft           Cause = "file-left"
)

// All returns all of them, in the order in which one depends on another.
func All() []Cause {
	all := []Cause{InventoryRejected, RestoreUnfinished}
	all = append(all, urgent...)

	return append(all,
		HealthRule, EndpointDead, NoInstaller, HoldBlocksJob, InstallFailed, RolloutFailed, JobUnfinished, Suspended, SourceUnreachable,
		RotationUnfinished, RolloutBlocked, OnHold, Cordoned, BackupFailing, SettingsOutdated, OtherAddress, RolloutPending, Unmanaged,
		NotInstalled, FileLeft, NeverSeen,
	)
}

// urgent come before every job. A hold is only among them if nothing else can bring the quorum back, because a planned
// repair must not hide an outage.
var urgent = []Cause{
	HoldBlocksQuorum, PoweredOff, NewHardware, InPOST, FirmwareUpdate, BMCKey, BMCLogin, OldMAC, Starting, NoNetwork, UpgradeNotBooted,
	NoPowerState, NoResponse, TalosUnreachable, VolumeFailed, NoTimeSync, PullFailed, NoQuorum, StaleEtcd, Wiped, NoConfig, OtherMachine,
}

// IsUrgent reports whether a cause lies in a machine or in etcd, and so comes before every job.
func (c Cause) IsUrgent() bool { return slices.Contains(urgent, c) }

// IsOfMachines reports whether Diagnose finds a cause.
func (c Cause) IsOfMachines() bool { return c.IsUrgent() || c == HoldBlocksJob || c == OnHold }
