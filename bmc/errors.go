package bmc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
	"github.com/talos-provision/provision/internal/wording"
)

// Kinds of errors, for errors.Is. The text of a returned error names the BMC, the operation, and
// what to do next.
var (
	// ErrUnauthorized: the BMC refused the user name or password, or dropped the session twice.
	// There is no further log-in, because BMCs lock accounts.
	ErrUnauthorized = errors.New("the BMC rejected the credentials")
	// ErrNotTried: the BMC refused this user name and password a short time ago, and was not asked
	// again. The error is also that refusal, usually ErrUnauthorized.
	ErrNotTried = errors.New("the password was already rejected")
	// ErrNoAccount: Config has no user name or no password. The BMC was not asked.
	ErrNoAccount = errors.New("the BMC username or password is missing")
	// ErrPasswordChange: the BMC accepts the password, but it must be changed before anything else
	// is allowed (DSP0266, "Password change required handling").
	ErrPasswordChange = errors.New("the BMC password must be changed first")
	// ErrForbidden: the account lacks the right for this request (403).
	ErrForbidden = errors.New("the BMC user has insufficient privileges")
	// ErrUnreachable: there was no answer from the BMC.
	ErrUnreachable = errors.New("the BMC is unreachable")
	// ErrKeyChanged: the BMC has another key than Config.Fingerprint. The error is a KeyError.
	ErrKeyChanged = errors.New("the BMC's key has changed")
	// ErrUnidentified: Config.ServersOnly has kept the password from a device.
	ErrUnidentified = errors.New("it does not show that it is a server's BMC, and got no password")
	// ErrOverrideNotKept: the BMC accepted a boot override, but does not show it (I4).
	ErrOverrideNotKept = errors.New("the BMC accepted the boot override but did not keep it")
	// ErrOverrideRefused: every way to write the boot override was refused.
	ErrOverrideRefused = errors.New("the BMC refused the boot override")
	// ErrMustBeOff: the machine is in its firmware, and the BMC takes no boot override until it is off
	// or runs an operating system. The error is also ErrOverrideRefused.
	ErrMustBeOff = errors.New("the machine is in POST or firmware setup and must be powered off")
	// ErrNoMedia: the BMC shows no virtual CD.
	ErrNoMedia = errors.New("the BMC has no virtual CD")
	// ErrMediaRefused: the BMC refused all requests to insert or eject a medium, or accepted one
	// and does not show the result.
	ErrMediaRefused = errors.New("the BMC did not accept the virtual medium")
	// ErrNoSystem: the BMC shows no ComputerSystem, or not the requested one.
	ErrNoSystem = errors.New("the BMC has no such system")
	// ErrAmbiguousSystem: the BMC has several systems, and nothing says which one is meant.
	ErrAmbiguousSystem = errors.New("the BMC has several systems")
	// ErrLicence: the BMC needs a licence for this request (403). The password is right.
	ErrLicence = errors.New("the BMC has no licence for this")
	// ErrPowerTimeout: the machine did not reach the power state in time.
	ErrPowerTimeout = errors.New("timed out waiting for the power state")
	// ErrPowerRefused: every reset type was refused.
	ErrPowerRefused = errors.New("the BMC refused to change the power state")
	// ErrSessionLimit: all sessions of the BMC are in use (RAC0218 on iDRAC), and it does not
	// accept Basic authentication.
	ErrSessionLimit = errors.New("the BMC has no free session")
	// ErrNotPermitted: Config.Permit refused a request, and it was not sent.
	ErrNotPermitted = errors.New("the request was not sent to the BMC")
	// ErrClosed: the Client was closed.
	ErrClosed = errors.New("the BMC client is closed")
)

