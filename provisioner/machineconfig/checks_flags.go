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
	place
	component talos.Component
	// disabledBy is a key of the same document that switches the component off. Talos still checks its image then.
	disabledBy string
	flags      versions.Flags
}

var placesOfExtraArgs = []extraArgs{
	{place: at(mainKind, "machine.kubelet.extraArgs"), component: talos.Kubelet},
	{place: at("KubeletConfig", "extraArgs"), component: talos.Kubelet},
	{place: at(mainKind, "cluster.apiServer.extraArgs"), component: talos.APIServer},
	{place: at("KubeAPIServerConfig", "extraArgs"), component: talos.APIServer},
	{place: at(mainKind, "cluster.controllerManager.extraArgs"), component: talos.ControllerManager, disabledBy: "machine.controlPlane.controllerManager.disabled"},
	{place: at("KubeControllerManagerConfig", "extraArgs"), component: talos.ControllerManager},
	{place: at(mainKind, "cluster.scheduler.extraArgs"), component: talos.Scheduler, disabledBy: "machine.controlPlane.scheduler.disabled"},
	{place: at("KubeSchedulerConfig", "extraArgs"), component: talos.Scheduler},
	{place: at(mainKind, "cluster.etcd.extraArgs"), component: versions.Etcd},
	{place: at("EtcdMemberConfig", "extraArgs"), component: versions.Etcd},
}

// extraArgsIn returns the flags that a document has.
func extraArgsIn(kind string, d *yaml.Node) []extraArgs {
	var found []extraArgs
	for _, args := range placesOfExtraArgs {
		if args.disabledBy != "" && isTrue(scalar(d, strings.Split(args.disabledBy, ".")...)) {
			continue
		}
		for _, mapping := range args.in(kind, d) {
			args.flags = versions.Flags{}
			for _, name := range keysOf(mapping) {
				args.flags[name] = strings.Join(texts(find(mapping, name)), ",")
			}
			found = append(found, args)
		}
	}
	return found
}

// checkFlags refuses the flags with which a component would not start. Talos only notices them then, and for etcd that is
// after a reboot, so no try protects the node.
func (k *checker) checkFlags() {
	images := k.of().facts.images
	node := versions.Node{Talos: k.node.TalosVersion, Images: versions.Images{versions.Etcd: images[versions.Etcd].name}}
	for _, args := range k.of().facts.late.extraArgs {
		if !k.starts(images[args.component]) {
			continue
		}
		rule := inventory.RuleConfigTalos
		if args.component == versions.Etcd {
			rule = inventory.RuleConfigEtcd
		}
		for _, fault := range versions.CheckFlags(node, args.component, args.flags) {
			k.fail(rule, fault.Remedy, "has %s in %s, which %s: %s would not start", fault.Flag, args.place, fault.Reason, args.component)
			k.moveLastFindingToKey(place{args.kind, append(slices.Clip(args.path), fault.Flag)})
		}
	}
}

// moveLastFindingToKey moves a finding to the patch that sets a key, or else to the key in the file of machineConfig.
func (k *checker) moveLastFindingToKey(key place) {
	r, last := k.of().recipe, &k.findings[len(k.findings)-1]
	if r == nil {
		return
	}
	o, found := originOf(r.parts, key.isKeyOf)
	if found && o.field == "machineConfig" && !secret.IsCommand(k.node.MachineConfig) {
		relative, _ := filepath.Rel(r.folder, o.file) // without one, the finding stays in the inventory
		o.relative = filepath.ToSlash(relative)
	}
	*last = o.locate(*last)
}
