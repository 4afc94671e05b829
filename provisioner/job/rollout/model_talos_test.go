package rollout_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Inspect and the rest of Talos.
func (w *world) Inspect(ctx context.Context, host string) talos.Running {
	r := talos.Running{Host: host}
	err := w.do(ctx, "Inspect", host, func() error {
		b := w.at(host)
		if b == nil || !b.up() {
			return errAway
		}
		if b.maintenance {
			r.State, r.WrongPKI = talos.Maintenance, true
			return talos.ErrInMaintenance
		}
		r.State, r.Reached, r.Version, r.Schematic, r.Role = talos.Configured, true, b.version, b.schematic, b.role
		r.Stage, r.Ready, r.BootID = "running", !b.unready, fmt.Sprintf("%s-boot-%d", b.uuid, b.boot)
		r.Facts, r.SystemDisk = identity.Facts{UUID: b.uuid}, "/dev/sda"
		r.Kubernetes.Name, r.Kubernetes.Unregistered = b.k.Name, b.unregistered
		r.EtcdQuota = b.quota()
		if service := b.crashing(); service != "" {
			r.Stage, r.Ready, r.Crashes = "booting", false, []talos.Crash{{Service: service, Message: "exit code 1"}}
		}
		return nil
	})
	r.Err = err
	return r
}

func (w *world) Details(ctx context.Context, host string) (d talos.Details, err error) {
	err = w.node(ctx, "Details", host, func(b *box) error {
		d = talos.Details{SecureBoot: b.secureBoot, SecureBootKnown: true, ExtraKernelArgs: b.args}
		if !b.grub && b.args == nil { // only GRUB uses the arguments
			d.BootedEntry, d.DefaultEntry = b.bootEntries()
		}
		return nil
	})
	return d, err
}

// bootEntries returns the UKI that has booted, and the default one. A boot from the network reports the entry of the disk
// (Talos: controllers/runtime/booted_entry.go), and an installer changes the default when it ends (sdboot/sdboot.go).
func (b *box) bootEntries() (booted, next string) {
	installed := cmp.Or(b.disk, b.version)
	booted = "Talos-" + installed + ".efi"
	switch {
	case b.staged == "" || time.Now().Before(b.busyUntil):
		return booted, booted
	case b.staged == installed:
		return booted, "Talos-" + b.staged + "~1.efi"
	}
	return booted, "Talos-" + b.staged + ".efi"
}

// checkOrder calls the check of a request as talos.Admin does. A node that is busy refuses the order before that.
func (w *world) checkOrder(ctx context.Context, host string, request talos.UpgradeRequest) error {
	var locked bool
	w.with(func() {
		b := w.at(host)
		locked = b != nil && (b.fault == busy || time.Now().Before(b.busyUntil))
	})
	if locked {
		return nil
	}
	seen := w.Inspect(ctx, host)
	details, err := w.Details(ctx, host)
	if err = cmp.Or(seen.Err, err); err != nil {
		return err
	}
	return request.Check(seen, details)
}

func (w *world) EtcdMembers(ctx context.Context, host string) (members []talos.Member, err error) {
	err = w.node(ctx, "EtcdMembers", host, func(b *box) error {
		if w.elect() == "" || !b.votes() {
			return errAway
		}
		for _, c := range w.controlPlanes() {
			members = append(members, talos.Member{ID: memberID(c.Name), Hostname: c.Name, Learner: w.learns == c.Name})
		}
		members = append(members, w.extra...)
		return nil
	})
	return members, err
}

func (w *world) EtcdStatus(ctx context.Context, host string) (s talos.MemberStatus, err error) {
	err = w.node(ctx, "EtcdStatus", host, func(b *box) error {
		if !b.votes() {
			return errAway
		}
		s = talos.MemberStatus{MemberID: memberID(b.Name), RaftIndex: 5000 - w.lag[b.Name], DBSize: b.dbSize, DBInUse: b.dbInUse}
		if leader := w.elect(); leader != "" {
			s.Leader = memberID(leader)
		}
		return nil
	})
	return s, err
}

func (w *world) EtcdAlarms(ctx context.Context, host string) (alarms []talos.Alarm, err error) {
	err = w.node(ctx, "EtcdAlarms", host, func(*box) error {
		alarms = w.alarms
		return nil
	})
	return alarms, err
}

// EtcdDefragment stalls the member for longer than the call takes.
func (w *world) EtcdDefragment(ctx context.Context, host string) error {
	return w.node(ctx, "EtcdDefragment", host, func(b *box) error {
		for _, o := range w.controlPlanes() {
			if o != b && !o.votes() && !o.away {
				w.blame("%s is defragmented while %s is no healthy voter", b.Name, o.Name)
			}
		}
		b.defrags++
		b.dbSize, b.stalledUntil = b.dbInUse, time.Now().Add(20*time.Second)
		return nil
	})
}

func (w *world) EtcdDisarm(ctx context.Context, host string) error {
	return w.node(ctx, "EtcdDisarm", host, func(*box) error {
		for _, b := range w.controlPlanes() {
			if b.dbSize >= b.quota() {
				w.blame("NOSPACE is disarmed while %s has no room", b.Name)
			}
		}
		w.alarms = nil
		return nil
	})
}

