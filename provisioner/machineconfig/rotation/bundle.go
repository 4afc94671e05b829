package rotation

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	stdx509 "crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// Pass is a rollout of a rotation.
type Pass string

// The passes, in their order.
const (
	Accept Pass = "accept"
	Use    Pass = "use"
	Drop   Pass = "drop"
)

// Passes has the passes in their order.
var Passes = []Pass{Accept, Use, Drop}

// Describe returns such as "pass 1 of 3 (accept)".
func (p Pass) Describe() string {
	return fmt.Sprintf("pass %d of %d (%s)", slices.Index(Passes, p)+1, len(Passes), p)
}

// Bundle is a secrets bundle of talosctl, which ignores the further keys. Its own fields have the secrets that issue. It is SECRET.
type Bundle struct {
	secrets.Bundle `yaml:",inline"`
	// Rotation is nil unless one is unfinished.
	Rotation *State `yaml:"rotation,omitempty"`
	// Retired has an entry for each finished rotation, the oldest first.
	Retired []Retired `yaml:"retired,omitempty"`
}

// Value is a certificate with its key in PEM, a private key or a token.
type Value struct {
	Crt string `yaml:"crt,omitempty"`
	Key string `yaml:"key"`
}

// State is an unfinished rotation.
type State struct {
	Pass    Pass      `yaml:"pass"`
	Secrets []string  `yaml:"secrets"`
	Started time.Time `yaml:"started"`
	// Reverted is true if the passes lead back to the old secrets, and Issued once the new ones may have signed or encrypted anything.
	Reverted bool `yaml:"reverted,omitempty"`
	Issued   bool `yaml:"issued,omitempty"`
	// KeepPods leaves the restart of pods to the operator.
	KeepPods bool `yaml:"keepPods,omitempty"`
	// Other has, for each secret, the value that does not issue at this stage.
	Other map[string]Value `yaml:"other,omitempty"`
}

// Retired is what a finished rotation has replaced. Only EncryptionKey is secret.
type Retired struct {
	Time    time.Time `yaml:"time"`
	Secrets []string  `yaml:"secrets"`
	// Reverted is true if these are the new values of a rotation that was taken back.
	Reverted bool `yaml:"reverted,omitempty"`
	// The CAs are certificates, and ServiceAccountKey is a public key, all in PEM.
	TalosCA           string `yaml:"talosCA,omitempty"`
	KubernetesCA      string `yaml:"kubernetesCA,omitempty"`
	AggregatorCA      string `yaml:"aggregatorCA,omitempty"`
	ServiceAccountKey string `yaml:"serviceAccountKey,omitempty"`
	BootstrapTokenID  string `yaml:"bootstrapTokenID,omitempty"`
	// EncryptionKey is kept for older etcd snapshots, until a rotation of RetiredKeys.
	EncryptionKey string `yaml:"encryptionKey,omitempty"`
}

// Errors of Parse, which contain nothing from the bundle (I9).
var (
	ErrIncomplete     = errors.New("is not a complete secrets bundle in the format of talosctl gen secrets")
	ErrTwoEncryptions = errors.New("has both aescbcencryptionsecret and secretboxencryptionsecret, but a bundle allows only one of them")
	ErrState          = errors.New("has an invalid section rotation")
)

// Parse reads a bundle.
func Parse(data []byte) (*Bundle, error) {
	b := &Bundle{Bundle: secrets.Bundle{Clock: secrets.NewClock()}}
	for document := range input.Documents(data) {
		if document.Err != nil {
			return nil, fmt.Errorf("%w: line %d is not valid YAML; %s", ErrIncomplete, document.Err.Line, cmp.Or(document.Err.Hint, "fix it"))
		}
		if err := document.Root.Decode(b); err != nil {
			return nil, explainDecoding(err, document.Before)
		}
		break
	}
	if s := b.Secrets; s != nil && s.AESCBCEncryptionSecret != "" && s.SecretboxEncryptionSecret != "" {
		return nil, ErrTwoEncryptions
	}
	if err := b.Validate(config.TalosVersionCurrent); err != nil {
		return nil, explainValidation(err)
	}
	if b.Rotation != nil && !b.Rotation.valid() {
		return nil, ErrState
	}
	return b, nil
}

// explainDecoding keeps only the place of a mistake, because the library quotes the value (I9). before is the number of lines
// above the document.
func explainDecoding(err error, before int) error {
	if errors.As(err, new(base64.CorruptInputError)) {
		return fmt.Errorf("%w: a certificate or key under certs is not valid base64", ErrIncomplete)
	}
	mistakes, found := errors.AsType[*yaml.TypeError](err)
	if !found {
		return ErrIncomplete
	}
	var line int
	if _, err := fmt.Sscanf(mistakes.Errors[0], "line %d:", &line); err != nil {
		return ErrIncomplete
	}
	return fmt.Errorf("%w: line %d has a repeated key or a value of the wrong type", ErrIncomplete, before+line)
}

