package talos

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/wording"
)

// Problems with the client certificate of a talosconfig, for errors.Is.
var (
	// ErrAccessExpired: the client certificate has expired.
	ErrAccessExpired = errors.New("the talosconfig's client certificate has expired")
	// ErrAccessExpires: it expires in less than a month.
	ErrAccessExpires = errors.New("the talosconfig's client certificate expires soon")
	// ErrNoClientAuth: Talos only accepts it up to 1.12.3 (siderolabs/talos#12870).
	ErrNoClientAuth = errors.New("the talosconfig's client certificate is missing the extended key usage \"client authentication\", and Talos 1.12.4 and later reject it")
)

// soon is how long before its end a client certificate is reported.
const soon = 30 * 24 * time.Hour

// Faults returns the problems of the client certificate, each with the command that makes a new
// one.
func (a *Access) Faults(now time.Time) []error {
	if now.After(a.NotAfter) {
		return []error{fmt.Errorf("%w on %s; generate a new talosconfig from the cluster's secrets: `talosctl gen config CLUSTER https://ENDPOINT:6443 --with-secrets secrets.yaml --output-types talosconfig --output talosconfig`",
			ErrAccessExpired, a.NotAfter.UTC().Format(time.DateOnly))}
	}
	var faults []error
	renew := "generate a new talosconfig: " + wording.InlineCommand(
		"talosctl", "config", "new", "talosconfig.new", "--talosconfig", a.File, "--context", a.Context, "--nodes", "CONTROLPLANE")
	if a.NotAfter.Sub(now) < soon {
		faults = append(faults, fmt.Errorf("%w, on %s; %s", ErrAccessExpires, a.NotAfter.UTC().Format(time.DateOnly), renew))
	}
	if !a.clientAuth {
		faults = append(faults, fmt.Errorf("%w; %s", ErrNoClientAuth, renew))
	}
	return faults
}

// valid returns an error if the client certificate has expired.
func (a *Access) valid(now time.Time) error {
	if faults := a.Faults(now); len(faults) > 0 && errors.Is(faults[0], ErrAccessExpired) {
		return faults[0]
	}
	return nil
}

// forClients reports whether a certificate has the extended key usage for clients.
func forClients(leaf *x509.Certificate) bool {
	return slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
}