// hints say what a person can do about an error. %s is the user name.
var hints = []struct {
	kind error
	text string
}{
	{ErrUnauthorized, "check bmc.username (now %q) and the variable or file its password comes from; the login was not retried, to avoid a lockout"},
	{ErrUnidentified, "if it is one, name its address alone in --bmc, and not in a range"},
	{ErrNoAccount, "set bmc.username, and bmc.passwordEnv or bmc.passwordFile"},
	{ErrPasswordChange, "change the password of %q in the BMC's web UI or by a PATCH of Password to the account that the BMC names, then update the variable or file of bmc.passwordEnv or bmc.passwordFile"},
	{ipmi.ErrPrivilege, "grant %q that level for IPMI over LAN in the BMC's web UI, or change bmc.ipmiPrivilege (default: operator)"},
	{ErrForbidden, "allow %q to read, configure boot and control power in the BMC's web UI, or use other credentials; the password is valid"},
	{ErrNotPermitted, "another controller may be working on the machine now"},
	{ErrMustBeOff, "its power state is unchanged; power it off with `provision bmc power off` and retry"},
	{errModeFixed, "the machine was not reset; set bmc.bootMode to the mode its BIOS uses"},
	{ErrOverrideNotKept, "the machine was not reset; try another boot method, or check its boot settings and BMC firmware version"},
	{ErrOverrideRefused, "the machine was not reset; check that the BMC user may configure boot and that PXE is enabled in the BIOS"},
	{errNoRedfish, "use bmc.boot: pxe, or set bmc.address to https://host if the BMC has Redfish"},
	{ErrNoMedia, "virtual media may need a licence on this BMC (HPE iLO Advanced, Supermicro DCMS, Dell Enterprise); use bmc.boot: pxe otherwise"},
	{ErrMediaRefused, "the machine was not reset; check that the BMC reaches the image's host and port, and that no other medium is mounted in the BMC's web UI"},
	{ErrNoSystem, "check that bmc.address is a server's own BMC and that bmc.system, if set, is one of its systems"},
	{ErrAmbiguousSystem, "set bmc.system to one of them (discover: pass its URL, as in --bmc https://HOST/redfish/v1/Systems/ID)"},
	{errTooMany, "check that bmc.address is a server's own BMC, and not an aggregator"},
	{ErrLicence, "install the licence on the BMC, which some need for all of Redfish, or set bmc.address to ipmi://HOST, because IPMI needs no licence for power and PXE; the password is valid"},
	{errNoShutdown, "the power was not cut; shut the machine down from its operating system, or omit --graceful"},
	{errLegacyBIOS, "boot it by PXE, or set bmc.bootMode to uefi, which changes the BIOS: a system that was installed in legacy mode will no longer boot"},
	{ErrPowerTimeout, "check the machine's console and the BMC's event log"},
	{ErrPowerRefused, "check that the BMC user may control power and that power control works in the BMC's web UI"},
	{ipmi.ErrFull, "close other IPMI clients; a BMC closes an idle session after a minute"},
	{ipmi.ErrTooLong, "use shorter credentials, or set bmc.address to https://host if the BMC has Redfish"},
	{ipmi.ErrVersion, "update the BMC's firmware, or omit bmc and power on the machine manually"},
	{ipmi.ErrSuite, "enable one of them in the BMC's web UI, for the level of bmc.ipmiPrivilege (default: operator); the password was not tried"},
	{ipmi.ErrNobody, "check bmc.address, that UDP reaches its port, and that IPMI over LAN is enabled"},
	{ipmi.ErrNoAnswer, "check the network to the BMC and that the server has power, or reset the BMC, which does not restart the machine"},
	{ipmi.ErrGarbled, "check the network to the BMC and retry, or update the BMC's firmware"},
	{ErrSessionLimit, "close sessions on the BMC, or wait about 30 minutes until they time out"},
	{ErrKeyChanged, "if the BMC was replaced or its certificate renewed, read the new fingerprint in the BMC's web UI and update bmc.fingerprint; otherwise the connection to the BMC is being intercepted"},
	{errCertificate, "set bmc.caFile to the CA that signed the BMC's certificate, or bmc.fingerprint to the key's fingerprint after comparing it with the BMC's web UI, or bmc.insecure: true"},
	{errBadCertificate, "give the BMC a new certificate; if the serial number of this one is negative, GODEBUG=x509negativeserial=1 in the environment of provision accepts it"},
	{errOldTLS, "update the BMC's firmware, or set bmc.legacyTLS: true"},
	{errBodyTooLarge, "check that bmc.address is a server's own BMC, and its firmware version"},
	{errSilent, "its web server seems to hang: reset the BMC, for example with `ipmitool mc reset cold`, " +
		"which does not restart the machine; if the BMC is only slow, raise bmc.timeout"},
	{errNoResponse, "check the network to the BMC and that the server has power" + tryIt + "; if the BMC is only slow, raise bmc.timeout"},
	{ErrUnreachable, "check bmc.address, the network to it and that Redfish is enabled" + tryIt + "; use ipmi://host for a BMC without Redfish"},
}

// tryIt is the part of a hint that shows how to ask a BMC by hand. explain fills in its address.
const tryIt = ", so that `curl -k ADDRESS/redfish/v1/` responds"

// errGaveUp ends an operation that has used its own time, and not that of its caller.
var errGaveUp = errors.New("timed out")

// errSilent means that the web server of a BMC hangs.
var errSilent = errors.New("it accepts connections but does not respond")

