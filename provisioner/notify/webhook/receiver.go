package webhook

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Format is the format of messages.
type Format string

// The formats.
const (
	FormatEvents Format = "events" // a signed JSON document for each event
	FormatSlack  Format = "slack"  // {"text": …}, as Slack, Mattermost and others take it
)

// runFinished is the value in States for the end of a run.
const runFinished = "RunFinished"

// healths are the values in States for changes of health.
var healths = []string{
	string(lifecycle.Down), string(lifecycle.Degraded), string(lifecycle.Healthy), string(lifecycle.HealthUnknown), string(lifecycle.Faulty),
}

// backupTypes has the Message.Type of each event about etcd backups.
var backupTypes = map[string]string{
	string(lifecycle.BackupTaken): "backup.taken", string(lifecycle.BackupWarning): "backup.warning",
	string(lifecycle.BackupFailed): "backup.failed", string(lifecycle.BackupRecovered): "backup.recovered",
}

// defaultStates are the states in which the work on a node ends, the end of a run, trouble with backups, and the changes
// of health.
var defaultStates = append([]string{
	string(lifecycle.Failed), string(lifecycle.Held), string(lifecycle.Maintenance), string(lifecycle.Ready), string(lifecycle.Upgraded), runFinished,
	string(lifecycle.BackupWarning), string(lifecycle.BackupFailed), string(lifecycle.BackupRecovered),
}, healths...)

// knownStates returns all states that a node can reach in a run or an upgrade.
func knownStates() []string {
	states := lifecycle.All()
	known := make([]string, 0, len(states)+1)
	for _, state := range states {
		known = append(known, string(state))
	}
	return slices.Concat(known, []string{runFinished}, healths, slices.Sorted(maps.Keys(backupTypes)))
}

// Receiver describes a receiver, and which messages it gets.
type Receiver struct {
	// Name identifies the receiver in the log and in the state. "" means the host in the URL. A
	// receiver with a new name gets the events from then on.
	Name string
	// URL is https://…, or http://… on loopback. URLFile is a file with the URL, because the URL of
	// a chat is a secret.
	URL, URLFile string
	// Format is the format. Empty means FormatEvents.
	Format Format
	// SecretFile or the environment variable SecretEnv contains the key for signatures: whsec_ and
	// 24 to 64 bytes in base64. FormatEvents needs one of them.
	SecretFile, SecretEnv string
	// Clusters and Causes select messages. Empty means all. Messages without a cause, such as
	// Ready, are always sent.
	Clusters, Causes []string
	// States are the states for which messages are sent, runFinished, values of health, and events of backups.
	// Empty means those that end a run, all changes of health, and trouble with backups.
	States []string
	// CAFile contains authorities for the receiver's certificate. "" means those of the host.
	CAFile string
	// Timeout limits one attempt. 0 means 10 seconds.
	Timeout time.Duration
}

// target is a checked receiver.
type target struct {
	Receiver
	name   string
	url    string
	key    []byte // nil means no signature
	client doer
}

// label returns a name for error messages, because the URL may be a secret.
func (r Receiver) label(i int) string {
	if r.Name != "" {
		return strconv.Quote(r.Name)
	}
	return "number " + strconv.Itoa(i+1)
}

// target checks a receiver and reads its files.
func (r Receiver) target() (*target, error) {
	if r.Format == "" {
		r.Format = FormatEvents
	}
	if len(r.States) == 0 {
		r.States = defaultStates
	}
	if r.Timeout == 0 {
		r.Timeout = 10 * time.Second
	}
	switch {
	case r.Format != FormatEvents && r.Format != FormatSlack:
		return nil, fmt.Errorf("unknown format %q: use %s or %s", r.Format, FormatEvents, FormatSlack)
	case r.Timeout < 0:
		return nil, fmt.Errorf("the timeout %s is negative: specify a duration such as 10s", r.Timeout)
	case slices.Contains(r.States, ""), slices.Contains(r.Clusters, ""), slices.Contains(r.Causes, ""):
		return nil, errors.New("a state, cluster or cause is empty: omit the list to match all")
	}
	for _, s := range r.States {
		if known := knownStates(); !slices.Contains(known, s) {
			return nil, fmt.Errorf("unknown state %q: use one of %s", s, strings.Join(known, ", "))
		}
	}
	u, err := r.address()
	if err != nil {
		return nil, err
	}
	t := &target{Receiver: r, name: r.Name, url: u.String()}
	if t.name == "" {
		t.name = u.Host
	}
	if t.key, err = r.key(); err != nil {
		return nil, err
	}
	if t.client, err = r.client(); err != nil {
		return nil, err
	}
	return t, nil
}

// address returns the URL. Its errors contain no secret part of it.
func (r Receiver) address() (*url.URL, error) {
	if (r.URL == "") == (r.URLFile == "") {
		return nil, errors.New("specify either a url or a urlFile")
	}
	text := r.URL
	if r.URLFile != "" {
		raw, err := input.ReadToken(r.URLFile)
		if err != nil {
			return nil, fmt.Errorf("read the URL: %w", err)
		}
		text = raw
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "":
		return nil, errors.New("the URL is invalid: use https://host/path")
	case u.Scheme != "https" && u.Scheme != "http":
		return nil, errors.New("the URL is neither https nor http: use https://host/path")
	case u.Scheme == "http" && !onLoopback(u.Hostname()):
		return nil, errors.New("the URL would send everything unencrypted: use https, or a loopback address")
	case u.User != nil:
		return nil, errors.New("the URL contains credentials: remove them; messages are signed")
	case u.Fragment != "":
		return nil, errors.New("the URL contains a fragment, which is never sent: remove # and what follows")
	}
	return u, nil
}

// key returns the key for signatures, or nil.
func (r Receiver) key() ([]byte, error) {
	var text string
	switch {
	case r.SecretFile != "" && r.SecretEnv != "":
		return nil, errors.New("specify a secretFile or a secretEnv, not both")
	case r.SecretFile != "":
		raw, err := input.ReadToken(r.SecretFile)
		if err != nil {
			return nil, fmt.Errorf("read the secret: %w", err)
		}
		text = raw
	case r.SecretEnv != "":
		if text = strings.TrimSpace(os.Getenv(r.SecretEnv)); text == "" {
			return nil, fmt.Errorf("the secret variable %s is empty: set it in the daemon's environment", r.SecretEnv)
		}
	case r.Format == FormatEvents:
		return nil, errors.New("messages are signed: specify a secretFile or a secretEnv")
	default:
		return nil, nil
	}
	key, err := parseSecret(text)
	if err != nil {
		return nil, err
	}
	return key, nil
}

// client returns a client that follows no redirects, because a signed message must not reach
// another receiver.
func (r Receiver) client() (doer, error) {
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: r.Timeout}).DialContext, TLSHandshakeTimeout: r.Timeout,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, MaxIdleConns: 1, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
		ForceAttemptHTTP2: true,
	}
	if r.CAFile != "" {
		var err error
		if transport.TLSClientConfig.RootCAs, _, err = input.ReadCA(r.CAFile); err != nil {
			return nil, fmt.Errorf("read the CA file: %w", err)
		}
	}
	return &http.Client{
		Transport: transport, Timeout: r.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

func onLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}
