package machineconfig

import (
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// extraArgs is a place with the flags of a component.
type extraArgs struct {
	Place
	component talos.Component
	// disabledBy is a key of the same document that switches the component off. Talos still checks its image then.
	disabledBy string
	flags      versions.Flags
}

var placesOfExtraArgs = []extraArgs{
	{Place: At(MainKind, "machine.kubelet.extraArgs"), component: talos.Kubelet},
	{Place: At("KubeletConfig", "extraArgs"), component: talos.Kubelet},
	{Place: At(MainKind, "cluster.apiServer.extraArgs"), component: talos.APIServer},
	{Place: At("KubeAPIServerConfig", "extraArgs"), component: talos.APIServer},
	{Place: At(MainKind, "cluster.controllerManager.extraArgs"), component: talos.ControllerManager, disabledBy: "machine.controlPlane.controllerManager.disabled"},
	{Place: At("KubeControllerManagerConfig", "extraArgs"), component: talos.ControllerManager},
	{Place: At(MainKind, "cluster.scheduler.extraArgs"), component: talos.Scheduler, disabledBy: "machine.controlPlane.scheduler.disabled"},
	{Place: At("KubeSchedulerConfig", "extraArgs"), component: talos.Scheduler},
	{Place: At(MainKind, "cluster.etcd.extraArgs"), component: versions.Etcd},
	{Place: At("EtcdMemberConfig", "extraArgs"), component: versions.Etcd},
}

// extraArgsIn returns the flags that a document has.
func extraArgsIn(kind string, d *yaml.Node) []extraArgs {
	var found []extraArgs
	for _, args := range placesOfExtraArgs {
		if args.disabledBy != "" && IsTrue(Scalar(d, strings.Split(args.disabledBy, ".")...)) {
			continue
		}
		for _, mapping := range args.in(kind, d) {
			args.flags = versions.Flags{}
			for _, name := range KeysOf(mapping) {
				args.flags[name] = strings.Join(Texts(Find(mapping, name)), ",")
			}
			found = append(found, args)
		}
	}
	return found
}

// checkFlags refuses the flags with which a component would not start. Talos only notices them then, and for etcd that is
// after a reboot, so no try protects the node.
func (k *checker) checkFlags() {
	images := k.Of().Facts.images
	node := versions.Node{Talos: k.node.TalosVersion, Images: versions.Images{versions.Etcd: images[versions.Etcd].name}}
	for _, args := range k.Of().Facts.late.extraArgs {
		if !k.starts(images[args.component]) {
			continue
		}
		rule := inventory.RuleConfigTalos
		if args.component == versions.Etcd {
			rule = inventory.RuleConfigEtcd
		}
		for _, fault := range versions.CheckFlags(node, args.component, args.flags) {
			k.fail(rule, fault.Remedy, "has %s in %s, which %s: %s would not start", fault.Flag, args.Place, fault.Reason, args.component)
			k.moveLastFindingToKey(Place{args.Kind, append(slices.Clip(args.Path), fault.Flag)})
		}
	}
}

// moveLastFindingToKey moves a finding to the patch that sets a key, or else to the key in the file of machineConfig.
func (k *checker) moveLastFindingToKey(key Place) {
	r, last := k.Of().Recipe, &k.findings[len(k.findings)-1]
	if r == nil {
		return
	}
	o, found := originOf(r.Parts, key.isKeyOf)
	if found && o.field == "machineConfig" && !secret.IsCommand(k.node.MachineConfig) {
		relative, _ := filepath.Rel(r.folder, o.File) // without one, the finding stays in the inventory
		o.relative = filepath.ToSlash(relative)
	}
	*last = o.locate(*last)
}
