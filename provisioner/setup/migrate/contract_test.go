package migrate_test

import (
	"strings"
	"testing"
)

const (
	etcdPatch    = "cluster:\n  etcd:\n    advertisedSubnets: [10.20.0.0/24]\n    extraArgs: {election-timeout: '5000'}\n"
	seccompPatch = "machine:\n  seccompProfiles:\n    - name: audit.json\n      value: {defaultAction: SCMP_ACT_LOG}\n"
)

func TestNodesOfTalos115GetItsContractAndItsDocuments(t *testing.T) {
	t.Parallel()

	for _, contract := range []string{"v1.13", "v1.14"} {
		s := newSite(t, contract, files{"c/controlplane/etcd.yaml": etcdPatch, "c/all/seccomp.yaml": seccompPatch})
		s.write(files{"nodes/_defaults.yaml": strings.Replace(s.files()["nodes/_defaults.yaml"], "v1.14.1", "v1.15.0", 1)})

		plan := s.migrate()

		got := s.files()
		hasEtcd := strings.HasPrefix(got["c/controlplane/etcd.yaml"], head("EtcdMemberConfig"))
		hasSeccomp := strings.HasPrefix(got["c/all/seccomp.yaml"], head("SeccompProfileConfig"))

		if plan.VersionContract != "v1.15" || len(plan.Kept) > 0 || !hasEtcd || !hasSeccomp {
			t.Errorf("from %s: the contract is %s, %+v stay, and the files are %q", contract, plan.VersionContract, plan.Kept, got)
		}
	}
}

func TestNodesOfTalos114KeepTheKeysThatItHasNoDocumentsFor(t *testing.T) {
	t.Parallel()

	s := newSite(t, "v1.13", files{"c/controlplane/etcd.yaml": etcdPatch, "c/all/seccomp.yaml": seccompPatch})

	plan := s.migrate()

	if got := s.files(); got["c/controlplane/etcd.yaml"] != etcdPatch || got["c/all/seccomp.yaml"] != seccompPatch || len(plan.Kept) > 0 {
		t.Errorf("%+v stay, and the files are %q", plan.Kept, got)
	}
}
