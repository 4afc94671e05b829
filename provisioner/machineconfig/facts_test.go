package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

func siteWith(t *testing.T, config string) configtest.Site {
	t.Helper()
	return configtest.NewSite(t, map[string]string{
		"nodes/_defaults.yaml": "talosVersion: v1.14.1\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../c.yaml\n",
		"nodes/k8s/n1.yaml":    "serial: S-1\n", "c.yaml": config,
	})
}

func TestEndpointAndWipeAreReadFromBothForms(t *testing.T) {
	t.Parallel()
	const (
		machine = "version: v1alpha1\nmachine: {type: worker, ca: {crt: " + configtest.Authority + "}"
		cluster = "}\ncluster: {clusterName: prod, controlPlane: {endpoint: 'https://10.0.0.1:6443'}}\n"
		newer   = "}\ncluster: {id: abc}\n---\napiVersion: v1alpha1\nkind: KubeClusterConfig\nclusterName: prod\nendpoint: https://10.0.0.1:6443\n" +
			"---\napiVersion: v1alpha1\nkind: UnattendedInstallConfig\nprovisioning:\n  diskSelector: {match: disk.transport == 'nvme'}\n"
	)
	for config, wipe := range map[string]bool{
		machine + ", install: {disk: /dev/sda}" + cluster:             false,
		machine + ", install: {disk: /dev/sda, wipe: true}" + cluster: true,
		machine + newer:                     true,
		machine + newer + "  wipe: false\n": false,
	} {
		c := siteWith(t, config).Render(t)
		if c.Endpoint() != "https://10.0.0.1:6443" || c.Install().Wipe != wipe {
			t.Errorf("endpoint %q and wipe %t of:\n%s", c.Endpoint(), c.Install().Wipe, config)
		}
	}
}
