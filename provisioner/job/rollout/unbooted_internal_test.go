package rollout

import "testing"

func TestAnOrderToInstallFollowsItsBootToAnotherAddress(t *testing.T) {
	t.Parallel()

	notes := orderNotes{
		"10.0.0.1": {Host: "10.0.0.1", BootID: "this", Image: "installer:v2"},
		"10.0.0.2": {Host: "10.0.0.2", BootID: "of another machine", Image: "installer:v3"},
		"10.0.0.3": {Host: "10.0.0.3", BootID: "this"}, // the installer has failed there
	}

	images := map[string]string{"10.0.0.1": "installer:v2", "10.0.0.2": "installer:v2", "10.0.0.3": "", "10.0.0.4": "installer:v2"}

	for host, want := range images {
		if got := notes.find(host, "this").Image; got != want {
			t.Errorf("at %s, the order is for %q, want %q", host, got, want)
		}
	}

	if got := notes.find("10.0.0.1", "next").Image; got != "" {
		t.Errorf("the next boot has an order for %q", got)
	}
}
