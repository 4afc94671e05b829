package dashboard_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestANodesPageShowsDisksCardsAndTheTableOfItsError(t *testing.T) {
	t.Parallel()
	data := ofTwelve()
	n := &data.Nodes[0]
	rows := strings.Repeat("  /dev/sda  480 GB\n", 30)
	n.InstallDisk, n.BootMAC, n.Error = "/dev/sda", "0C:C4:7A:00:00:02", "they are\n"+rows+"  <b>"
	n.Hardware = &store.Hardware{
		Disks: []store.Disk{{Path: "/dev/sda", Size: 480e9, Type: "ssd", Transport: "sata", Model: "<i>", Serial: "S1"}},
		Cards: []store.Card{{Name: "eno1", MAC: "0c:c4:7a:00:00:01"}, {Name: "eno2", MAC: "0c:c4:7a:00:00:02", Carrier: true, Speed: 25000, Driver: "ice"}},
	}
	page := serve(t, data, nil).get("/nodes/" + n.Cluster + "/" + n.Name)
	for _, want := range []string{"/dev/sda 480 GB ssd sata <i> S1 install disk", "eno1 0c:c4:7a:00:00:01 no eno2 0c:c4:7a:00:00:02 yes 25000 Mbit/s ice booted"} {
		if said := unescaped(words(page)); !strings.Contains(said, want) {
			t.Errorf("the page does not say %q: %s", want, said)
		}
	}
	if !strings.Contains(page, ">"+rows+"  &lt;b&gt;</pre>") {
		t.Errorf("the table of the error has lost lines, or is not escaped: %s", page)
	}
}
