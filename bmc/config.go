package bmc

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/inventory/identity"
)

// Config describes how to reach a BMC, and which machine is expected behind it.
type Config struct {
	// Address is https://host[:port], a host name or IP address, or ipmi://host[:port]. It must not
	// contain a user name or password. A path /redfish/v1/Systems/ID is the default for System.
	Address string
	// Username and Password belong to a BMC account that may configure boot and power.
	Username string
	Password string
	// PasswordSource tells where the password is from, such as a file. The error of a rejected login names it.
	PasswordSource string
	// BasicAuth sends the password with every request, and opens no session. It is for BMCs that offer
	// sessions, but reject every login. IPMI ignores it.
	BasicAuth bool
	// IPMIPrivilege is the privilege level of an IPMI session: "operator" or "administrator". Empty means
	// operator, which RecordConsole raises if the BMC demands it. Redfish ignores it.
	IPMIPrivilege string
	// CAFile is a PEM file with the authorities for this BMC only. Empty means those of the system.
	CAFile string
	// Fingerprint pins the BMC's public key. It is the SHA-256 of the SubjectPublicKeyInfo in its
	// certificate, as hex or as base64, with or without "sha256/" in front. If it is set, no
	// authority is needed, and CAFile and Insecure are ignored.
	Fingerprint string
	// PinCommand is the command line that saves the BMC's key as Fingerprint. The error of an unknown or changed key names it.
	PinCommand string
	// ServersOnly is for an address at which any device may answer. The password is only sent if the service root can be
	// read without it, and has Systems. IPMI needs no such care: there the BMC proves first that it knows the password (RAKP 2).
	ServersOnly bool
	// Insecure accepts any certificate of this BMC.
	Insecure bool
	// LegacyTLS also allows TLS 1.0 and 1.1 and ciphers with RSA key exchange. Some old BMCs need
	// them, but an attacker in the network may break them.
	LegacyTLS bool
	// System names the ComputerSystem by Id or by URI, for BMCs with several. If it is empty,
	// Expected decides, and then what the systems can do.
	System string
	// BootMode is "uefi" or "legacy". Empty means uefi, except where the mode of an override is the
	// BIOS setting itself (Dell, sushy-tools). Such a machine keeps its mode: see Identity.ModeChange.
	BootMode string
	// Boot is the default for Arm. Empty means BootPXE.
	Boot BootKind
	// Expected is what the inventory knows about the machine. It is used to choose one of several
	// systems. The caller must compare the machine with it (I1).
	Expected identity.Facts
	// Permit is called right before each request that changes the machine or its settings. If it
	// returns an error, the request is not sent, and the method returns ErrNotPermitted and that
	// error. The permission may end between two requests of one method. It must not block. nil
	// permits everything.
	Permit func() error
	// Log receives a debug line for each request. nil discards them. Passwords, tokens and bodies
	// are never logged (I9).
	Log *slog.Logger
	// OnRequest is called at the end of every request, for counters. It must not block, and must be
	// safe for concurrent use.
	OnRequest func(Exchange)
	// Trace receives a JSON line for each exchange: method, URL, status, some headers and the
	// bodies. Passwords, tokens and session ids are replaced (I9). The trace still contains serial
	// numbers and addresses. Each Write is one line. A writer that several clients share must be
	// safe for concurrent use, like an *os.File. nil means no trace.
	Trace io.Writer
	// Timeouts are the time limits. Zero values mean the defaults.
	Timeouts Timeouts
}

// Timeouts limit the work with one BMC. A connection has its own limit. When it also limited
// requests, it interrupted a PATCH that takes iDRACs 10 s and was applied anyway (bmclib#465).
type Timeouts struct {
	// Dial limits the TCP connection, the TLS handshake, and the first request, which is easy to
	// answer (10 s). With IPMI, it limits the wait for each answer.
	Dial time.Duration
	// Request limits one request with its answer (60 s).
	Request time.Duration
	// Operation limits one method of Client with all its retries (2 min).
	Operation time.Duration
	// Power limits the wait for one power state (5 min). Some HPE and Dell machines need more than
	// a minute to report Off (ironic-image#366).
	Power time.Duration
	// Poll is the time between two readings of the power state, and the longest pause between two
	// tries (3 s). Real BMCs cannot handle more requests (omni#785).
	Poll time.Duration
	// Logout limits the log-out, which also happens after the caller's context has ended. It also
	// limits how long a write may continue after that (10 s).
	Logout time.Duration
}

// Allowing returns the limits for a BMC that may take this long for a TLS handshake or an easy answer.
// No limit gets shorter.
func (t Timeouts) Allowing(slow time.Duration) Timeouts {
	const requests = 8 // about as many as identify a machine
	t = t.withDefaults()
	t.Dial, t.Request, t.Logout = max(t.Dial, slow), max(t.Request, slow), max(t.Logout, slow)
	t.Operation = max(t.Operation, requests*slow)
	return t
}

func (t Timeouts) withDefaults() Timeouts {
	for _, d := range []struct {
		value    *time.Duration
		standard time.Duration
	}{
		{&t.Dial, 10 * time.Second},
		{&t.Request, 60 * time.Second},
		{&t.Operation, 2 * time.Minute},
		{&t.Power, 5 * time.Minute},
		{&t.Poll, 3 * time.Second},
		{&t.Logout, 10 * time.Second},
	} {
		if *d.value <= 0 {
			*d.value = d.standard
		}
	}
	return t
}

// parseAddress adds the remedy to the errors of an address.
func parseAddress(address string) (bmcaddr.Address, error) {
	a, err := bmcaddr.Parse(strings.TrimSpace(address))
	switch {
	case errors.Is(err, bmcaddr.ErrCredentials):
		return a, fmt.Errorf("the BMC address %w; move the username to bmc.username and the password to bmc.passwordEnv or bmc.passwordFile", err)
	case err != nil:
		return a, fmt.Errorf("the BMC address %w; set bmc.address to https://host[:port], ipmi://host[:port] or a bare host", err)
	}
	return a, nil
}
