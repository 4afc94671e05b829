package web_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestOnlyAClientThatMeetsAnExpiredCertificateIsToldToReloadTheDaemon(t *testing.T) {
	t.Parallel()
	stranger := newAuthority(t, "another CA")
	for left, wantsReload := range map[time.Duration]bool{-time.Hour: true, time.Hour: false} {
		certFile, keyFile := clitest.WriteCertificateUntil(t, t.TempDir(), "127.0.0.1", time.Now().Add(left))
		daemon := serve(t, newFake(), web.Options{Listen: "127.0.0.1:0", CertFile: certFile, KeyFile: keyFile})

		_, err := clientOf(t, client.Endpoint{URL: daemon.url("https"), CAFile: stranger.file}).Runs(t.Context())

		failed, is := errors.AsType[*api.Error](err)
		if !is || strings.Contains(failed.Hint, "systemctl reload provision") != wantsReload {
			t.Errorf("with %s left, the error is %v", left, err)
		}
	}
}

func TestARenewedCertificateOnlyCountsAfterAReload(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := time.Now().Truncate(time.Second)
	renewed := first.AddDate(1, 0, 0)
	certFile, keyFile := clitest.WriteCertificateUntil(t, dir, "127.0.0.1", first)
	server := serve(t, newFake(), web.Options{Listen: "127.0.0.1:0", CertFile: certFile, KeyFile: keyFile}).server

	clitest.WriteCertificateUntil(t, dir, "127.0.0.1", renewed)
	if end := server.Certificate().NotAfter; !end.Equal(first) {
		t.Errorf("before the reload, it ends at %s, want %s", end, first)
	}

	if err := server.Reload(); err != nil {
		t.Fatal(err)
	}

	if end := server.Certificate().NotAfter; !end.Equal(renewed) {
		t.Errorf("after the reload, it ends at %s, want %s", end, renewed)
	}
}
