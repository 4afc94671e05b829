package talos

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/memo"
)

// Access contains an administrator's credentials for a cluster's nodes, from one context of a
// talosconfig. It never shows the key when it is printed (I9).
type Access struct {
	// File is the file of the talosconfig, if there is one.
	File string
	// Context is the name of the context, and Contexts are the names of all contexts in the
	// talosconfig.
	Context  string
	Contexts []string
	// Endpoints and Nodes are those of the context. The calls of this package do not use them.
	Endpoints, Nodes []string
	// Roles are the Talos roles of the client certificate, such as "os:admin".
	Roles []string
	// Authority is the certificate of the cluster's CA, as PEM in base64.
	Authority string
	// NotAfter is when the client certificate expires.
	NotAfter time.Time

	issued     bool     // the client certificate is made from the secrets bundle
	clientAuth bool     // the client certificate is valid for clients
	hosts      []string // the context's endpoints and nodes
	key        memo.Key // the same for all that a node treats alike

	// secret returns the key and the authority. It is a function, because printers, encoders and
	// comparisons never call one.
	secret func() (certificate *tls.Certificate, authority *x509.CertPool)
}

// LoadAccess reads the talosconfig at path like ParseAccess. Errors name the file and what to do,
// and contain nothing from it.
func LoadAccess(path, authority string) (*Access, error) {
	text, err := input.Config.Piped().Read(path)
	if err != nil {
		return nil, fmt.Errorf("reading the talosconfig (set its path, or generate one for the cluster): %w", err)
	}
	return ReadAccess(path, text.Data, authority)
}

// ReadAccess is LoadAccess for a talosconfig that was read from path.
func ReadAccess(path string, data []byte, authority string) (*Access, error) {
	access, err := ParseAccess(data, authority)
	if access != nil {
		access.File = path
		err = access.valid(time.Now()) // this error contains the file in its command
	}
	if err != nil {
		return nil, fmt.Errorf("talosconfig %s: %w", path, err)
	}
	return access, nil
}

// ParseAccess reads the context of a talosconfig for the cluster with an authority: see
// ChooseContext. If the client certificate has expired, the error is an ErrAccessExpired.
func ParseAccess(data []byte, authority string) (*Access, error) {
	config, err := clientconfig.FromBytes(data)
	if err != nil {
		// The original error is left out, because YAML errors contain parts of the text.
		return nil, fmt.Errorf("is not valid YAML%s; fetch it again or generate a new one with talosctl", lineOf(err))
	}
	name := ChooseContext(config, authority)
	section := config.Contexts[name]
	switch {
	case len(config.Contexts) == 0:
		return nil, errors.New("has no contexts: it is empty, or another kind of file")
	case name == "":
		return nil, fmt.Errorf("has no current context; select one of %s", contextNames(config))
	case section == nil:
		return nil, fmt.Errorf("has no context %q, which is set as its current context; select one of %s", name, contextNames(config))
	}
	access, err := newAccess(name, section)
	if err != nil {
		return nil, fmt.Errorf("context %q: %w", name, err)
	}
	access.Contexts = slices.Sorted(maps.Keys(config.Contexts))
	return access, access.valid(time.Now())
}

// ChooseContext returns the context of a talosconfig for the cluster with an authority, given as
// machine.ca.crt of a machine config. `talosctl config merge` puts several clusters into one file.
// If the current context fits, if none fits, or if no authority is given, it returns the current
// one.
func ChooseContext(config *clientconfig.Config, authority string) string {
	wanted := AuthorityOf(authority)
	fits := func(name string) bool {
		section := config.Contexts[name]
		return section != nil && bytes.Equal(AuthorityOf(section.CA), wanted)
	}
	if len(wanted) == 0 || fits(config.Context) {
		return config.Context
	}
	names := slices.Sorted(maps.Keys(config.Contexts))
	if i := slices.IndexFunc(names, fits); i >= 0 {
		return names[i]
	}
	return config.Context
}

// AuthorityOf returns the certificate in a text of PEM in base64, or nil.
func AuthorityOf(text string) []byte {
	decoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil {
		return nil
	}
	block, _ := pem.Decode(decoded)
	if block == nil {
		return nil
	}
	return block.Bytes
}

func newAccess(name string, section *clientconfig.Context) (*Access, error) {
	if section.Crt == "" || section.Key == "" {
		return nil, errors.New("contains no client certificate and key; logins through Omni or a password are not supported: use the talosconfig that was generated with the cluster's secrets")
	}
	ca, err := base64.StdEncoding.DecodeString(section.CA)
	authority := x509.NewCertPool()
	if err != nil || !authority.AppendCertsFromPEM(ca) {
		return nil, errors.New("its ca is not a base64-encoded certificate, so no node could be verified; regenerate the talosconfig")
	}
	certificate, err := clientCertificate(section)
	if err != nil {
		return nil, err
	}
	return &Access{
		Context:    name,
		Endpoints:  section.Endpoints,
		Nodes:      section.Nodes,
		Roles:      certificate.Leaf.Subject.Organization,
		Authority:  section.CA,
		NotAfter:   certificate.Leaf.NotAfter,
		hosts:      hostsOf(section),
		key:        memo.KeyOf(section.CA, section.Crt),
		clientAuth: forClients(certificate.Leaf),
		secret:     func() (*tls.Certificate, *x509.CertPool) { return certificate, authority },
	}, nil
}

// hostsOf returns the hosts of a context's endpoints and nodes, which may have a scheme and a port.
func hostsOf(section *clientconfig.Context) (hosts []string) {
	for _, entry := range slices.Concat(section.Endpoints, section.Nodes) {
		if _, rest, found := strings.Cut(entry, "://"); found {
			entry = strings.Trim(rest, "/")
		}
		host, _, err := net.SplitHostPort(entry)
		if err != nil {
			host = strings.Trim(entry, "[]")
		}
		if host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// clientCertificate combines certificate and key. The original errors are left out, because they
// may contain bytes of the key.
func clientCertificate(section *clientconfig.Context) (*tls.Certificate, error) {
	crt, crtErr := base64.StdEncoding.DecodeString(section.Crt)
	key, keyErr := base64.StdEncoding.DecodeString(section.Key)
	if crtErr != nil || keyErr != nil {
		return nil, errors.New("its crt or key is not base64; regenerate the talosconfig")
	}
	certificate, err := tls.X509KeyPair(crt, key)
	if err != nil {
		return nil, errors.New("its crt and key are not a PEM certificate and its matching key; regenerate the talosconfig")
	}
	return &certificate, nil
}

// String returns the name of the context and of the other contexts, without the key.
func (a Access) String() string {
	if len(a.Contexts) > 1 {
		return fmt.Sprintf("talosconfig context %q (of %s)", a.Context, strings.Join(a.Contexts, ", "))
	}
	return fmt.Sprintf("talosconfig context %q", a.Context)
}

// GoString returns String.
func (a Access) GoString() string { return a.String() }

// Format prints String for every verb.
func (a Access) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(a.String())) }

// LogValue returns String.
func (a Access) LogValue() slog.Value { return slog.StringValue(a.String()) }

// MarshalText returns String, also for JSON and YAML.
func (a Access) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

func contextNames(config *clientconfig.Config) string {
	return strings.Join(slices.Sorted(maps.Keys(config.Contexts)), ", ")
}

// yamlLine finds the line in an error of the YAML decoder.
var yamlLine = regexp.MustCompile(`(?:line |at L)(\d+)`)

func lineOf(err error) string {
	if m := yamlLine.FindStringSubmatch(err.Error()); m != nil {
		return " in line " + m[1]
	}
	return ""
}
