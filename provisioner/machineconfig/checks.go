package machineconfig

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/schematic"
)

// Check compares a config with its node, as far as this is possible without the machine. The
// findings are at the place in the inventory that names the config, and contain none of its keys.
func (c Config) Check(n inventory.Node) inventory.Findings { return c.Checked(n).findings }

// Checked runs all checks of the config for a node. Unlike that of Check, its result has the causes of the errors.
func (c Config) Checked(n inventory.Node) *checker {
	k := &checker{Config: c, node: n}
	k.version, k.versionKnown = ParseVersion(n.TalosVersion)
	for _, check := range checks {
		check(k)
	}
	return k
}

// Installable reports whether a node's config needs a disk and an installer. A node with a node ID is never
// installed, and `talosctl cluster create` gives containers neither.
func Installable(n inventory.Node) bool { return n.NodeID == "" }

var checks = []func(*checker){
	(*checker).machineType, (*checker).hostname, (*checker).installDisk, (*checker).inventoryDisk, (*checker).image, (*checker).imageVersions,
	(*checker).kernelArgs, (*checker).twoDeliveries, (*checker).network, (*checker).overlap, (*checker).authority,
	(*checker).createdFiles, (*checker).firewall, (*checker).addressFilters, (*checker).tpm, (*checker).podSecurity,
	(*checker).nodeRestriction, (*checker).mirrorDisks, (*checker).checkDataDiskNames, (*checker).checkFlags, (*checker).dependencies, (*checker).disabledIPv6,
	(*checker).checkProxiedEndpoint, (*checker).checkLabelFlag, (*checker).checkNodeAddress,
	(*checker).checkAnonymousAccess, (*checker).checkAnonymousConditions, (*checker).checkIgnoredAuthentication, (*checker).checkAuditPolicy, (*checker).checkRunningDocuments,
	(*checker).checkStricterTalos, (*checker).checkIPVSModule, (*checker).checkContainerdTables,
}

type checker struct {
	Config
	node         inventory.Node
	version      Version // the node's version of Talos
	versionKnown bool
	findings     inventory.Findings
	// causes has what a finding is about, by its index. fatal has the indexes of those of foretell.
	causes map[int]Cause
	fatal  []int
}

// Cause identifies a finding across configs. Its message cannot, because it may name a patch and hides secret data.
type Cause struct {
	rule         inventory.Rule
	kind, values string
}

func (k *checker) addFinding(f inventory.Finding, kind string, values ...any) {
	if k.causes == nil {
		k.causes = map[int]Cause{}
	}

	k.causes[len(k.findings)] = Cause{f.Rule, kind, fmt.Sprintln(values...)}
	k.findings = append(k.findings, f)
}

func (k *checker) ListErrors() (causes []Cause) {
	for i, f := range k.findings {
		if f.Severity == inventory.Error {
			causes = append(causes, k.causes[i])
		}
	}

	return causes
}

func (k *checker) fail(rule inventory.Rule, hint, format string, args ...any) {
	k.report(inventory.Error, rule, hint, format, args...)
}

func (k *checker) warn(rule inventory.Rule, hint, format string, args ...any) {
	k.report(inventory.Warning, rule, hint, format, args...)
}

// foretell warns that the node would not work, unless it has something that the inventory does not show.
func (k *checker) foretell(rule inventory.Rule, hint, format string, args ...any) {
	k.warn(rule, hint, format, args...)
	k.fatal = append(k.fatal, len(k.findings)-1)
}

func (k *checker) report(severity inventory.Severity, rule inventory.Rule, hint, format string, args ...any) {
	message := fmt.Sprintf("the machine config of %s ", k.node.ID()) + k.Of().Recipe.withoutSecretData(fmt.Sprintf(format, args...))
	k.addFinding(findingAt(k.node, "machineConfig", severity, rule, message, k.Of().Recipe.withoutSecretData(hint)), format, args...)
}

// atLeast reports whether the node gets this minor version of Talos or a newer one.
func (k *checker) atLeast(minor int) bool {
	return k.versionKnown && !k.version.Less(Version{1, minor, 0})
}

// machineType requires machine.type. Talos accepts a config without the v1alpha1 document, and then
// waits for it in maintenance mode.
func (k *checker) machineType() {
	switch k.MachineType() {
	case "controlplane", "worker":
	case "":
		k.fail(inventory.RuleConfigType, "provide the full config: this looks like a patch", "has no machine.type: Talos would accept it and stay in maintenance mode")
	case "init":
		k.fail(inventory.RuleConfigType, "use controlplane", "has machine.type init, which bootstraps a new cluster on every installation")
	default:
		k.fail(inventory.RuleConfigType, "use controlplane or worker", "has a machine.type that Talos does not support")
	}
}

// hostname compares the hostnames. Otherwise the node would join the cluster with an unexpected
// name.
func (k *checker) hostname() {
	short, _, _ := strings.Cut(k.Hostname(), ".")
	if short == "" || short == k.node.Name {
		return
	}
	k.fail(inventory.RuleConfigHostname, "fix the hostname, or reference the node's own file: a template can use {{ .name }}", "has the hostname %s", k.Hostname())
}

func (k *checker) installDisk() {
	if !Installable(k.node) {
		return
	}
	i := k.Install()
	if !i.Given {
		k.fail(inventory.RuleConfigDisk, "set machine.install, or with Talos 1.14 an UnattendedInstallConfig", "installs nothing: the node would run from memory")
		return
	}
	if r := k.Of().Recipe; i.bothForms && r != nil && len(r.Parts) > 1 { // Talos' verdict names the patch
		return
	}
	if i.Match != "" && k.versionKnown && !k.atLeast(14) {
		k.fail(inventory.RuleConfigDisk, "set machine.install instead", "has an UnattendedInstallConfig, which Talos %s does not support", k.node.TalosVersion)
		return
	}
	if _, err := i.matcher(); err != nil {
		k.fail(inventory.RuleConfigDisk, "", "has no valid install disk: %v", err)
	}
}