// faultyKey matches a finding of Talos' validation without its cause, which may quote the value (I9).
var faultyKey = regexp.MustCompile(`(one of \[[a-z., ]+\]|\b(cluster|secrets|trustdinfo|certs)[a-z8.]*) is (required|invalid)`)

func explainValidation(err error) error {
	faults := faultyKey.FindAllString(err.Error(), -1)
	if len(faults) == 0 {
		return ErrIncomplete
	}
	return fmt.Errorf("%w: %s", ErrIncomplete, strings.Join(faults, ", "))
}

func (s *State) valid() bool {
	return slices.Contains(Passes, s.Pass) && len(s.Secrets) > 0 && !slices.ContainsFunc(s.Secrets, func(name string) bool {
		return name != RetiredKeys && (CheckNames([]string{name}) != nil || ID(name, s.Other[name]) == "")
	})
}

// Marshal returns the text of the bundle, with the indentation of talosctl.
func (b *Bundle) Marshal() ([]byte, error) {
	var text bytes.Buffer
	if yaml.NewEncoder(&text).Encode(b) != nil {
		return nil, errors.New("the secrets bundle cannot be encoded")
	}
	return text.Bytes(), nil
}

// Format keeps the secrets out of messages and logs (I9).
func (b *Bundle) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("(a secrets bundle)")) }

// Value returns the value of a secret that issues.
func (b *Bundle) Value(name string) Value {
	s, known := Find(name)
	if !known {
		return Value{}
	}
	return s.get(&b.Bundle)
}

// Has reports whether a rotation includes a secret. s may be nil.
func (s *State) Has(name string) bool { return s != nil && slices.Contains(s.Secrets, name) }

// Switches reports whether the control planes get other issuers in this pass.
func (s *State) Switches() bool { return s.Pass != Drop && (s.Pass == Use) != s.Reverted }

// Stage identifies the rotation and its pass. It may be logged and stored. s may be nil.
func (s *State) Stage() string {
	if s == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %v %t", s.Started.UTC().Format(time.RFC3339Nano), s.Secrets, s.KeepPods))
	if s.Reverted {
		return hex.EncodeToString(sum[:4]) + "-revert-" + string(s.Pass)
	}
	return hex.EncodeToString(sum[:4]) + "-" + string(s.Pass)
}

// clone returns a copy in which a secret, the state or the list of retired ones can be replaced.
func (b *Bundle) clone() *Bundle {
	c := &Bundle{Bundle: b.Bundle, Retired: slices.Clone(b.Retired)}
	c.Certs, c.Secrets, c.TrustdInfo, c.Cluster = new(*b.Certs), new(*b.Secrets), new(*b.TrustdInfo), new(*b.Cluster)
	if b.Rotation != nil {
		c.Rotation = new(*b.Rotation)
		c.Rotation.Other = maps.Clone(b.Rotation.Other)
	}
	return c
}

// swap exchanges the issuing and the other value of the tokens, or of all other secrets.
func (b *Bundle) swap(tokens bool) {
	for _, s := range Secrets {
		if b.Rotation.Has(s.Name) && s.Token == tokens {
			issuing := s.get(&b.Bundle)
			s.set(&b.Bundle, b.Rotation.Other[s.Name])
			b.Rotation.Other[s.Name] = issuing
		}
	}
}

// Begin returns the bundle in the first pass of a rotation, with new values.
func (b *Bundle) Begin(names []string, now time.Time) (*Bundle, error) {
	if b.Rotation != nil {
		return nil, errors.New("a rotation is unfinished")
	}
	next := b.clone()
	if slices.Equal(names, []string{RetiredKeys}) { // nothing is new, so it begins with the pass that rewrites the Secrets
		next.Rotation = &State{Pass: Use, Secrets: names, Started: now.UTC()}
		return next, nil
	}
	if err := CheckNames(names); err != nil {
		return nil, err
	}
	contract, options := b.keyTypes()
	if !slices.Contains(names, ServiceAccountKey) { // an RSA key takes seconds
		options = append(options, secrets.WithECDSAServiceAccountKey())
	}
	// The clock of a node may be behind ours, and it would refuse a CA that is not valid yet.
	fresh, err := secrets.NewBundle(secrets.NewFixedClock(now.Add(-time.Hour)), contract, options...)
	if err != nil {
		return nil, fmt.Errorf("generate secrets: %w", err)
	}
	next.Rotation = &State{Pass: Accept, Started: now.UTC(), Other: map[string]Value{}}
	for _, s := range Secrets {
		if slices.Contains(names, s.Name) {
			next.Rotation.Secrets, next.Rotation.Other[s.Name] = append(next.Rotation.Secrets, s.Name), s.get(fresh)
		}
	}
	next.swap(true)
	return next, nil
}

