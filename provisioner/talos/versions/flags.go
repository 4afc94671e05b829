package versions

import (
	_ "embed" // for the table
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Flags are the extraArgs of one component, by their names. A value may be a secret, so no fault has one (I9).
type Flags map[string]string

// FlagFault is a flag with which a component would not start.
type FlagFault struct {
	Flag string
	// Reason completes the sentence "It has the flag, which ...".
	Reason string
	Remedy string
}

// CheckFlags returns the flags with which a component of a node would not start. Talos accepts such a config, and fails
// when it starts the component, which may be after a reboot.
func CheckFlags(n Node, component talos.Component, flags Flags) []FlagFault {
	var faults []FlagFault
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		for _, check := range []func(flag) (FlagFault, bool){findReserved, findConflict, findRemovedFromEtcd, findTooNewForEtcd, findWrongType, findBadEtcdTiming} {
			if fault, found := check(flag{node: n, component: component, name: name, all: flags}); found {
				faults = append(faults, fault)
				break
			}
		}
	}
	return faults
}

// flag is one of the extraArgs of a component.
type flag struct {
	node      Node
	component talos.Component
	name      string
	all       Flags
}

// flagsText is derived from the sources of Talos and etcd by TestTheTableOfFlagsFollowsTheSources.
//
//go:embed flags.txt
var flagsText string

// The lists of the table.
const (
	reservedUntil13 = "talos-1.13-reserves" // the releases 1.9 to 1.12 have the same list
	reservedSince14 = "talos-1.14-reserves"
	removedInEtcd   = "etcd-3.%d-removes"
	// renamedInEtcd36 has the new names. etcd 3.6 accepts the old ones too.
	renamedInEtcd36 = "etcd-3.6-adds"
	// typedInEtcd has the flags whose value is not a string.
	typedInEtcd = "etcd-parses"
)

type listedFlag struct {
	list      string
	component talos.Component
	name      string
}

// flagTable has the new name or the type of each listed flag, or "".
var flagTable = sync.OnceValue(func() map[listedFlag]string {
	table := map[listedFlag]string{}
	for line := range strings.Lines(flagsText) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(line)
		table[listedFlag{fields[0], talos.Component(fields[1]), fields[2]}] = strings.Join(fields[3:], "")
	}
	return table
})

func (f flag) isIn(list string) bool {
	_, listed := flagTable()[listedFlag{list, f.component, f.name}]
	return listed
}

// isReserved is true for an unknown version of Talos only if every version reserves the flag.
func (f flag) isReserved() bool {
	minor, known := Minor(f.node.Talos)
	switch {
	case !known:
		return f.isIn(reservedUntil13) && f.isIn(reservedSince14)
	case minor < 14:
		return f.isIn(reservedUntil13)
	}
	return f.isIn(reservedSince14)
}

func findReserved(f flag) (FlagFault, bool) {
	remedy := "remove it, because Talos sets it"
	if f.component == Etcd && strings.HasPrefix(f.name, "listen-") {
		remedy = "remove it, and select the addresses with cluster.etcd.listenSubnets"
	}
	reason := strings.TrimSpace("Talos "+f.node.Talos) + " reserves"
	return FlagFault{Flag: f.name, Reason: reason, Remedy: remedy}, f.isReserved()
}

// conflict is a flag that a component refuses beside one that Talos adds.
type conflict struct {
	component talos.Component
	flag      string
	// since is the minor version of Talos 1 that began to add the other flag.
	since   int
	added   string
	applies func(Flags) bool
	remedy  string
}

// conflicts must consider each flag that a version of Talos begins to add. The test of the table lists those.
var conflicts = []conflict{
	{ // Kubernetes: setNodeCIDRMaskSizes in cmd/kube-controller-manager/app/core.go
		component: talos.ControllerManager, flag: "node-cidr-mask-size", since: 14, added: "mask size for each IP family",
		applies: setsNodeMask,
		remedy:  "rename it to node-cidr-mask-size-ipv4, or to node-cidr-mask-size-ipv6 if the pods have IPv6 addresses",
	},
	{ // etcd: Config.Validate in server/embed/config.go
		component: Etcd, flag: "cipher-suites", since: 14, added: "--tls-min-version=TLS1.3",
		applies: func(flags Flags) bool { return flags["cipher-suites"] != "" },
		remedy:  "remove it, because the cipher suites of TLS 1.3 cannot be chosen",
	},
	{
		component: Etcd, flag: "tls-max-version", since: 14, added: "--tls-min-version=TLS1.3",
		applies: func(flags Flags) bool { return flags["tls-max-version"] == "TLS1.2" },
		remedy:  "remove it, or set it to TLS1.3",
	},
}

// setsNodeMask is false if the controller that reads the mask does not run, as with a CNI that has its own IPAM.
func setsNodeMask(flags Flags) bool {
	if allocates, err := strconv.ParseBool(flags["allocate-node-cidrs"]); err == nil && !allocates {
		return false
	}
	for controller := range strings.SplitSeq(flags["controllers"], ",") {
		if name := strings.TrimSpace(controller); name == "-nodeipam" || name == "-node-ipam-controller" {
			return false
		}
	}
	return flags["node-cidr-mask-size"] != "0"
}

// normalize returns a name as the component reads it. Kubernetes takes an underscore for a hyphen, and Talos does not.
func (f flag) normalize(name string) string {
	if f.component == Etcd {
		return name
	}
	return strings.ReplaceAll(name, "_", "-")
}

func findConflict(f flag) (FlagFault, bool) {
	minor, _ := Minor(f.node.Talos)
	flags := Flags{}
	for name, value := range f.all {
		flags[f.normalize(name)] = value
	}
	for _, c := range conflicts {
		if c.component == f.component && c.flag == f.normalize(f.name) && minor >= c.since && c.applies(flags) {
			reason := fmt.Sprintf("conflicts with the %s that Talos %s adds", c.added, f.node.Talos)
			return FlagFault{Flag: f.name, Reason: reason, Remedy: c.remedy}, true
		}
	}
	return FlagFault{}, false
}

func findRemovedFromEtcd(f flag) (FlagFault, bool) {
	running, known := EtcdMinor(f.node.Talos, f.node.Images[Etcd])
	for _, minor := range []int{6, 7} {
		newName, removed := flagTable()[listedFlag{fmt.Sprintf(removedInEtcd, minor), f.component, f.name}]
		if !known || running < minor || !removed {
			continue
		}
		fault := FlagFault{Flag: f.name, Reason: fmt.Sprintf("etcd 3.%d has removed", minor), Remedy: "remove it"}
		renamed := flag{node: f.node, component: f.component, name: newName}
		if newName != "" && !renamed.isReserved() {
			fault.Remedy = "rename it to " + newName + "; before Talos 1.11, whose etcd 3.6 brings that name, remove it for now"
		}
		return fault, true
	}
	return FlagFault{}, false
}

func findTooNewForEtcd(f flag) (FlagFault, bool) {
	minor, known := EtcdMinor(f.node.Talos, f.node.Images[Etcd])
	fault := FlagFault{
		Flag: f.name, Reason: fmt.Sprintf("etcd 3.%d does not have", minor),
		Remedy: "remove it until the node runs Talos 1.11 or newer",
	}
	return fault, known && minor < 6 && f.isIn(renamedInEtcd36)
}
