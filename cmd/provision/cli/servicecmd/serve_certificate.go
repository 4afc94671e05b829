package servicecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
	"github.com/talos-provision/provision/provisioner/web"
)

// This file announces the end of admin.certFile, which locks out every client on another host, and Prometheus too.

const (
	certificateCheck = "admin certificate"
	// certificateNotice is as long as for the CAs of a cluster.
	certificateNotice = 30 * 24 * time.Hour
	// The daemon keeps serving the certificate that it has read, and `provision reload` only reads the inventory.
	certificateRemedy = "renew admin.certFile, and send the daemon SIGHUP, as `sudo systemctl reload provision` does"
)

// describeCertificate says when the daemon's certificate ends, and whether it is due for renewal.
func describeCertificate(end, now time.Time) (text string, isDue bool) {
	day := end.UTC().Format(time.DateOnly)
	switch {
	case now.After(end):
		return "the daemon's certificate has expired on " + day, true
	case end.Sub(now) < certificateNotice:
		return "the daemon's certificate expires on " + day, true
	}

	return "the daemon's certificate is valid until " + day, false
}

// checkCertificate returns no check without TLS. It never fails, because machines and the socket need no certificate.
func checkCertificate(admin *web.Server) []api.Check {
	certificate := admin.Certificate()
	if certificate == nil {
		return nil
	}

	text, isDue := describeCertificate(certificate.NotAfter, time.Now())
	if isDue {
		text += ": " + certificateRemedy
	}

	return []api.Check{{Name: certificateCheck, OK: true, Warns: isDue, What: text}}
}

// logDueCertificate warns at the start, and then once a day until ctx ends.
func logDueCertificate(ctx context.Context, s *session.Session, admin *web.Server) {
	_ = wait.PollUntilContextCancel(ctx, 24*time.Hour, true, func(context.Context) (bool, error) {
		for _, check := range checkCertificate(admin) {
			if check.Warns {
				s.Log.Warn(check.What)
			}
		}

		return false, nil
	})
}

// newCertificateMetric is for a server with TLS. The metric of the clusters' certificates does not fit, because its alert names a cluster.
func newCertificateMetric(admin *web.Server) prometheus.Collector {
	options := prometheus.GaugeOpts{
		Name: "provision_admin_certificate_expiry_timestamp_seconds",
		Help: "When the certificate that the admin API serves expires. Absent without admin.certFile.",
	}

	return prometheus.NewGaugeFunc(options, func() float64 { return float64(admin.Certificate().NotAfter.Unix()) })
}

// ExamineCertificate reads the file, because the doctor also runs before the daemon does.
func ExamineCertificate(c settings.Admin) []doctor.Finding {
	if c.CertFile == "" {
		return nil
	}

	finding := doctor.Finding{Check: certificateCheck, Subject: c.CertFile, Result: doctor.OK}

	pair, err := input.ReadKeyPair(c.CertFile, c.KeyFile)
	if err != nil {
		finding.Result = doctor.Warn
		finding.Message = fmt.Sprintf("its expiry is unknown: %v", err)
		finding.Hint = "check admin.certFile and admin.keyFile, and run doctor as the daemon's user"
		return []doctor.Finding{finding}
	}

	text, isDue := describeCertificate(pair.Leaf.NotAfter, time.Now())
	finding.Message = text
	if isDue {
		finding.Result = doctor.Warn
		finding.Hint = certificateRemedy
	}

	return []doctor.Finding{finding}
}
