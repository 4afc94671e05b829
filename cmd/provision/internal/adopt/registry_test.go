package adopt

import (
	"errors"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestI16AdoptionKeepsTheClustersOwnImageFactory(t *testing.T) {
	for _, c := range []struct {
		running, configured string
		refused             bool
	}{
		{"factory.talos.dev", "", false},
		{"factory.talos.dev", "mirror.example", false},
		{"kiln.example", "", true},
		{"kiln.example", "mirror.example", true},
		{"kiln.example", "kiln.example/", false},
		{"factory.talos.dev kiln.example", "", true},
		{"factory.talos.dev kiln.example other.example", "kiln.example", false},
	} {
		registries := strings.Fields(c.running)
		members := make([]*member, 0, len(registries))
		for _, registry := range registries {
			config, err := machineconfig.Parse([]byte("machine: {install: {image: '" + registry + "/installer/" + strings.Repeat("a", 64) + ":v1.13.8'}}"))
			if err != nil {
				t.Fatal(err)
			}
			members = append(members, &member{config: config})
		}
		err := (&Plan{options: Options{Registry: c.configured}}).checkRegistry(members)
		if errors.Is(err, ErrRefused) != c.refused || c.refused && !strings.Contains(err.Error(), "registry: kiln.example") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
