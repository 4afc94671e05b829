package settings_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

func TestSettingsOfTheBootServicesAreJudgedByWhatMachinesReach(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "snponly.efi"), "autoexec.ipxe")
	writeFile(t, filepath.Join(dir, "undionly.kpxe"), "")
	const proxy, off = "dhcp: {mode: proxy}, ", "dhcp: {mode: off}, "
	for text, want := range map[string]string{
		proxy + "network: {address: 127.0.0.2}, tftp: {listen: '127.0.0.2:69'}": "",
		proxy + "network: {address: 127.0.0.2}, tftp: {listen: '127.0.0.1:69'}": "tftp.listen",
		proxy + "network: {interfaces: [lo]}, tftp: {listen: '127.0.0.2:69'}":   "tftp.listen",
		proxy + "network: {interfaces: [lo]}, http: {listen: '127.0.0.2:80'}":   "http.listen",
		proxy + "network: {address: '::1'}":                                     "DHCP and TFTP need IPv4",
		off:                                                                     "",
		off + "network: {address: '::1'}":                                       "",
		off + "network: {address: 127.0.0.1}":                                   "",
		off + "network: {address: 192.0.2.9}":                                   "",
		proxy + "network: {interface: eno77}":                                   "no such interface",
		off + "tftp: {blockSize: 100}":                                          "provision.yaml:1:39: tftp.blockSize",
		off + "assets: {username: ops}":                                         "assets.passwordFile",
		off + "assets: {passwordFile: p}":                                       "assets.username",
		off + "assets: {username: ops, passwordFile: p, tokenFile: t}":          "assets.tokenFile",
	} {
		file := filepath.Join(dir, "provision.yaml")
		writeFile(t, file, "{"+text+"}")
		c, err := settings.Load(file, settings.Overrides{})
		if c.IPXEDir = dir; err == nil {
			err = c.Works()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
