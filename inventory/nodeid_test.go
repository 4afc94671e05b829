package inventory_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const nodeID = "7x1SuC8Ege5BGXdAfTEff5iQnlWZLfv9h1LGMxA2pYk"

func TestI1ANodeIDIsUniqueAndExcludesBMCAndInstallation(t *testing.T) {
	t.Parallel()
	const line = "nodeID: " + nodeID + "\n"
	for name, tc := range map[string]struct {
		files map[string]string
		want  []string
	}{
		"alone":         {map[string]string{"a/n1.yaml": line}, nil},
		"twice":         {map[string]string{"a/n1.yaml": line, "b/n2.yaml": "# a copy\n" + line}, []string{"a/n1.yaml:1 duplicate-node-id", "b/n2.yaml:2 duplicate-node-id"}},
		"with a BMC":    {map[string]string{"a/n1.yaml": "bmc: {address: 10.9.0.1, username: u, passwordEnv: P}\n" + line}, []string{"a/n1.yaml:2 node-id-with-hardware"}},
		"with a MAC":    {map[string]string{"a/n1.yaml": line + "mac: 0c:c4:7a:00:00:01\n"}, []string{"a/n1.yaml:1 node-id-with-hardware"}},
		"to install":    {map[string]string{"a/n1.yaml": line + "install: true\n"}, []string{"a/n1.yaml:2 unidentified"}},
		"not a node ID": {map[string]string{"a/n1.yaml": "nodeID: node-1\n"}, []string{"a/n1.yaml:1 invalid-value"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, findings := load(t, tree(t, tc.files))
			var got []string
			for _, f := range findings {
				if f.Field == "nodeID" || f.Rule == "unidentified" {
					got = append(got, fmt.Sprintf("%s:%d %s", f.File, f.Line, f.Rule))
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" || findings.HasErrors() != (tc.want != nil) {
				t.Errorf("findings (-want +got):\n%s%v", diff, findings)
			}
		})
	}
}