// keyTypes returns what makes new CAs of the kind that the cluster has. Its nodes may be too old for the default of Talos 1.15,
// and a post-quantum CA must not become a classical one.
func (b *Bundle) keyTypes() (*config.VersionContract, []secrets.Option) {
	ca, err := b.Certs.OS.GetCert()

	switch {
	case err == nil && secrets.IsPQC(ca):
		return config.TalosVersionCurrent, []secrets.Option{secrets.WithPQC(secrets.PKITalos)}
	case err == nil && ca.PublicKeyAlgorithm == stdx509.ECDSA:
		return config.TalosVersionCurrent, nil
	}

	return config.TalosVersion1_14, nil
}

// KeepingPods returns the bundle with an unfinished rotation that restarts no pods.
func (b *Bundle) KeepingPods() *Bundle {
	if b.Rotation == nil || b.Rotation.KeepPods {
		return b
	}
	next := b.clone()
	next.Rotation.KeepPods = true
	return next
}

// Next returns the bundle of the following pass. After the last one, the other values are retired.
func (b *Bundle) Next(now time.Time) *Bundle {
	next := b.clone()
	switch state := next.Rotation; {
	case state == nil:
	case state.Pass == Accept:
		next.swap(state.Reverted)
		state.Pass, state.Issued = Use, true
	case state.Pass == Use:
		state.Pass = Drop
	case state.Has(RetiredKeys):
		for i := range next.Retired {
			next.Retired[i].EncryptionKey = ""
		}
		next.Rotation = nil
	default:
		next.Retired, next.Rotation = append(next.Retired, retire(state.Secrets, state.Other, state.Reverted, now)), nil
	}
	return next
}

// Revert returns the bundle in the first pass of the way back.
//
// Once the new secrets have issued, that takes three passes again: workers must accept the old Kubernetes CA before the control
// planes return to it. The tokens then return in the second pass, because they must reach the control planes first.
func (b *Bundle) Revert() (*Bundle, error) {
	switch state := b.Rotation; {
	case state == nil:
		return nil, errors.New("no rotation is unfinished")
	case state.Reverted:
		return b, nil
	case state.Pass == Drop:
		return nil, errors.New("its last pass has begun, and nodes may have dropped the old secrets")
	}
	next := b.clone()
	switch state := next.Rotation; {
	case state.Has(RetiredKeys):
		next.Rotation = nil
	case state.Pass == Accept:
		next.swap(true)
		state.Pass, state.Reverted = Drop, true
	default:
		next.swap(false)
		state.Pass, state.Reverted = Accept, true
	}
	return next, nil
}

// Replace returns the bundle with the secrets of another one, and names those that differ. Their old values are retired.
func (b *Bundle) Replace(with *secrets.Bundle, now time.Time) (_ *Bundle, changed []string) {
	next, old := b.clone(), map[string]Value{}
	for _, s := range Secrets {
		was, is := s.get(&b.Bundle), s.get(with)
		if is.Key != "" && ID(s.Name, was) != ID(s.Name, is) {
			changed, old[s.Name] = append(changed, s.Name), was
			s.set(&next.Bundle, is)
		}
	}
	if len(changed) > 0 {
		next.Retired = append(next.Retired, retire(changed, old, false, now))
	}
	return next, changed
}

// Former returns Retired, followed by the values that an unfinished rotation has besides the issuing ones. That entry has no
// time, and is Reverted if its CAs are the new ones. b may be nil.
func (b *Bundle) Former() []Retired {
	if b == nil {
		return nil
	}
	state := b.Rotation
	if state == nil || state.Has(RetiredKeys) {
		return b.Retired
	}
	return append(slices.Clone(b.Retired), retire(state.Secrets, state.Other, state.Reverted || state.Pass == Accept, time.Time{}))
}

func retire(names []string, values map[string]Value, reverted bool, now time.Time) Retired {
	return Retired{
		Time: now.UTC().Truncate(time.Second), Secrets: names, Reverted: reverted,
		TalosCA: values[TalosCA].Crt, KubernetesCA: values[KubernetesCA].Crt, AggregatorCA: values[AggregatorCA].Crt,
		ServiceAccountKey: publicKeyOf(values[ServiceAccountKey].Key), BootstrapTokenID: TokenID(values[BootstrapToken]), EncryptionKey: values[EncryptionKey].Key,
	}
}

// TokenID returns the public part of a bootstrap token.
func TokenID(token Value) string {
	id, _, _ := strings.Cut(token.Key, ".")
	return id
}
