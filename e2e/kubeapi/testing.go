package kubeapi

import (
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// Need skips a test that starts the API with -short, or if the programs have not been built. With
// E2E=required, missing programs are an error.
func Need(t testing.TB) {
	t.Helper()
	needs.E2E(t, "starts etcd and kube-apiserver")
	if _, err := findPrograms(""); err != nil {
		needs.Lacking(t, "%v", err)
	}
}

// StartForTest starts the API for the duration of a test, if the host has what it needs.
func StartForTest(t testing.TB, address string) *API {
	t.Helper()
	Need(t)
	api, err := Start(t.Context(), Options{Dir: t.TempDir(), Address: address})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := api.Stop(); err != nil {
			t.Error(err)
		}
	})
	return api
}