// image checks that the installed image is the one of the inventory. The check after the
// installation expects this too.
func (k *checker) image() {
	hint := "fix machine.install.image, or talosVersion and schematicID"
	if k.HasKind(UnattendedKind) {
		hint = "fix installer.image of " + UnattendedKind + ", or talosVersion and schematicID"
	}
	i := k.Install()
	wanted := InstallerImage(k.node.TalosVersion, k.node.SchematicID, k.node.SecureBoot)
	switch {
	case !i.Given || !Installable(k.node) || k.node.TalosVersion == "":
		return
	case i.Image == "" && i.Match != "":
		return // Talos installs the version that was booted
	case i.Image == "":
		if k.node.SchematicID != "" && k.node.SchematicID != schematic.Vanilla {
			k.fail(inventory.RuleConfigImage, "set machine.install.image to "+wanted, "has no machine.install.image: Talos would install the image without the schematic's extensions")
		}
		return
	}
	image, isInstaller := ParseImage(i.Image)
	if !isInstaller {
		k.warn(inventory.RuleConfigImage, "the inventory's image is "+wanted, "installs %s, whose name is not that of a Talos installer: version and schematic cannot be compared", i.Image)
		return
	}
	k.imageVersion(image, hint)
	k.imageSchematic(image, wanted, hint)
	if image.platform != "" && image.platform != "metal" {
		k.fail(inventory.RuleConfigImage, "use "+wanted, "installs %s, which is built for %s", i.Image, image.platform)
	}
	if image.secureBoot != k.node.SecureBoot {
		k.fail(inventory.RuleConfigImage, "use "+wanted+"; an upgrade cannot change it later", "installs %s, but secureBoot is %v in the inventory", i.Image, k.node.SecureBoot)
	}
}

func (k *checker) imageVersion(image installerImage, hint string) {
	switch _, isVersion := ParseVersion(image.Tag); {
	case image.Tag == k.node.TalosVersion, image.Schematic == "" && !image.Release && strings.HasPrefix(image.Tag, k.node.TalosVersion+"-"): // a build of one's own
	case !isVersion:
		k.fail(inventory.RuleConfigImage, "use the tag "+k.node.TalosVersion, "installs %s, whose tag is not a version: its content may change", k.Install().Image)
	default:
		k.fail(inventory.RuleConfigImage, hint, "installs Talos %s, but talosVersion is %s (%s)", image.Tag, k.node.TalosVersion, k.node.Origin("talosVersion"))
	}
}

func (k *checker) imageSchematic(image installerImage, wanted, hint string) {
	id := image.Schematic
	if image.Release {
		id = schematic.Vanilla
		if k.atLeast(14) {
			k.fail(inventory.RuleConfigImage, "use "+wanted, "installs %s, which is no longer published since Talos 1.14", k.Install().Image)
			return
		}
	}
	switch {
	case k.node.SchematicID == "" || id == k.node.SchematicID:
	case id == "":
		k.warn(inventory.RuleConfigImage, "the inventory's image is "+wanted, "installs %s, whose name does not contain the schematic", k.Install().Image)
	default:
		k.fail(inventory.RuleConfigImage, hint, "installs the schematic %.8s…, but schematicID is %.8s… (%s)", id, k.node.SchematicID, k.node.Origin("schematicID"))
	}
}

// kernelArgs reports arguments without effect. Talos 1.12 and later refuse extraKernelArgs together
// with grubUseUKICmdline. Since 1.10, a UEFI machine ignores them.
func (k *checker) kernelArgs() {
	i := k.Install()
	if len(i.ExtraArgs) == 0 {
		return
	}
	switch {
	case i.UKICmdline && k.atLeast(12):
		k.fail(inventory.RuleConfigArgs, "put the arguments into the schematic, or set grubUseUKICmdline: false", "has extraKernelArgs together with grubUseUKICmdline, which Talos %s rejects", k.node.TalosVersion)
	case k.atLeast(10):
		k.warn(inventory.RuleConfigArgs, "put the arguments into the schematic", "has extraKernelArgs, which Talos %s ignores on a machine with UEFI", k.node.TalosVersion)
	}
	for _, arg := range i.ExtraArgs {
		if url, isURL := strings.CutPrefix(arg, "talos.config="); isURL {
			if path, _, _ := strings.Cut(url, "?"); strings.Contains(path, "${") {
				k.fail(inventory.RuleConfigArgs, "put it into the query, like ?uuid=${uuid}", "has a variable in the path of talos.config= in extraKernelArgs, where Talos does not replace it")
			}
		}
	}
}

// twoDeliveries refuses talos.config= in kernelArgs. With it, a machine fetches a config itself,
// and never waits in maintenance mode for this one.
func (k *checker) twoDeliveries() {
	for arg := range strings.FieldsSeq(k.node.KernelArgs) {
		if strings.HasPrefix(arg, "talos.config=") {
			k.warn(inventory.RuleConfigArgs, "remove one of the two", "is not the only one: talos.config= in kernelArgs (%s) makes the machine fetch one itself", k.node.Origin("kernelArgs"))
		}
	}
}

// authority checks the certificate of the authority. Without a valid one, nobody can log in to the
// node. Talos itself reports a missing one.
func (k *checker) authority() {
	if k.Of().Facts.machineCA != "" && k.machineCA() == "" {
		k.fail(inventory.RuleConfigPKI, "copy it from the cluster's secrets.yaml", "has a machine.ca.crt that is not a valid certificate")
	}
}
