package preflight

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the one rule about the user's data: a job destroys none that --wipe-volumes does not name (I16, I31).

const (
	ephemeral = "EPHEMERAL"
	// unreadDisk stands for the system disk of a machine whose volumes have never been seen.
	unreadDisk = "its system disk"
)

// Data is something of the user's that an action destroys.
type Data struct {
	// Name is the value of --wipe-volumes that accepts its loss.
	Name string
	// Text says what and where it is.
	Text string

	// listed means that Losses has it too, and detached that its operator would replicate it if a pod used it.
	listed, detached bool
	// unread means that Kubernetes might rule it out, if it could be asked.
	unread bool
}

// findData returns the user's data that an action destroys, whether or not the consent names it.
func findData(m *observation.Machine, action Action, consent Consent) []Data {
	r := request{m, action, consent}
	if consent.NoWipe && action&wipes != 0 {
		return nil
	}

	w := r.findWiped()

	return slices.Concat(w.findVolumes(), w.findDeclared(), w.findLastCopies(), w.findUnknown())
}

// DescribeData completes the Losses of a plan with the data that the machine's disks do not show, such as claims.
func DescribeData(m *observation.Machine, action Action, consent Consent) (texts []string) {
	for _, d := range findData(m, action, consent) {
		if !d.listed {
			texts = append(texts, d.Text)
		}
	}

	return texts
}

