package provisioner

import (
	"context"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/pxe/assets"
)

// These are the released types of the installer.
//
//nolint:revive // package install documents each of them
type (
	Action       = install.Action
	Admin        = install.Admin
	BMC          = install.BMC
	Budgets      = install.Budgets
	Cause        = install.Cause
	Collision    = install.Collision
	Configs      = install.Configs
	Controller   = install.Controller
	Delivery     = install.Delivery
	Dialer       = install.Dialer
	Failure      = install.Failure
	Fleet        = install.Fleet
	Goal         = install.Goal
	Inventory    = install.Inventory
	Looking      = install.Looking
	Options      = install.Options
	Plan         = install.Plan
	PlanEtcd     = install.PlanEtcd
	PlanNode     = install.PlanNode
	PlanOutlet   = install.PlanOutlet
	PlanStep     = install.PlanStep
	Power        = install.Power
	PowerGroup   = install.PowerGroup
	PowerWindow  = install.PowerWindow
	Prober       = install.Prober
	Request      = install.Request
	State        = install.State
	StepAction   = install.StepAction
	StepConflict = install.StepConflict
	Summary      = install.Summary
)

// These are the released constants of the installer.
const (
	ActionConfigure        = install.ActionConfigure
	ActionDone             = install.ActionDone
	ActionFail             = install.ActionFail
	ActionFollow           = install.ActionFollow
	ActionHold             = install.ActionHold
	ActionInstall          = install.ActionInstall
	ActionResume           = install.ActionResume
	ActionSkip             = install.ActionSkip
	Armed                  = install.Armed
	Booting                = install.Booting
	ByBMCAddress           = install.ByBMCAddress
	CauseArguments         = install.CauseArguments
	CauseBMC               = install.CauseBMC
	CauseBMCAuth           = install.CauseBMCAuth
	CauseBMCLicence        = install.CauseBMCLicence
	CauseBMCNewPassword    = install.CauseBMCNewPassword
	CauseBMCNoPassword     = install.CauseBMCNoPassword
	CauseBMCRights         = install.CauseBMCRights
	CauseBMCUnreachable    = install.CauseBMCUnreachable
	CauseBootstrap         = install.CauseBootstrap
	CauseBudget            = install.CauseBudget
	CauseBusy              = install.CauseBusy
	CauseCannotBoot        = install.CauseCannotBoot
	CauseConfigured        = install.CauseConfigured
	CauseEtcd              = install.CauseEtcd
	CauseGuard             = install.CauseGuard
	CauseHeld              = install.CauseHeld
	CauseIdentity          = install.CauseIdentity
	CauseImageNotFinished  = install.CauseImageNotFinished
	CauseInUse             = install.CauseInUse
	CauseInstallDisk       = install.CauseInstallDisk
	CauseInstalledDiffers  = install.CauseInstalledDiffers
	CauseInstaller         = install.CauseInstaller
	CauseInternal          = install.CauseInternal
	CauseKernelNeverCameUp = install.CauseKernelNeverCameUp
	CauseMachineConfig     = install.CauseMachineConfig
	CauseMaintenanceAgain  = install.CauseMaintenanceAgain
	CauseMedium            = install.CauseMedium
	CauseNetworkAgain      = install.CauseNetworkAgain
	CauseNoAddress         = install.CauseNoAddress
	CauseNoBMC             = install.CauseNoBMC
	CauseNoDHCP            = install.CauseNoDHCP
	CauseNoScript          = install.CauseNoScript
	CauseNotInstalled      = install.CauseNotInstalled
	CauseNotReady          = install.CauseNotReady
	CauseNotSwitchedOn     = install.CauseNotSwitchedOn
	CauseOtherAddress      = install.CauseOtherAddress
	CauseOverrideKept      = install.CauseOverrideKept
	CauseOverrideNotKept   = install.CauseOverrideNotKept
	CausePower             = install.CausePower
	CausePowerDriver       = install.CausePowerDriver
	CauseSignedNeverCameUp = install.CauseSignedNeverCameUp
	CauseSignedUnasked     = install.CauseSignedUnasked
	CauseStaleEtcd         = install.CauseStaleEtcd
	CauseTalos             = install.CauseTalos
	CauseTooManyFailures   = install.CauseTooManyFailures
	CauseVolumes           = install.CauseVolumes
	CauseWrongMachine      = install.CauseWrongMachine
	CauseWrongPKI          = install.CauseWrongPKI
	Configured             = install.Configured
	DeliverByAPI           = install.DeliverByAPI
	DeliverByURL           = install.DeliverByURL
	Failed                 = install.Failed
	Held                   = install.Held
	Identified             = install.Identified
	Installed              = install.Installed
	Maintenance            = install.Maintenance
	Pending                = install.Pending
	PowerCycled            = install.PowerCycled
	Ready                  = install.Ready
	SiteLabel              = install.SiteLabel
	SlowBMC                = install.SlowBMC
	StepDone               = install.StepDone
	StepFail               = install.StepFail
	StepRun                = install.StepRun
	StepSkip               = install.StepSkip
	UntilConfigured        = install.UntilConfigured
	UntilInstalled         = install.UntilInstalled
	UntilMaintenance       = install.UntilMaintenance
	UntilReady             = install.UntilReady
)

// ErrBusy is [install.ErrBusy].
var ErrBusy = install.ErrBusy

// AsksPerson calls [install.AsksPerson].
func AsksPerson(r store.Node) bool { return install.AsksPerson(r) }

// CheckBootstrap calls [install.CheckBootstrap].
func CheckBootstrap(ctx context.Context, folder string, nodes []inventory.Node, noExec bool) inventory.Findings {
	return install.CheckBootstrap(ctx, folder, nodes, noExec)
}

// Departed calls [install.Departed].
func Departed(s *store.Store, r store.Run, nodes []inventory.Node) (departed []store.Node, over bool, err error) {
	return install.Departed(s, r, nodes)
}

// Diagram calls [install.Diagram].
func Diagram() string { return install.Diagram() }

// Ended calls [install.Ended].
func Ended(n store.Node, goal Goal) bool { return install.Ended(n, goal) }

// ImagesOf calls [install.ImagesOf].
func ImagesOf(n inventory.Node) []assets.Ref { return install.ImagesOf(n) }

// MovesTable calls [install.MovesTable].
func MovesTable() string { return install.MovesTable() }

// New calls [install.New].
func New(opts Options) (*Controller, error) { return install.New(opts) }

// NewFleet calls [install.NewFleet].
func NewFleet(nodes []inventory.Node) *Fleet { return install.NewFleet(nodes) }

// NewPowerWindow calls [install.NewPowerWindow].
func NewPowerWindow(limits Power) *PowerWindow { return install.NewPowerWindow(limits) }

// ParseDelivery calls [install.ParseDelivery].
func ParseDelivery(text string) (Delivery, error) { return install.ParseDelivery(text) }

// ParseGoal calls [install.ParseGoal].
func ParseGoal(text string) (Goal, error) { return install.ParseGoal(text) }
