package talos_test

import (
	"strings"
	"testing"

	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI9CrashesAreReadInTalosWordsWithoutSecrets(t *testing.T) {
	t.Parallel()
	const host = "127.77.3.61"
	made, prober, cfg := newCluster(t), talos.Prober{}, config("v1.13.9")
	token := made.input.Options.SecretsBundle.Secrets.BootstrapToken
	cfg.Address, cfg.Disk, cfg.Clusters = host, new(talosnode.Disk), new(talosnode.Clusters)
	cfg.Faults = talosnode.Faults{EtcdCrash: "flag provided but not defined: -colour", KubeletCrash: "cannot use " + token}
	startNode(t, talosnode.Start, cfg)
	admin := made.admin(t)
	inspectUntil(t, admin, host, func(r talos.Running) bool { return r.State == talos.Maintenance })
	if _, err := prober.Apply(t.Context(), host, made.config(t, machinetype.TypeControlPlane), false, isSerial(cfg.Serial)); err != nil {
		t.Fatal(err)
	}
	inspectUntil(t, admin, host, func(r talos.Running) bool { return r.Etcd.Waiting })
	if err := admin.Bootstrap(t.Context(), host); err != nil {
		t.Fatal(err)
	}
	r := inspectUntil(t, admin, host, func(r talos.Running) bool { return len(r.Crashes) == 2 })
	for i, want := range []talos.Crash{
		{Service: "etcd", Message: `exit code 1 (last log "flag provided but not defined: -colour")`},
		{Service: "kubelet", Message: `exit code 1 (last log "cannot use [hidden]")`},
	} {
		if got := r.Crashes[i]; got.Service != want.Service || !strings.HasSuffix(got.Message, want.Message) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}
