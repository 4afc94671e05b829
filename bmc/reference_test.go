package bmc

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

const referencePage = `# BMC vendors and errors

<!-- Made from the code: UPDATE=1 go test ./bmc -run Reference -->

[BMCs](../bmc.md) explains how to use them, and what the evidence for each vendor is.

## Support matrix

Each row shows what provision does with one profile of the project's own emulator, not with the product that it imitates.
[Servers that really ran](bmc-behaviour.md#servers-that-really-ran) are listed separately. The paths are below /redfish/v1.

%s
## Board serials

provision looks for the board serial in these places, and then in the standard ones: an
entry of the Assembly, or a chassis that is a board.

%s
## BIOS settings that the plan reads

A network boot in UEFI mode needs these settings. In a name, # stands for a number and * for
any text. If several settings have such a name, one that is enabled is enough.

%s
## Errors

%s`

// The reference shows what the client does and knows. UPDATE=1 writes it.
func TestTheReferenceOfBMCsIsWhatTheCodeSays(t *testing.T) {
	t.Parallel()
	const file = "../docs/reference/bmc.md"
	want := fmt.Sprintf(referencePage, supportMatrix(t), boardPlaces(), biosSwitches(), remedies())
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil { //nolint:gosec // documentation
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s is not what the code says (%v): run UPDATE=1 go test ./bmc -run Reference", file, err)
	}
}

func tableRow(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func tableHead(names ...string) string {
	return tableRow(names...) + tableRow(slices.Repeat([]string{"---"}, len(names))...)
}

func resource(path string) string {
	if path == "" {
		return "none"
	}
	return "`" + strings.TrimPrefix(path, "/redfish/v1/") + "`"
}

// supportMatrix identifies and arms the machine of each profile in every way, and notes what happened.
func supportMatrix(t *testing.T) string {
	t.Helper()
	table := tableHead("emulated BMC", "serial", "board serial", "the boot override goes to", "HTTP boot", "HTTP boot with a URI", "virtual media")
	for _, p := range redfishtest.Profiles() {
		s := service(t, hardware(p))
		c := dial(t, configFor(t, s))
		id, err := c.Identify(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.ArmNetworkBoot(t.Context()); err != nil {
			t.Fatal(err)
		}
		var written string
		for _, r := range s.Requests() {
			if r.Method == http.MethodPatch {
				written = r.Path
			}
		}
		table += tableRow("`"+p.Name+"`", resource(id.Sources["serial"]), resource(id.Sources["boardSerial"]), resource(written),
			boots(t, c, BootRequest{Kind: BootHTTP}),
			boots(t, c, BootRequest{Kind: BootHTTP, HTTPBootURI: bootURI}),
			boots(t, c, BootRequest{Kind: BootMedia, MediaURI: isoURI}))
	}
	return table
}

func boots(t *testing.T, c *Client, r BootRequest) string {
	t.Helper()
	switch _, err := c.Arm(t.Context(), r); {
	case errors.Is(err, ErrOverrideRefused), errors.Is(err, ErrOverrideNotKept), errors.Is(err, ErrNoMedia):
		return "no"
	case err != nil:
		t.Fatal(err)
	}
	return "yes"
}

func boardPlaces() string {
	table := tableHead("vendor", "places")
	for _, v := range vendors() {
		var places []string
		for _, s := range v.board {
			places = append(places, resource(map[place]string{inSystem: "Systems", inChassis: "Chassis"}[s.in]+"/*#/"+strings.Join(s.keys, "/")))
		}
		for _, member := range v.boards.members {
			places = append(places, resource("Chassis/*/"+v.boards.path+"/"+member))
		}
		if v.boardCard != "" {
			places = append(places, resource("Chassis/*/"+v.boardCard))
		}
		for _, box := range v.boardBox {
			places = append(places, resource("Chassis/"+box))
		}
		table += tableRow(v.name, cmp.Or(strings.Join(places, ", "), "only the standard ones"))
	}
	return table
}

func biosSwitches() string {
	table := tableHead("vendor", "setting", "needed for", "if it is disabled, the plan")
	for _, v := range vendors() {
		for _, s := range v.bios.switches {
			result := "fails the node"
			if s.unsure {
				result = "warns"
			}
			table += tableRow(v.name, "`"+s.name+"`", cmp.Or(string(s.kind), string(BootPXE)+" and "+string(BootHTTP)), result)
		}
	}
	return table
}

func remedies() string {
	table := tableHead("the error says", "what to do")
	for _, h := range hints {
		table += tableRow(h.kind.Error(), strings.ReplaceAll(h.text, "%q", "USER"))
	}
	return table
}
