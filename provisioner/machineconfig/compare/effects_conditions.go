package compare

import (
	"cmp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// condition is a kind of change.
type condition struct {
	text  string // for the reference
	holds func(comparison, difference) bool
}

const anotherValue = "the value changes"

var (
	anyChange    = &condition{"any change", func(comparison, difference) bool { return true }}
	noDevice     = &condition{"all below `kernel`, `fs` or `devices.system`", func(_ comparison, d difference) bool { return !d.reachesDevice() }}
	notOnlyAdded = &condition{"an item changes or is removed", func(_ comparison, d difference) bool { return !d.onlyAdds() }}
	otherRole    = &condition{anotherValue, func(c comparison, _ difference) bool { return c.before.ControlPlane() != c.after.ControlPlane() }}

	addedWithoutParameters = &condition{"added without parameters", func(_ comparison, d difference) bool {
		return len(d.Path) == 0 && d.before == nil && machineconfig.Find(d.after, "parameters") == nil
	}}
	otherPodResolver = &condition{"the `resolv.conf` of pods changes", otherValue(podResolver).holds}
	hostDNSClosed    = &condition{"it is disabled", func(c comparison, _ difference) bool { return forwardsDNS(c.before.Tree) && !forwardsDNS(c.after.Tree) }}
	kubePrismClosed  = &condition{"it is disabled, or its port changes", func(c comparison, _ difference) bool {
		return kubePrismPort(c.before) != "" && kubePrismPort(c.before) != kubePrismPort(c.after)
	}}

	beforeDocuments = &condition{"the node runs Talos 1.13 or older", func(c comparison, _ difference) bool {
		v, known := machineconfig.ParseVersion(c.before.Of().Facts.ObservedVersion)
		*c.needsVersion = *c.needsVersion || !known
		return !known || v.Less(machineconfig.Version{1, 14, 0})
	}}
	onWorker = &condition{"on a worker", func(c comparison, _ difference) bool { return !c.after.ControlPlane() }}

	documentRemoved = &condition{"the document is removed", func(_ comparison, d difference) bool { return len(d.Path) == 0 && d.after == nil }}
	documentExists  = &condition{"it changes or is removed", func(_ comparison, d difference) bool { return len(d.Path) > 0 || d.after == nil }}
	volumeExists    = &condition{"the volume exists", comparison.hasVolume}
	onWholeDisk     = &condition{"`volumeType` is `disk`", func(c comparison, d difference) bool {
		return d.volumeExists() && machineconfig.Scalar(c.before.Root(d.id()), "volumeType") == "disk"
	}}
	systemEncryptionSwitched = &condition{"enabled or disabled for STATE or EPHEMERAL", func(c comparison, d difference) bool {
		return slices.ContainsFunc(systemVolumes, func(volume string) bool {
			return d.name == volume && c.switchesEncryption(volume)
		})
	}}
	dataEncryptionSwitched = &condition{"enabled or disabled for another existing volume", func(c comparison, d difference) bool {
		system := d.Kind == "VolumeConfig" && slices.Contains(systemVolumes, d.name)
		return !system && d.volumeExists() && encrypts(c.before.Tree, d.id()) != encrypts(c.after.Tree, d.id())
	}}

	tokensRejected = &condition{"the old issuer or audience is no longer accepted", func(c comparison, _ difference) bool { return c.rejectsTokens() }}
	nodeRenamed    = &condition{"the Node name may change", func(c comparison, _ difference) bool { return c.renames() }}
)

// onControlPlane limits a condition to control planes.
func onControlPlane(inner *condition) *condition {
	return &condition{inner.text + " on a control plane", func(c comparison, d difference) bool { return c.after.ControlPlane() && inner.holds(c, d) }}
}

// otherValue holds if something that follows from several keys has another value.
func otherValue(of func(machineconfig.Side) string) *condition {
	return &condition{anotherValue, func(c comparison, _ difference) bool { return of(c.before) != of(c.after) }}
}

// otherMarks holds if the kubelet would register with other labels or taints.
func otherMarks(of func(machineconfig.Tree) []Mark) *condition {
	return &condition{anotherValue, func(c comparison, _ difference) bool { return !slices.Equal(of(c.before.Tree), of(c.after.Tree)) }}
}

// otherInVolume holds if a key of an existing volume has another value.
func otherInVolume(standard string, path ...string) *condition {
	return &condition{anotherValue, func(c comparison, d difference) bool {
		of := func(s machineconfig.Side) string {
			return cmp.Or(machineconfig.Scalar(s.Root(d.id()), path...), standard)
		}
		return c.hasVolume(d) && of(c.before) != of(c.after)
	}}
}

// appended holds for the second subnet of a dual stack. The first one stays the primary.
func appended(of func(machineconfig.Side) []string) *condition {
	return &condition{"a subnet is appended", func(c comparison, _ difference) bool {
		before, after := of(c.before), of(c.after)
		return len(after) > len(before) && slices.Equal(before, after[:len(before)])
	}}
}

func replaced(of func(machineconfig.Side) []string) *condition {
	return &condition{"a subnet is replaced or removed", func(c comparison, _ difference) bool {
		before, after := of(c.before), of(c.after)
		return len(after) < len(before) || !slices.Equal(before, after[:len(before)])
	}}
}

func (d difference) id() machineconfig.DocumentID {
	return machineconfig.DocumentID{Kind: d.Kind, Name: d.name}
}

// onlyAdds reports whether a list keeps all of its items.
func (d difference) onlyAdds() bool {
	return !slices.ContainsFunc(machineconfig.Items(d.before), func(old *yaml.Node) bool { return !hasItem(d.after, old) })
}

func hasItem(list, item *yaml.Node) bool {
	return slices.ContainsFunc(machineconfig.Items(list), func(other *yaml.Node) bool { return machineconfig.Canonical(other) == machineconfig.Canonical(item) })
}

// reachesDevice reports whether a difference in sysfs may write to a device or its driver.
func (d difference) reachesDevice() bool {
	names := machineconfig.KeysOf(machineconfig.Find(d.before, "params"), machineconfig.Find(d.after, "params"))
	if len(d.Path) > 0 {
		names = []string{d.Last()}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		name = strings.TrimPrefix(strings.ReplaceAll(name, "/", "."), ".")
		return !slices.ContainsFunc([]string{"kernel.", "fs.", "devices.system."}, func(safe string) bool { return strings.HasPrefix(name, safe) })
	})
}

