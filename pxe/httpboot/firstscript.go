package httpboot

import "strings"

// firstScript finds a port that reaches this host, and asks for the machine's own script.
//
// It configures one port at a time, because a plain dhcp stops at the first port with a lease, which may
// be in another network. Each round still ends with a plain dhcp, for VLAN devices such as net0-120.
// Scripts cannot compare times, so it counts tries of about 15 seconds, and completes the last round.
//
// With --replace, the machine's script never returns here, so an order to boot the disk is final. That
// order may also be a 404. Therefore a request that fails while this host answers is repeated only once.
//
// It gives up with exit 1, because after exit 0 UEFI stops its boot order and opens its menu.
const firstScript = `#!ipxe
set tries:int32 0
set port:int32 0
clear late
goto START
:port
isset ${net${port}/mac} || goto any
dhcp net${port} || goto next
goto ask
:any
set port:int32 -1
dhcp || goto next
:ask
chain --timeout 10000 --autofree --replace BASE/boot.ipxe?` + factsQuery + ` ||
imgfetch --timeout 2000 BASE/healthz && goto reached ||
echo provision: ${netX/mac} cannot reach BASE
sleep 13
:next
ifclose
inc port
inc tries
iseq ${tries} 8 && set late 1 ||
iseq ${port} 0 && isset ${late} && exit 1 ||
goto port
:reached
chain --autofree --replace BASE/boot.ipxe?` + factsQuery + ` || exit 1
`

// Autoexec is the script that an EFI iPXE loads by itself from the directory of its binary
// (autoexec.ipxe, since 2022). It tries every port for about two minutes to ask for the machine's own
// script. baseURL has no slash at its end.
func Autoexec(baseURL string) string { return firstScriptFrom("port", baseURL) }

// afterDHCP is the first script for an iPXE that has an address already.
func afterDHCP(baseURL string) string { return firstScriptFrom("ask", baseURL) }

func firstScriptFrom(label, baseURL string) string {
	return strings.ReplaceAll(strings.Replace(firstScript, "START", label, 1), "BASE", baseURL)
}
