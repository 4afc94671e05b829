package verdict

import (
	"errors"
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestASilentEndpointIsAWarningWhileAnAPIServerWorks(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		isListed, lacksServers bool
		want                   []Code
	}{
		"a control plane responds": {isListed: true, want: []Code{EndpointDead}},
		"none responds":            {want: []Code{NoAPIRoute}},
		"none runs":                {lacksServers: true},
	} {
		o := sound()
		o.Listed = c.isListed
		o.EndpointErr = errors.New("connection refused")

		for i := range 3 {
			if c.lacksServers {
				o.Nodes[i].Talos.UnreadyPods = []talos.Component{talos.APIServer}
			}
		}

		v := Judge(o)

		var warnings []Code

		for _, f := range v.Findings {
			if f.Status == Healthy {
				warnings = append(warnings, f.Code)
			}
		}

		if !slices.Equal(warnings, c.want) || (v.Status == Healthy) == c.lacksServers {
			t.Errorf("%s: %s with %+v", name, v.Status, v.Findings)
		}
	}
}