func (w *world) ForfeitLeadership(ctx context.Context, host string) error {
	return w.node(ctx, "ForfeitLeadership", host, func(b *box) error {
		if w.elect() != b.Name {
			return nil
		}
		for _, o := range w.controlPlanes() {
			if o != b && o.votes() {
				w.leader = o.Name
			}
		}
		return nil
	})
}

// Health compares the nodes that it is given with those of Kubernetes, as Talos does
// (siderolabs/talos, pkg/cluster, NodesMatch), and has seen all else then.
func (w *world) Health(ctx context.Context, host string, request talos.HealthRequest, _ func(string)) error {
	return w.node(ctx, "Health", host, func(*box) error {
		given, has := len(request.ControlPlanes)+len(request.Workers), len(w.strangers)
		for _, b := range w.boxes {
			if !b.unregistered {
				has++
			}
		}
		if given > 0 && given != has && !request.OtherNodes { // without any, it finds them itself
			return fmt.Errorf("%w: expected nodes %d but got nodes %d", talos.ErrUnhealthy, given, has)
		}
		return nil
	})
}

func (w *world) Pull(ctx context.Context, host, image string, _ func(string)) error {
	return w.node(ctx, "Pull", host, func(b *box) error {
		w.pulls = append(w.pulls, b.Name+" "+image)
		if w.badTags[image] {
			return errors.New("not found")
		}
		return nil
	})
}

func (w *world) Upgrade(ctx context.Context, host string, request talos.UpgradeRequest) error {
	image, api, line := request.Image, request.API, request.Line
	if err := w.checkOrder(ctx, host, request); err != nil {
		return err
	}
	w.with(func() { w.at(host).unanswered = true })
	return w.node(ctx, "Upgrade", host, func(b *box) error {
		b.unanswered = false
		lifecycle := b.fault != refusesLifecycle
		if v, parseErr := release.ParseVersion(b.version); parseErr != nil || v.Compare(release.Version{Major: 1, Minor: 13}) < 0 {
			lifecycle = false
		}
		if api == talos.Lifecycle && !lifecycle {
			return talos.ErrNotSupported
		}
		if b.fault == busy {
			b.fault, b.busyUntil = noFault, time.Now().Add(2*time.Minute)
		}
		if time.Now().Before(b.busyUntil) {
			return talos.ErrUpgradeInProgress
		}
		b.installs++
		line("installing " + image)
		parsed, err := rollout.ParseImage(image)
		if err != nil {
			return err
		}
		was, wasS := b.version, b.schematic
		switch b.fault {
		case exitsWithCode:
			line("failed to probe bootloader on upgrade")
			b.fault = noFault
			return fmt.Errorf("%w with exit code 1", talos.ErrInstallerFailed)
		case exitsSilently:
			b.fault = noFault
			return fmt.Errorf("%w: it reported no exit code", talos.ErrInstallerFailed)
		case rollsBack:
			b.flips = func(b *box) { b.version, b.schematic = was, wasS }
		case rollsBackUnready:
			b.flips = func(b *box) {
				b.version = was
				b.schematic = wasS
				b.unready = true
			}
		case bootsOther:
			b.flips = func(b *box) { b.version = "v1.10.1" }
		case otherSchematic:
			b.flips = func(b *box) { b.schematic = schematicB }
		case hangs, diesForGood:
			b.flips = func(b *box) { b.away = true }
		case losesConfig:
			b.flips = func(b *box) { b.maintenance = true }
		case staysUnready:
			b.flips = func(b *box) { b.unready = true }
		case swapped:
			b.flips = func(b *box) { b.uuid = "uuid-of-another" }
		default: // the others are not of its next boot
		}
		if b.staged != "" { // Upgrade in Talos' bootloader/sdboot/sdboot.go and bootloader/grub/upgrade.go
			w.blame("a second installer deletes the version that %s runs", b.Name)
		}
		b.staged, b.stagedS = parsed.Tag, parsed.Schematic
		if api == talos.Legacy {
			w.takenDown(b)
			b.orders++
			if b.fault != neverReboots {
				w.goDown(b, 4*time.Minute)
			}
		}
		lost := b.fault == losesAnswers || b.fault == losesInstaller
		if b.fault == losesInstaller && api == talos.Lifecycle { // Talos' internal/app/lifecycle/container.go
			b.busyUntil = time.Now().Add(2 * time.Minute)
		}
		if b.fault != diesForGood && (api == talos.Legacy || b.fault != neverReboots && b.fault != refusesReboot) {
			b.fault = noFault
		}
		if lost {
			return fmt.Errorf("%w: %w", talos.ErrOutcomeUnknown, errAway)
		}
		return nil
	})
}

func (w *world) Reboot(ctx context.Context, host string, _ talos.RebootMode) error {
	return w.node(ctx, "Reboot", host, func(b *box) error {
		if b.fault == refusesReboot {
			return errors.New("locked")
		}
		if time.Now().Before(b.busyUntil) {
			w.blame("%s is rebooted while its installer runs", b.Name)
		}
		w.takenDown(b)
		b.orders++
		if b.fault == neverReboots {
			b.fault = noFault
			return nil
		}
		// GRUB does not show whether an order that got no answer has installed anything.
		unproven := b.grub && b.unanswered
		if b.unanswered = false; b.staged == "" && b.stored == b.config && w.run.Software != rollout.SoftwareReboot && !unproven {
			w.blame("%s is rebooted with nothing installed", b.Name)
		}
		w.goDown(b, cmp.Or(b.takes, 3*time.Minute))
		return nil
	})
}
