package cli_test

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu/image"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
	"github.com/talos-provision/provision/pxe"
)

func TestDoctorAndPullUseTheAuthorityAndPasswordOfAPrivateFactory(t *testing.T) {
	t.Parallel()
	images := newImageFactory(t)
	private := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); r.URL.Path != "/" && (user != "ops" || password != "right") {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(w, r)
	}))
	defer private.Close()
	for password, want := range map[string]doctor.Result{"right": doctor.OK, "wrong": doctor.Fail} {
		dir := t.TempDir()
		if err := os.MkdirAll(dir+"/nodes/a", 0o700); err != nil {
			t.Fatal(err)
		}
		config := dir + "/provision.yaml"
		writeFile(t, config, "{inventory: nodes, state: "+dir+", dhcp: {mode: off}, tftp: {listen: '127.0.0.1:0'}, http: {listen: '127.0.0.1:0'}, "+
			"assets: {factory: '"+private.URL+"', cache: "+dir+"/cache, caFile: ca.pem, username: ops, passwordFile: password}}")
		writeFile(t, dir+"/ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: private.Certificate().Raw})))
		writeFile(t, dir+"/password", password)
		writeFile(t, dir+"/nodes/a/one.yaml", "{serial: QK7001, install: true, kernelArgs: talos.platform=metal slab_nomerge pti=on, talosVersion: v1.13.9, schematicID: "+plainSchematic+
			", bmc: {address: '"+private.URL+"', username: ops, passwordFile: "+dir+"/password}}")
		if got := report(t, provision(t, "--config", config, "doctor", "-o", "json"))["factory"]; doctor.Worst(got) != want {
			t.Errorf("with the %s password the doctor says %+v", password, got)
		}
		if r := provision(t, "--config", config, "assets", "pull", "--cluster", "a"); (r.status == exitDone) != (want == doctor.OK) {
			t.Errorf("pull with the %s password: %+v", password, r)
		}
	}
}

func TestThePinnedIPXEIsFetchedToWhereARunFindsIt(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "needs Debian's iPXE")
	from := image.FromEnvironment(os.Getenv).IPXEDir()
	if _, err := os.Stat(from); err != nil {
		needs.Lacking(t, "%v: run `make deps`", err)
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "provision.yaml")
	writeFile(t, config, "")
	if r := provision(t, "--config", config, "assets", "ipxe", "--from", config); r.status != exitFailed || !strings.Contains(r.err, "SHA-256") {
		t.Errorf("from another file: %+v", r)
	}
	provision(t, "--config", config, "assets", "ipxe", "--from", from, "-o", "json").says(t, exitDone, "snponly.efi")
	found := configOf(t, config).IPXEDir
	if err := pxe.CheckIPXEDir(found); err != nil || found != filepath.Join(dir, "ipxe") {
		t.Errorf("a run looks in %s: %v", found, err)
	}
}
