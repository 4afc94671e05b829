package talos_test

import (
	"strings"
	"testing"
	"time"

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
		{Service: "etcd", Message: `exit code 1 (last logged error: flag provided but not defined: -colour)`},
		{Service: "kubelet", Message: `exit code 1 (last log "cannot use [hidden]")`},
	} {
		if got := r.Crashes[i]; got.Service != want.Service || !strings.HasSuffix(got.Message, want.Message) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

func TestI9NeitherAnEarlierConfigNorAMirrorIsQuoted(t *testing.T) {
	t.Parallel()
	for host, version := range map[string]string{"127.77.3.62": "v1.12.11", "127.77.3.63": "v1.13.9"} {
		made := newCluster(t)
		data := append(made.config(t, machinetype.TypeControlPlane),
			"---\n{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: '*', skipFallback: true, endpoints: [{url: 'https://a.invalid/hunter'}]}\n"...)
		cfg, admin := fromDisk(host, version, data, 0, new(talosnode.Clusters)), made.admin(t)
		cfg.Faults = talosnode.Faults{KubeletCrash: "cannot use hunter2", CrashedAt: time.Now().Add(-time.Minute)}
		startNode(t, talosnode.Start, cfg)
		r := inspectUntil(t, admin, host, func(r talos.Running) bool { return len(r.Crashes) == 1 })
		if got := r.Crashes[0].Message; !strings.HasSuffix(got, `task "kubelet" failed: exit code 1 (last log "[hidden]")`) {
			t.Errorf("%s: the crash is %s", version, got)
		}
		err := admin.Pull(t.Context(), host, "registry.example.test/installer:"+version, nil)
		if err == nil || strings.Contains(err.Error(), "hunter") || !strings.Contains(err.Error(), "no such host") {
			t.Errorf("%s: the pull ends with %v", version, err)
		}
	}
}