// errNoResponse is a timeout without a new connection. The BMC may hang, be cut off, or have no power (I14).
var errNoResponse = errors.New("it did not respond in time")

// Error is an error of a BMC, for a person.
type Error struct {
	// Operation is what was being done, and BMC is the address.
	Operation, BMC string
	Err            error
	// Hint says what to do. It may be empty.
	Hint string
}

// Error implements error.
func (e *Error) Error() string {
	text := fmt.Sprintf("%s at BMC %s: %v", e.Operation, e.BMC, e.Err)
	if e.Hint != "" {
		text += "; " + e.Hint
	}
	return text
}

// Unwrap returns the original error.
func (e *Error) Unwrap() error { return e.Err }

// explain adds the operation, the BMC and a hint to an error.
func (c *Client) explain(operation string, err error) error {
	if err == nil {
		return nil
	}
	told := &Error{Operation: operation, BMC: c.endpoint, Err: err}
	for _, h := range hints {
		if errors.Is(err, h.kind) {
			if !strings.Contains(err.Error(), h.kind.Error()) { // the text of the answer does not contain the kind
				told.Err = fmt.Errorf("%w: %w", h.kind, err)
			}
			if told.Hint = h.text; strings.Contains(h.text, "%q") {
				told.Hint = fmt.Sprintf(h.text, c.cfg.Username)
			}
			break
		}
	}
	if r, ok := errors.AsType[*refusal](err); ok && r.login && errors.Is(r, ErrUnauthorized) {
		told.Hint += "; if the password works with `curl -u`, set bmc.basicAuth: true (discover: --basic-auth)"
	}
	if r, ok := errors.AsType[*refusal](err); ok && r.status == http.StatusMethodNotAllowed && errors.Is(err, ErrOverrideRefused) {
		told.Hint = "the machine was not reset; this BMC has no writable boot override: update its firmware, or set bmc.address to ipmi://HOST"
	}
	if errors.Is(err, ErrUnauthorized) && c.cfg.PasswordSource != "" {
		told.Hint += "; the password is from " + c.cfg.PasswordSource
	}
	// A certificate that the configured CA does not vouch for is no first contact.
	if key, ok := errors.AsType[*KeyError](err); ok && c.cfg.PinCommand != "" && (key.Pinned != "" || c.cfg.CAFile == "") {
		told.Hint = AdvisePin(c.cfg.PinCommand)
	}
	byHand := ""
	if strings.HasPrefix(c.endpoint, "http") {
		byHand = strings.Replace(tryIt, "ADDRESS", c.endpoint, 1)
	}
	told.Hint = strings.Replace(told.Hint, tryIt, byHand, 1)
	return told
}

// unreachable adds the kind to a transport error. If the context has ended, that error is kept.
func unreachable(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); errors.Is(cause, errGaveUp) {
		return fmt.Errorf("%w: %w: %w", ErrUnreachable, cause, err)
	} else if cause != nil {
		return fmt.Errorf("%w (%w)", cause, err)
	}
	if errors.Is(err, errBodyTooLarge) {
		return err
	}
	kind := tlsKind(err)
	if key, is := errors.AsType[*KeyError](kind); is { // the network works, so the text does not blame it
		return key
	}
	if kind != nil {
		return fmt.Errorf("%w: %w: %w", ErrUnreachable, kind, err)
	}
	return fmt.Errorf("%w: %w", ErrUnreachable, err)
}

// refusal is an HTTP answer that is not successful.
type refusal struct {
	method, path string
	status       int
	task         string        // the state in which the task at path ended; then there is no status
	after        time.Duration // Retry-After
	code, text   string
	notes        []note
	wrong        bool // the body contains a real error
	login        bool // the request was to open a session
	scrub        func(string) string
}

// note is an entry of @Message.ExtendedInfo.
type note struct {
	ID       text       `json:"MessageId"` // iLO writes MessageID, and encoding/json ignores case
	Message  text       `json:"Message"`
	Severity text       `json:"Severity"`
	Args     list[text] `json:"MessageArgs"`
	Related  list[text] `json:"RelatedProperties"`
}

// successes are how the names of messages end that are not errors. Some BMCs put them where errors
// belong (ansible-collections/community.general#3509; iLO: SystemResetRequired).
var successes = []string{"Success", "ResetRequired", "ResetInProgress", "Created", "Modified"}

func isSuccess(id string) bool {
	return slices.ContainsFunc(successes, func(end string) bool { return strings.HasSuffix(id, end) })
}

