package machinecmd

import (
	"net/url"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

func TestTheCurlThatEnablesAConsoleTrustsThePinnedKey(t *testing.T) {
	t.Parallel()
	const key = "0yLxDTFKw1Q6RyHtGzdTUjgFrT6Sk6cqFxQHhTxC2vU="
	var target outofband.Target
	target.BMC.Fingerprint = key
	console := bmc.Console{Via: "SSH", SwitchOn: &bmc.ConsoleSwitch{}}

	got := accessTo(console, &url.URL{Scheme: "https", Host: "bmc.example"}, target).SwitchOnCommand

	if want := wording.Command("curl", "-k", "--pinnedpubkey", "sha256//"+key); !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want it to begin with %s", got, want)
	}
}
