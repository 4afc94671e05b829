package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

func TestTheOriginOfTheInstallDiskIsTheLineThatChoseIt(t *testing.T) {
	t.Parallel()
	const (
		path       = "version: v1alpha1\nmachine:\n  install:\n    disk: /dev/sda\n"
		selector   = "version: v1alpha1\nmachine:\n  install:\n    diskSelector: {type: ssd}\n"
		unattended = "version: v1alpha1\nmachine: {type: worker}\n---\napiVersion: v1alpha1\nkind: UnattendedInstallConfig\nprovisioning:\n  diskSelector:\n    match: disk.rotational\n"
		unrelated  = "machine: {type: worker}"
	)
	for name, tt := range map[string]struct{ config, patch, node, want string }{
		"config":     {path, unrelated, "", "machine.install.disk in base.yaml:4"},
		"patch":      {path, "machine: {install: {disk: /dev/sda}}", "", "machine.install.disk in patch.tmpl:1"},
		"JSON patch": {path, "- op: replace\n  path: /machine/install/disk\n  value: /dev/sdb", "", "machine.install.disk in patch.tmpl:3"},
		"template":   {path, "{{ if false }}\n\n\n{{ end }}\nmachine:\n  install:\n    disk: /dev/{{ .name }}", "", "machine.install.disk in patch.tmpl:7"},
		"priority":   {selector, path, "", "machine.install.diskSelector in base.yaml:4"},
		"merged":     {selector, "machine: {install: {diskSelector: {model: x}}}", "", "machine.install.diskSelector in base.yaml:4 and patch.tmpl:1"},
		"document":   {unattended, unrelated, "", "provisioning.diskSelector.match in base.yaml:8"},
		"inventory":  {path, unrelated, "installDisk: /dev/sda", "installDisk in nodes/prod/n1.yaml:4"},
		"no disk":    {"version: v1alpha1\n" + unrelated, unrelated, "", ""},
	} {
		s := configtest.NewSite(t, map[string]string{
			"base.yaml": tt.config, "patch.tmpl": tt.patch,
			"nodes/prod/n1.yaml": "serial: SN-4711\nmachineConfig: ../../base.yaml\nconfigPatches: [../../patch.tmpl]\n" + tt.node,
		})
		if got := strings.ReplaceAll(s.Source.DiskOrigin(s.One(t)), s.Dir+"/", ""); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
