package kubeapi

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// StartControllers runs the real kube-controller-manager until the test ends, with the controllers of
// budgets, Jobs, finished Jobs and garbage. It does not wait for them. The garbage collector deletes
// a pod whose owner is missing, unless the API does not know the owner's kind.
func (a *API) StartControllers(t testing.TB) {
	t.Helper()
	a.StartControllerManager(t, "--controllers=disruption-controller,job-controller,ttl-after-finished-controller,garbage-collector-controller")
}

// StartControllerManager is StartControllers with flags that select the controllers.
func (a *API) StartControllerManager(t testing.TB, flags ...string) {
	t.Helper()
	a.startClient(t, "kube-controller-manager", flags...)
}

// StartScheduler runs the real kube-scheduler until the test ends. It does not wait for it.
func (a *API) StartScheduler(t testing.TB) {
	t.Helper()
	a.startClient(t, "kube-scheduler")
}

// startClient runs a program of the control plane as the administrator.
func (a *API) startClient(t testing.TB, name string, flags ...string) {
	t.Helper()
	program := needs.Program(t, name, filepath.Dir(a.server.command.Path))
	dir := t.TempDir()
	kubeconfig, err := a.Kubeconfig()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "kubeconfig"), kubeconfig, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	client, err := start(dir, program, append([]string{
		"--kubeconfig", "kubeconfig", "--leader-elect=false", "--secure-port", "0",
		// The garbage collector lists every kind of object before it begins.
		"--kube-api-qps", "500", "--kube-api-burst", "500",
	}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.stop(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			log, _ := os.ReadFile(client.log)
			t.Logf("the log of %s ends with:\n%s", name, log[max(0, len(log)-4096):])
		}
	})
}