// NameData returns the value of --wipe-volumes with which an action passes.
func NameData(m *observation.Machine, action Action, consent Consent) []string {
	names := slices.Clone(consent.Volumes)
	for _, d := range findData(m, action, consent) {
		names = append(names, d.Name)
	}

	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// WarnOfUnreadClaims returns "" unless a job goes on although Kubernetes could not say which claims are on a member.
func WarnOfUnreadClaims(m *observation.Machine) string {
	return when(m.Claims != nil && m.Claims.Err != nil && hadPods(m), "its claims were not checked, because Kubernetes cannot be asked")
}

// hadPods reports whether a machine is a member that may have run workloads.
func hadPods(m *observation.Machine) bool {
	if m.Running.WrongPKI && m.Known.Seen.IsZero() { // it has come with the installation of another cluster
		return false
	}

	hasBeenReady := m.Known.Installed() != "" && m.Known.Installing == nil && m.Known.Removed.IsZero()

	return hasBeenReady || m.Listed == observation.Yes || m.Running.Kubernetes.Ready
}

// hasWrongKubeconfig tells a mistake in the command from an outage of Kubernetes.
func hasWrongKubeconfig(r request) bool {
	if r.Claims == nil {
		return false
	}

	return errors.Is(r.Claims.Err, observation.ErrForeignKubeconfig) || r.Claims.FileFails && !r.consent.WithoutKubernetes
}

func unnamedData(r request) (text, hint string) {
	if hasWrongKubeconfig(r) {
		return fmt.Sprintf("its claims cannot be read with the file of --kubeconfig: %v", r.Claims.Err), "omit that flag, or let the file lead to a running API server of this cluster"
	}

	unnamed := slices.DeleteFunc(findData(r.Machine, r.action, r.consent), func(d Data) bool { return r.accepts(d.Name) })
	if len(unnamed) == 0 {
		return "", ""
	}

	texts := make([]string, 0, len(unnamed))
	for _, d := range unnamed {
		texts = append(texts, d.Text)
	}

	return "this data would be lost: " + strings.Join(texts, "; "), r.adviseOnData(unnamed)
}

func (r request) adviseOnData(unnamed []Data) string {
	names := NameData(r.Machine, r.action, r.consent)
	accept := fmt.Sprintf("--wipe-volumes '%s'", strings.Join(names, ","))
	if r.consent.Command != nil {
		accept = "`" + r.consent.Command(names) + "`"
	}
	accept = "move or back up that data, then accept the loss with " + accept
	if slices.ContainsFunc(unnamed, func(d Data) bool { return d.unread }) {
		accept = "retry when the Kubernetes API responds, which knows the claims; or " + accept
	}

	switch {
	case r.action == Configure && r.Mirror.DevPath == "":
		choose := advice.ClusterInit.Of(r.Node.Cluster).With("--install-disk", "auto")

		return "if that is not the disk for Talos, correct its installDisk, as " + choose.Inline() + " does; otherwise " + accept
	case r.action == Reinstall && r.System == observation.Silent && r.consent.NoWipeCommand != "":
		return "if its system disk has been replaced, run `" + r.consent.NoWipeCommand + "`; otherwise " + accept
	case slices.ContainsFunc(unnamed, func(d Data) bool { return d.detached }):
		return "a detached volume is only rebuilt while a pod uses it, so attach it for the time of this job; or " + accept
	}

	return accept
}

// wiped is what an action destroys on a machine, as far as anything tells.
type wiped struct {
	request
	// all are the machine's volumes, and lost those that the action destroys.
	all, lost []talos.Volume
	// disks are wiped whole.
	disks []string
	// used are the data disks among them that have contents.
	used []string
}

func (r request) findWiped() wiped {
	m, action := r.recall(), r.action
	if action == Wipe {
		action = Reinstall
	}

	w := wiped{request: r, all: m.Volumes}
	for _, loss := range Losses(m, action) {
		w.lost = append(w.lost, loss.Volumes...)
		if !loss.Whole {
			continue
		}

		w.disks = append(w.disks, loss.Disk)
		if slices.ContainsFunc(loss.Volumes, isForeign) && !boots(loss.Volumes) {
			w.used = append(w.used, loss.Disk)
		}
	}

	for _, planned := range r.consent.Data.Disks {
		if u, found := locate(m, planned); found && action&wipesData != 0 {
			w.addDataDisk(u)
		}
	}

	return w
}

// addDataDisk leaves out the foreign volumes, because a command that names a disk means those.
func (w *wiped) addDataDisk(u talos.DiskUsage) {
	disk := u.Disk.DevPath
	w.disks = append(w.disks, disk)
	w.lost = append(w.lost, slices.DeleteFunc(on(w.all, disk), isForeign)...)

	if len(u.Signatures)+len(u.Holders) > 0 {
		w.used = append(w.used, disk)
	}
}

func isForeign(v talos.Volume) bool { return v.Kind == talos.ForeignVolume }

func isEphemeral(v talos.Volume) bool { return v.Kind == talos.SystemVolume && v.Name == ephemeral }

// boots reports whether the volumes of a disk are those of another operating system.
func boots(volumes []talos.Volume) bool {
	return slices.ContainsFunc(volumes, func(v talos.Volume) bool { return v.Boots })
}

// recall returns the machine with what its Talos cannot tell now. The volumes come from its record, and the directories of
// EPHEMERAL from that and from its pods.
func (r request) recall() *observation.Machine {
	if r.System == observation.Configured {
		return r.Machine
	}

	m := *r.Machine
	remembered := m.RecallVolumes()
	if m.Volumes == nil && r.action&wipes != 0 {
		m.SystemDisk, m.Volumes = m.Known.Layout.SystemDisk, slices.DeleteFunc(slices.Clone(remembered), talos.Volume.IsDirectory)
		if m.SystemDisk == "" {
			m.SystemDisk, m.Volumes = unreadDisk, []talos.Volume{{Name: ephemeral, Kind: talos.SystemVolume, Disk: unreadDisk, Device: unreadDisk}}
		}
	}

	i := slices.IndexFunc(m.Volumes, isEphemeral)
	if i < 0 || r.consent.Installation != "" { // its Talos has listed the directories for this job
		return &m
	}

	parent := m.Volumes[i]
	m.Volumes = slices.Clone(m.Volumes)
	for _, name := range r.listDirectories(remembered, m.Volumes) {
		m.Volumes = append(m.Volumes, talos.Volume{Name: name, Kind: talos.UserVolume, Disk: parent.Disk, Device: parent.Device})
	}

	return &m
}

func (r request) listDirectories(remembered, volumes []talos.Volume) (names []string) {
	for _, v := range remembered {
		if v.IsDirectory() {
			names = append(names, v.Name)
		}
	}

	if r.Claims != nil {
		for _, name := range r.Declared {
			volumes = append(slices.Clip(volumes), talos.Volume{Name: name, Kind: talos.UserVolume})
		}
		for _, path := range r.Claims.HostPaths {
			_, isInVolume := findMounted(volumes, path)
			if name := talos.FindHostDirectory(path); name != "" && !isInVolume {
				names = append(names, name)
			}
		}
	}

	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// findVolumes returns the volumes that are not of Talos itself.
func (w wiped) findVolumes() (found []Data) {
	if w.action == Wipe { // the permit for its power cycle has judged them
		return nil
	}

	for _, v := range w.lost {
		if v.Kind == talos.SystemVolume || isForeign(v) && w.replaces(v.Disk) {
			continue
		}

		data := Data{Name: nameOf(v), Text: nameOf(v) + " on " + v.Disk, listed: slices.Contains(w.Volumes, v)}
		if !slices.Contains(found, data) {
			found = append(found, data)
		}
	}

	return found
}

// replaces reports whether the first installation of a machine may overwrite a disk. It was asked to replace another operating
// system, and what a confirmed plan has shown. What a former member has is its cluster's data.
func (w wiped) replaces(disk string) bool {
	isFirst := w.action == Configure && !w.Known.HasBeenInstalled()

	return isFirst && (w.consent.Shown || boots(on(w.all, disk)))
}

// findDeclared returns the volumes of the machine config, which may be on any disk.
func (w wiped) findDeclared() (found []Data) {
	if w.Volumes != nil || w.action != Reinstall {
		return nil
	}

	for _, name := range w.Declared {
		if !slices.ContainsFunc(w.all, func(v talos.Volume) bool { return v.Name == name }) {
			found = append(found, Data{Name: name, Text: name + " (declared by its machine config, on disks that cannot be read)"})
		}
	}

	return found
}

// findUnknown returns the places of a member at which nothing can rule out data (I14).
func (w wiped) findUnknown() (found []Data) {
	if w.Claims == nil {
		return nil
	}

	isUnread := w.Claims.Err != nil && hadPods(w.Machine) && !w.consent.WithoutKubernetes
	if isUnread && w.action != Configure {
		for _, disk := range w.used {
			text := fmt.Sprintf("any claim on %s, because Kubernetes cannot be asked (%v)", disk, w.Claims.Err)
			found = append(found, Data{Name: disk, Text: text, unread: true})
		}
	}

	isUnlisted := w.System != observation.Configured && w.consent.Installation == "" && slices.ContainsFunc(w.lost, isEphemeral)
	// The removal of a dead member deletes its Node, and adds nothing about its disks to the state.
	isOnlyRemoved := !w.Known.Removed.IsZero() && w.Known.Installed() != "" && w.Known.Seen.IsZero() && w.Known.Layout.Seen.IsZero()
	isStranger := w.Claims.Registered && !w.Known.HasBeenInstalled() || isOnlyRemoved

	const anyData = "any data in EPHEMERAL, because the node cannot list it, and "
	switch {
	case !isUnlisted, w.action == Wipe:
	case w.Stale() != nil: // the restore that it has missed was confirmed to wipe EPHEMERAL
	case isUnread:
		found = append(found, Data{Name: ephemeral, Text: fmt.Sprintf(anyData+"Kubernetes cannot be asked (%v)", w.Claims.Err), unread: true})
	case isStranger:
		found = append(found, Data{Name: ephemeral, Text: anyData + "the state has no record of its volumes"})
	}

	return found
}