// volumeExists reports whether the node has the volume of a document, and keeps it. Talos makes its own volumes
// without a document, except the image cache.
func (d difference) volumeExists() bool {
	return len(d.Path) > 0 || d.Kind == "VolumeConfig" && d.name != "IMAGECACHE"
}

// volumeLabels are how the labels of partitions begin, by the kind of their volume (pkg/machinery/constants).
var volumeLabels = map[string]string{
	"UserVolumeConfig": constants.UserVolumePrefix, "RawVolumeConfig": constants.RawVolumePrefix, "SwapVolumeConfig": constants.SwapVolumePrefix,
}

// hasVolume is false for a volume of the running config that the node is known to lack, as after the swap of its disk.
func (c comparison) hasVolume(d difference) bool {
	hw, volume := c.before.Of().Facts.Hardware, c.before.Root(d.id())
	prefix, isProvisioned := volumeLabels[d.Kind]
	switch {
	case !d.volumeExists():
		return false
	case !isProvisioned, len(hw.Volumes) == 0:
		return true
	case machineconfig.Scalar(volume, "volumeType") == "disk":
		return hw.MayMatchDisk(machineconfig.Scalar(volume, "provisioning", "diskSelector", "match"))
	}
	return hw.HasPartition(prefix + d.name)
}

// systemVolumes are those without which Talos does not boot.
var systemVolumes = []string{"STATE", "EPHEMERAL"}

func (c comparison) switchesEncryption(volume string) bool {
	id := machineconfig.DocumentID{Kind: "VolumeConfig", Name: volume}
	return encrypts(c.before.Tree, id) != encrypts(c.after.Tree, id)
}

func encrypts(t machineconfig.Tree, volume machineconfig.DocumentID) bool {
	return machineconfig.Canonical(machineconfig.Find(t.Root(volume), "encryption")) != ""
}

func replacesMountedFile(c comparison, d difference) bool {
	return slices.ContainsFunc(machineconfig.Items(c.before.First("machine.files")), func(file *yaml.Node) bool {
		return machineconfig.Scalar(file, "path") == "/etc/"+d.name
	})
}