func (c *Client) refuse(r request, a answer) *refusal {
	out := &refusal{method: r.method, path: r.path, status: a.status, after: retryAfter(a.header, time.Now()), scrub: c.secrets.scrub}
	var body struct {
		Error object[struct {
			Code    text       `json:"code"`
			Message text       `json:"message"`
			Notes   list[note] `json:"@Message.ExtendedInfo"`
		}] `json:"error"`
		Notes list[note] `json:"@Message.ExtendedInfo"`
	}
	if to := a.header.Get("Location"); to != "" && a.status >= 300 && a.status < 400 {
		out.text = "it redirects to " + safePath(to)
	}
	if decode(a.body, &body) != nil {
		return out
	}
	e := body.Error.value
	if e.Message != "" {
		out.text = string(e.Message)
	}
	out.code = string(e.Code)
	out.wrong = len(e.Notes) == 0 && out.code+out.text != "" && !isSuccess(out.code)
	for _, n := range e.Notes {
		out.wrong = out.wrong || !isSuccess(string(n.ID)) && !strings.EqualFold(string(n.Severity), "OK")
	}
	out.notes = append(out.notes, e.Notes...)
	out.notes = append(out.notes, body.Notes...)
	return out
}

// maxWords limits how much of a BMC's message is shown, in bytes.
const maxWords = 1000

// Error returns the request, the status and the BMC's message in one line.
func (r *refusal) Error() string {
	var said []string
	for _, n := range r.notes {
		part := lastOf(string(n.ID))
		if len(n.Args) > 0 {
			part += fmt.Sprintf(" %v", []text(n.Args))
		}
		if n.Message != "" {
			part = strings.TrimSpace(part + ": " + string(n.Message))
		}
		said = append(said, part)
	}
	switch {
	case len(said) == 0:
		said = append(said, strings.TrimSpace(lastOf(r.code)+" "+r.text))
	case r.text != "" && !strings.Contains(r.text, "ExtendedInfo") && !strings.Contains(strings.Join(said, "; "), r.text):
		said = append([]string{r.text}, said...)
	}
	message := oneLine(strings.Join(said, "; "), maxWords)
	if message == "" {
		message = "no reason given"
	}
	if r.task != "" {
		return r.scrub(fmt.Sprintf("the task %s finished as %s (%s)", r.path, r.task, message))
	}
	return r.scrub(fmt.Sprintf("%s %s returned HTTP %d (%s)", r.method, r.path, r.status, message))
}

// Unwrap returns the kinds that follow from the answer.
func (r *refusal) Unwrap() error {
	switch {
	case r.says(passwordChange...):
		return ErrPasswordChange
	case r.status == 401:
		return ErrUnauthorized
	case r.status == 403 && r.says("OemLicenseNotPassed", "LicenseNotPassed", "NoValidLicense", "InsufficientLicense", "LicenseKeyRequired"):
		return ErrLicence
	case r.status == 403 && strings.Contains(strings.ToLower(r.text), "licen"):
		return ErrLicence
	case r.status == 403:
		return ErrForbidden
	}
	return nil
}

// passwordChange are the messages of a BMC whose password must be changed first. iDRACs have their own
// (dell/iDRAC-Redfish-Scripting#346).
var passwordChange = []string{"PasswordChangeRequired", "SWC1908"}

// says reports whether the refusal has one of the messages. It ignores the name and version of the
// registry, which differ between firmware versions.
func (r *refusal) says(messages ...string) bool {
	for _, m := range messages {
		if strings.EqualFold(lastOf(r.code), m) {
			return true
		}
		for _, n := range r.notes {
			if strings.EqualFold(lastOf(string(n.ID)), m) {
				return true
			}
		}
	}
	return false
}

// mentions reports whether the refusal is about a property or contains a phrase.
func (r *refusal) mentions(phrase string) bool {
	phrase = strings.ToLower(phrase)
	has := func(t text) bool { return strings.Contains(strings.ToLower(string(t)), phrase) }
	if has(text(r.text)) {
		return true
	}
	for _, n := range r.notes {
		if has(n.Message) {
			return true
		}
		for _, v := range append(append([]text(nil), n.Args...), n.Related...) {
			if has(v) {
				return true
			}
		}
	}
	return false
}

// lastOf returns the message in a MessageId such as Base.1.18.PropertyUnknown.
func lastOf(id string) string { return id[strings.LastIndexByte(id, '.')+1:] }

// oneLine joins white space and cuts the text at a length in bytes, without splitting a character.
func oneLine(s string, limit int) string {
	s = strings.Join(strings.Fields(strings.ToValidUTF8(s, "")), " ")
	return wording.Clip(s, limit)
}
