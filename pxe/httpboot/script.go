package httpboot

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/pxe/assets"
)

// Scripts use only commands that every iPXE build of the last ten years has. BIOS builds lack
// params, vlan, ntp and others. The commands are: echo set isset iseq goto chain kernel initrd
// imgargs imgfetch imgfree boot exit sanboot dhcp ifopen ifclose ifstat sleep reboot prompt inc clear.
// A script ends at the first command that fails.

const (
	maxAttempts = 10  // to download kernel and initramfs
	retryDelay  = 5   // seconds
	maxWaits    = 120 // wait scripts in a row: ten minutes
)

// factsQuery sends the values that identify the machine. :uristring is needed because a space, # or
// & in an SMBIOS string would end the query. netX is the NIC that was opened last, from which the
// machine boots. ${net0/mac} may be another one (matchbox#410).
const factsQuery = "serial=${serial:uristring}&board-serial=${board-serial:uristring}" +
	"&uuid=${uuid}&mac=${netX/mac:hexhyp}&arch=${buildarch}&platform=${platform}" +
	"&manufacturer=${manufacturer:uristring}&product=${product:uristring}&asset=${asset:uristring}" +
	"&nic=${net0/mac:hexhyp}&nic=${net1/mac:hexhyp}&nic=${net2/mac:hexhyp}&nic=${net3/mac:hexhyp}"

// script writes the script for an answer that was checked before.
func script(a Answer, r Request, baseURL string) string {
	var b strings.Builder
	b.WriteString("#!ipxe\n")
	reason := a.Reason
	if a.Kind == Install && reason == "" {
		reason = "boots Talos " + a.Version
	}
	if text := screenText(a.Node + " " + reason); text != "" {
		fmt.Fprintf(&b, "echo provision: %s\n", text)
	}
	switch a.Kind {
	case Install:
		install(&b, a, r, baseURL)
	case Wait:
		wait(&b, r, baseURL)
	default:
		b.WriteString(localBoot(a.LocalBoot, r.Platform))
	}
	return b.String()
}

// install loads kernel and initramfs and starts them. iPXE cannot resume a download, so a failed
// one begins again (matchbox#369).
func install(b *strings.Builder, a Answer, r Request, baseURL string) {
	line, _ := commandline.InScript(a.args(baseURL)) // checked before
	image := func(ref assets.Ref) string { return baseURL + "/image/" + ref.String() }
	b.WriteString("set attempt:int32 0\n")
	b.WriteString(":fetch\n")
	b.WriteString("imgfree\n")
	if a.SecureBoot {
		// Secure Boot is still off, or iPXE would not run. The same image is used.
		fmt.Fprintf(b, "kernel %s || goto failed\n", image(assets.UKI(a.Schematic, a.Version, r.Arch, true)))
	} else {
		fmt.Fprintf(b, "kernel %s %s || goto failed\n", image(assets.Kernel(a.Schematic, a.Version, r.Arch)), line)
		fmt.Fprintf(b, "initrd --name %s %s || goto failed\n", commandline.Initramfs, image(assets.Initramfs(a.Schematic, a.Version, r.Arch)))
	}
	b.WriteString("boot || goto failed\n")
	b.WriteString(":failed\n")
	b.WriteString(retry("fetch"))
}

// wait makes the machine ask again later. The URL has a counter, so that the server can end this.
// --replace prevents nested scripts, because iPXE has a small stack on BIOS.
func wait(b *strings.Builder, r Request, baseURL string) {
	b.WriteString("set attempt:int32 0\n")
	b.WriteString(":ask\n")
	fmt.Fprintf(b, "sleep %d\n", retryDelay)
	fmt.Fprintf(b, "chain --autofree --replace %s/boot.ipxe?%s&wait=%d ||\n", baseURL, factsQuery, r.Waits+1)
	b.WriteString(retry("ask"))
}

// retry jumps to label until all attempts are used.
func retry(label string) string {
	return fmt.Sprintf("iseq ${attempt} %d && exit 1 ||\n", maxAttempts) +
		"inc attempt\n" +
		fmt.Sprintf("echo provision: failed, retry ${attempt} of %d\n", maxAttempts) +
		fmt.Sprintf("sleep %d\n", retryDelay) +
		"goto " + label + "\n"
}
