package machineconfig

import (
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	sideronet "github.com/siderolabs/net"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// late has the facts about mistakes that Talos accepts, and notices only after the installation.
type late struct {
	misplaced     []int // the entries of machine.files that create a file where Talos allows none, from 1
	withoutOp     []int // those with no operation that Talos knows
	firewall      firewall
	apiServerPort int // 0 for the default
	node          nodeObject
	filters       []addressFilter
	checksBoot    bool   // a TPM key is only enrolled with Secure Boot
	exemptTwice   string // the list of PodSecurity's exemptions that repeats a name
	extraArgs     []extraArgs
	ipv6          ipv6Use
	sections      sections
	proxy         proxyUse
	hasManifests  bool     // inline ones
	dataDisks     []string // the devices of machine.disks
}

func (l *late) read(kind string, d *yaml.Node) {
	for i, file := range At(MainKind, "machine.files").in(kind, d) {
		switch op := Scalar(file, "op"); {
		case !slices.Contains([]string{"create", "overwrite", "append"}, op):
			l.withoutOp = append(l.withoutOp, i+1)
		case op == "create" && !mayCreate(Scalar(file, "path")):
			l.misplaced = append(l.misplaced, i+1)
		}
	}
	for _, disk := range At(MainKind, "machine.disks").in(kind, d) {
		l.dataDisks = append(l.dataDisks, Scalar(disk, "device"))
	}
	l.firewall.read(kind, d)
	l.node.read(kind, d)
	l.ipv6.read(kind, d)
	l.proxy.read(kind, d)
	l.sections.read(kind, d)
	l.extraArgs = append(l.extraArgs, extraArgsIn(kind, d)...)
	l.hasManifests = l.hasManifests || len(inlineManifestsIn(kind, d)) > 0
	for _, port := range slices.Concat(At(MainKind, "cluster.controlPlane.localAPIServerPort").in(kind, d), At("KubeAPIServerConfig", "apiPort").in(kind, d)) {
		l.apiServerPort, _ = strconv.Atoi(Scalar(port)) // Talos reports what is no number
	}
	for _, filter := range addressFilters {
		for _, subnet := range filter.in(kind, d) {
			filter.subnets = append(filter.subnets, Scalar(subnet))
		}
		if len(filter.subnets) > 0 {
			l.filters = append(l.filters, filter)
		}
	}
	for _, encryption := range []*yaml.Node{Find(d, "encryption"), Find(d, "machine", "systemDiskEncryption", "state"), Find(d, "machine", "systemDiskEncryption", "ephemeral")} {
		for _, check := range FindAll(encryption, "keys", "tpm", "checkSecurebootStatusOnEnroll") {
			l.checksBoot = l.checksBoot || IsTrue(Scalar(check))
		}
	}
	for _, plugin := range slices.Concat(At(MainKind, "cluster.apiServer.admissionControl").in(kind, d), At("KubeAdmissionControlConfig", "").in(kind, d)) {
		for _, list := range []string{"namespaces", "runtimeClasses", "usernames"} {
			if Scalar(plugin, "name") == "PodSecurity" && repeats(FindAll(plugin, "configuration", "exemptions", list)) {
				l.exemptTwice = list
			}
		}
	}
}

// mayCreate follows WriteUserFiles in Talos' v1alpha1_sequencer_tasks.go.
func mayCreate(file string) bool {
	top, _, _ := strings.Cut(strings.TrimLeft(file, "/"), "/")
	return top == "var" || path.Dir(file) == constants.ManifestsDirectory || file == path.Join("/etc", constants.CRICustomizationConfigPart)
}

func repeats(list []*yaml.Node) bool {
	seen := map[string]bool{}
	for _, item := range list {
		seen[Scalar(item)] = true
	}
	return len(seen) < len(list)
}

func (k *checker) createdFiles() {
	for _, number := range k.Of().Facts.late.misplaced {
		k.fail(inventory.RuleConfigCreate, "put the file under /var, or use op: overwrite for a file that exists",
			"creates a file outside of /var in entry %d of machine.files: the installed node would never finish booting", number)
	}
	for _, number := range k.Of().Facts.late.withoutOp {
		k.fail(inventory.RuleConfigCreate, "write op: create, overwrite or append",
			"has no valid op in entry %d of machine.files: the installed node would never finish booting", number)
	}
}

func (k *checker) tpm() {
	if k.Of().Facts.late.checksBoot && !k.node.SecureBoot {
		k.foretell(inventory.RuleConfigTPM, "set secureBoot: true in the inventory, or remove the check",
			"has a TPM key with checkSecurebootStatusOnEnroll, and the node boots without Secure Boot: the volume would get no key")
	}
}

func (k *checker) podSecurity() {
	if list := k.Of().Facts.late.exemptTwice; list != "" && k.ControlPlane() {
		k.fail(inventory.RuleConfigExempt, "remove it from the patch: a patch appends to this list, which already contains kube-system",
			"has a duplicate name in exemptions.%s of PodSecurity: the API server would not start", list)
		k.moveLastFinding(func(e Entry) bool { return e.IsKey && e.Last() == list && slices.Contains(e.Path, "exemptions") })
	}
}

// addressFilter is a list of subnets by which a service chooses its address.
type addressFilter struct {
	Place
	service      string
	controlPlane bool // workers ignore it
	subnets      []string
}

// addressFilters has the newer key of each service first.
var addressFilters = []addressFilter{
	{Place: At("EtcdMemberConfig", "advertisedSubnets"), service: etcdService, controlPlane: true},
	{Place: At(MainKind, "cluster.etcd.advertisedSubnets"), service: etcdService, controlPlane: true},
	{Place: At(MainKind, "cluster.etcd.subnet"), service: etcdService, controlPlane: true},
	{Place: At("KubeNodeConfig", "nodeIP.validSubnets"), service: kubeletService},
	{Place: At(MainKind, "machine.kubelet.nodeIP.validSubnets"), service: kubeletService},
}

// excludes reports whether the filter leaves none of the addresses. It says no if a subnet is of a
// family without a known address, which the node may get from a router.
func (f addressFilter) excludes(addresses []netip.Addr) bool {
	for _, subnet := range f.subnets {
		prefix, err := sideronet.ParseSubnetOrAddress(subnet) // a negation is no subnet
		if err == nil && !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Is4() == prefix.Addr().Is4() }) {
			return false
		}
	}
	chosen, err := sideronet.FilterIPs(addresses, f.subnets)
	return err == nil && len(chosen) == 0
}

// onlyNegates reports whether the filter selects nothing, whatever addresses a node has.
func (f addressFilter) onlyNegates() bool {
	return !slices.ContainsFunc(f.subnets, func(subnet string) bool { return !strings.HasPrefix(subnet, "!") })
}

func (k *checker) addressFilters() {
	addresses, leases := k.Addresses(), k.Of().Facts.Links.Leases
	if ip, err := netip.ParseAddr(k.node.IP); err == nil && !slices.Contains(addresses, ip) {
		addresses, leases = append(addresses, ip), leases-1 // one lease is the inventory's ip
	}
	for _, f := range k.Of().Facts.late.filters {
		if (leases <= 0 || f.onlyNegates()) && (k.ControlPlane() || !f.controlPlane) && f.excludes(addresses) {
			k.foretell(inventory.RuleConfigAddress, "add the node's network to the list", "has none of the node's known addresses in %s: %s would wait for one and not start", f.Place, f.service)
		}
	}
}
