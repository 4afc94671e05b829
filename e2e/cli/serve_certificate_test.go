package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

func TestTheEndOfTheDaemonsOwnCertificateIsAnnounced(t *testing.T) {
	t.Parallel()
	end := time.Now().AddDate(0, 0, 5)
	day := end.UTC().Format(time.DateOnly)
	f := startFleet(t, fleet.Config{Nodes: 1})
	s := newRemoteSiteUntil(t, f, end)

	if r := provision(t, "status", "--config", s.reader); !strings.Contains(r.err, day) {
		t.Errorf("status does not warn of %s:\n%s%s", day, r.out, r.err)
	}

	if _, page := s.ask(t, "https://"+s.address, "/", readingToken); !strings.Contains(page, day) {
		t.Errorf("the dashboard does not warn of %s", day)
	}

	if got := s.scrape(t).sum("provision_admin_certificate_expiry_timestamp_seconds"); got != float64(end.Unix()) {
		t.Errorf("the metric is %v, want %d", got, end.Unix())
	}

	found := report(t, provision(t, "doctor", "--config", f.ConfigFile(), "-o", "json"))["admin certificate"]
	if len(found) != 1 || found[0].Result != doctor.Warn {
		t.Errorf("the doctor finds %+v", found)
	}

	s.daemon.stop()
	if !strings.Contains(s.daemon.log.String(), day) {
		t.Errorf("the log does not warn of %s", day)
	}
}
