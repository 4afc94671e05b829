package inventory

import (
	"fmt"
	"slices"
	"strings"
)

// With secureBoot, a node boots a UKI: kernel, initramfs and kernel arguments in one signed
// program. With Secure Boot, the systemd stub in it ignores other arguments (systemd-stub(7);
// siderolabs/talos#9947). Therefore values that differ between nodes must come from DHCP or be in
// the image.

// signedArgs are in all UKIs of Talos 1.9 to 1.14, or in some of them (machinery
// pkg/machinery/kernel). They are allowed, because nobody misses them if they are ignored.
var signedArgs = []string{
	"talos.platform=metal", "slab_nomerge", "slab_nomerge=", "pti=on", "consoleblank=0", "init_on_alloc=1",
	"nvme_core.io_timeout=4294967295", "printk.devkmsg=on", "ima_template=ima-ng", "ima_appraise=fix", "ima_hash=sha512",
	"selinux=1", "module.sig_enforce=1", "proc_mem.force_override=never", "console=tty0",
}

// signedHints say where else to write certain arguments, by prefix.
var signedHints = []struct{ prefix, hint string }{
	{"ip=", "let DHCP assign the address (the node's mac and ip make a reservation)"},
	{"talos.config", "apply the machine config to the node, or embed it in the schematic"},
}

// networkMeta is the META key of Talos' network configuration (machinery pkg/meta).
const networkMeta = 0x0a

// secureBootRules check a node with secureBoot. A check returns "" if there is no problem, or a
// message and what to do.
var secureBootRules = []struct {
	rule  Rule
	field string
	check func(Node) (message, hint string)
	// whole marks rules about missing values. They are skipped if a part of the files cannot be
	// read.
	whole bool
}{
	{rule: RuleSignedArgument, field: "kernelArgs", check: argsAreSigned},
	{rule: RuleSignedVLAN, field: "vlan", check: vlanIsSigned},
	{rule: RuleSignedLegacy, field: "bmc.bootMode", check: bootIsUEFI},
	{rule: RuleSignedNameless, field: "secureBoot", check: machineIsNamed, whole: true},
	{rule: RuleSignedAddress, field: "ip", check: addressIsGiven, whole: true},
}

func secureBootFits(n Node) Findings {
	if !n.SecureBoot {
		return nil
	}
	var findings Findings
	for _, r := range secureBootRules {
		if r.whole && n.values.damaged {
			continue
		}
		if message, hint := r.check(n); message != "" {
			findings = append(findings, n.report(r.rule, r.field, hint, "%s", message)...)
		}
	}
	return findings
}

// argsAreSigned lists the arguments that the image would ignore, and where to write them instead.
func argsAreSigned(n Node) (message, hint string) {
	var signed []string
	if n.Schematic != nil {
		signed = n.Schematic.Customization.ExtraKernelArgs
	}
	var ignored, hints []string
	for word := range strings.FieldsSeq(n.KernelArgs) {
		if slices.Contains(signedArgs, word) || slices.Contains(signed, word) || slices.Contains(ignored, word) {
			continue
		}
		if key, _, isConfig := strings.Cut(word, "="); isConfig && strings.HasPrefix(key, "talos.config") {
			word = key + "=…" // the URL may contain a secret (I9)
		}
		ignored = append(ignored, word)
		advice := "put it into the schematic's extraKernelArgs, which are signed with the image"
		if n.Schematic == nil {
			advice = "write the schematic itself instead of schematicID, with it in the extraKernelArgs, which are signed with the image"
		}
		for _, h := range signedHints {
			if strings.HasPrefix(word, h.prefix) {
				advice = h.hint
			}
		}
		if !slices.Contains(hints, advice) {
			hints = append(hints, advice)
		}
	}
	if len(ignored) == 0 {
		return "", ""
	}
	return fmt.Sprintf("%s has secureBoot, and its signed image ignores the kernel arguments %s", n.Name, strings.Join(ignored, " ")), strings.Join(hints, "; ")
}

// hasNetworkMeta reports whether the signed image has a network configuration. The factory puts
// META values into an ISO, but not into a UKI (image-factory, internal/profile/profile.go).
func (n Node) hasNetworkMeta() bool {
	if n.Schematic == nil || !n.bootsISO() {
		return false
	}
	for _, m := range n.Schematic.Customization.Meta {
		if m.Key == networkMeta {
			return true
		}
	}
	return false
}

func vlanIsSigned(n Node) (message, hint string) {
	if _, signed := argValue(n.imageArgs(), "vlan="); signed || n.VLAN == "" || n.hasNetworkMeta() {
		return "", ""
	}
	return fmt.Sprintf("%s has secureBoot, and its signed image ignores the argument vlan=, so it would boot without vlan %s", n.Name, n.VLAN),
		"unset it with \"vlan: null\" and make the VLAN the untagged one of its port, or put vlan= and ip=DEVICE:dhcp into the schematic's extraKernelArgs; its meta reaches only virtual media"
}

func bootIsUEFI(n Node) (message, hint string) {
	if n.BMC.BootMode != "legacy" {
		return "", ""
	}
	return fmt.Sprintf("%s has secureBoot, which needs UEFI, but boots in legacy mode", n.Name),
		"set bmc.bootMode to uefi, or unset secureBoot with \"secureBoot: false\""
}

// machineIsNamed requires a mac or uuid. The URL of the image must name the machine, because its
// firmware sends nothing else. Virtual media does not need this.
func machineIsNamed(n Node) (message, hint string) {
	if len(n.MACs) > 0 || n.UUID != "" || n.bootsISO() {
		return "", ""
	}
	return fmt.Sprintf("%s has secureBoot, but neither mac nor uuid, which identify its firmware when it requests its image", n.Name),
		"give it a mac or a uuid (`provision inventory discover` reads them from its BMC), or boot it with bmc.boot: virtual-media"
}

// addressIsGiven only warns, because another DHCP server may know the machine.
func addressIsGiven(n Node) (message, hint string) {
	if n.IP == "" || len(n.MACs) > 0 || n.hasNetworkMeta() {
		return "", ""
	}
	return fmt.Sprintf("%s has secureBoot, and its signed image ignores the argument ip=: it gets %s only if DHCP assigns it", n.Name, n.IP),
		"give it a mac, for which ip is reserved"
}
