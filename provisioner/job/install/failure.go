package install

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
)

// Failure says why a node was given up.
type Failure struct {
	Cause api.Cause
	Err   error
	// Hint is what a person can do next. If it is empty, the usual hint of the cause is used.
	Hint string
	// Hold means that the node was left alone because touching it would not be safe (I1, I2).
	Hold bool

	// repeatsDataWipe means that the command in Hint already wipes the data disks that are left.
	repeatsDataWipe bool
	// inFirmware means that the machine had not got to its boot order.
	inFirmware bool
}

// Error implements error.
func (f *Failure) Error() string { return fmt.Sprintf("%s: %v", f.Cause, f.Err) }

// Unwrap returns the error behind the failure.
func (f *Failure) Unwrap() error { return f.Err }

// Advice returns what a person can do next. A BMC's error knows more about that than its cause does.
func (f *Failure) Advice() string { return cmp.Or(f.Hint, f.bmcHint(), api.CauseHints[f.Cause]) }

// nodeHints replace the usual hints where the node is known.
var nodeHints = map[api.Cause]advice.Hint{
	api.CauseInstallDisk:  advice.Format("%s; %s shows the disks", advice.Text(api.CauseHints[api.CauseInstallDisk]), advice.Describe.OnNode()),
	api.CauseHeld:         advice.Format("release it with %s", advice.Release.OnNode()),
	api.CauseNotReady:     advice.Format("check %s and the node's kubelet log; retry to keep waiting, which does not reinstall the node", advice.Health.OnCluster()),
	api.CauseBusy:         advice.Format("wait for it to finish, or stop it with %s", advice.Stop.OnCluster()),
	api.CauseIdentity:     advice.Format("fix the serials in the inventory or the cabling, then run %s again", advice.Plan.OnCluster()),
	api.CauseOverrideKept: advice.Format("clear it with %s; if it comes back, check the boot options in the BMC web UI and the BMC firmware version", advice.BootClear.OnNode()),
}

// adviceFor is Advice with the commands for a node.
func (f *Failure) adviceFor(cluster, node string) string {
	return cmp.Or(f.Hint, f.bmcHint(), nodeHints[f.Cause].For(advice.Subject{Cluster: cluster, Node: node}), api.CauseHints[f.Cause])
}

// reason returns the error without a remedy, because Advice has that.
func (f *Failure) reason() string {
	if hint := f.bmcHint(); hint != "" {
		return strings.Replace(f.Err.Error(), "; "+hint, "", 1)
	}
	return f.Err.Error()
}

func (f *Failure) bmcHint() string {
	if told, is := errors.AsType[*bmc.Error](f.Err); is {
		return told.Hint
	}
	return ""
}

// failed returns a failure that puts the node into Failed.
func failed(cause api.Cause, format string, args ...any) *Failure {
	return &Failure{Cause: cause, Err: fmt.Errorf(format, args...)}
}

// held returns a failure that puts the node into Held.
func held(cause api.Cause, format string, args ...any) *Failure {
	return &Failure{Cause: cause, Err: fmt.Errorf(format, args...), Hold: true}
}

// bmcCauses maps errors of the BMC to causes. The first match counts.
var bmcCauses = []struct {
	err   error
	cause api.Cause
}{
	{bmc.ErrNoAccount, api.CauseBMCNoPassword},
	{bmc.ErrPasswordChange, api.CauseBMCNewPassword},
	{bmc.ErrUnauthorized, api.CauseBMCAuth},
	{bmc.ErrForbidden, api.CauseBMCRights},
	{bmc.ErrLicence, api.CauseBMCLicence},
	{bmc.ErrKeyChanged, api.CauseBMCKey},
	{bmc.ErrUnreachable, api.CauseBMCUnreachable},
	{bmc.ErrOverrideNotKept, api.CauseOverrideNotKept},
	{bmc.ErrPowerTimeout, api.CausePower},
}

// classify returns the Failure for any error of a handler.
func classify(err error) *Failure {
	var f *Failure
	if errors.As(err, &f) {
		return f
	}
	if refusal, refused := errors.AsType[preflight.Refusal](err); refused {
		return failureOf(refusal)
	}
	for _, c := range bmcCauses {
		if errors.Is(err, c.err) {
			return &Failure{Cause: c.cause, Err: err}
		}
	}
	return &Failure{Cause: api.CauseBMC, Err: err}
}
