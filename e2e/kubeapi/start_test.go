package kubeapi_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"

	"github.com/talos-provision/provision/e2e/kubeapi"
)

func TestSaysThatTheProgramsAreNotBuilt(t *testing.T) {
	t.Parallel()
	_, err := kubeapi.Start(t.Context(), kubeapi.Options{Dir: t.TempDir(), Programs: t.TempDir()})
	if !errors.Is(err, kubeapi.ErrNotBuilt) {
		t.Errorf("it ends with %v", err)
	}
}

func TestTakesAClustersAuthorityAndLeavesNothingRunning(t *testing.T) {
	t.Parallel()
	// This first start checks that the programs are installed.
	kubeapi.StartForTest(t, "127.71.0.2")
	ca, err := x509.NewSelfSignedCertificateAuthority(x509.ECDSA(true), x509.Organization("of-the-cluster"), x509.NotAfter(time.Now().Add(time.Hour)))
	must(t, err)
	options := kubeapi.Options{Dir: t.TempDir(), Address: "127.71.0.3", Port: 6443, Authority: x509.NewCertificateAndKeyFromCertificateAuthority(ca)}
	api, err := kubeapi.Start(t.Context(), options)
	must(t, err)
	if api.Endpoint != "https://127.71.0.3:6443" {
		t.Errorf("it is at %s", api.Endpoint)
	}
	kubeconfig, err := api.Kubeconfig()
	must(t, err)
	if !bytes.Contains(kubeconfig, []byte(base64.StdEncoding.EncodeToString(ca.CrtPEM))) {
		t.Error("the kubeconfig names another authority")
	}
	must(t, api.Stop())
	connection, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", strings.TrimPrefix(api.Endpoint, "https://"))
	if err == nil {
		_ = connection.Close()
		t.Error("something still listens")
	}
}

func TestTheLogOfAServerThatExitsOutlivesItsDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", t.TempDir())
	for program, script := range map[string]string{"etcd/usr/bin/etcd": "exec sleep 600", "kube-apiserver/kube-apiserver": `echo "$@"; exit 1`} {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, program)), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\n"+script), 0o700))
	}
	_, err := kubeapi.Start(t.Context(), kubeapi.Options{Dir: dir, Programs: dir})
	if err == nil {
		t.Fatal("it has started")
	}
	must(t, os.RemoveAll(dir))
	_, kept, _ := strings.Cut(err.Error(), "see ")
	if log, _ := os.ReadFile(kept); !bytes.Contains(log, []byte("--advertise-address 127.0.0.1")) {
		t.Errorf("%v: the log has %q", err, log)
	}
}
