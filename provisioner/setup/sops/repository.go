package sops

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

const (
	rulesFile = ".sops.yaml"
	suffix    = ".sops.yaml"
	pathRegex = `\.sops\.yaml$`
)

// Repository encrypts the secrets of a project.
type Repository struct {
	// Dir is the folder around the inventory. It need not be in git yet.
	Dir string
	// Tell reports what was written.
	Tell func(format string, args ...any)
}

// Installed returns an error if the program sops is missing.
func Installed() error {
	if _, err := exec.LookPath("sops"); err != nil {
		return errors.New("sops is not installed: get it from https://getsops.io, or keep the secrets out of git with --sops=false")
	}
	return nil
}

// Name returns the name of a file's encrypted form.
func Name(plain string) string {
	return strings.TrimSuffix(strings.TrimSuffix(plain, ".yaml"), ".yml") + suffix
}

// Password returns the plain text of a password file that is to be encrypted.
func Password(password string) ([]byte, error) {
	return yaml.Marshal(map[string]string{"password": password})
}

func (r Repository) top() string { return cmp.Or(checkout.Top(r.Dir), checkout.Resolved(r.Dir)) }

func (r Repository) contains(file string) bool {
	below, err := filepath.Rel(r.top(), checkout.Resolved(file))
	return err == nil && filepath.IsLocal(below)
}

// ruleFor returns the rules that apply to a secret, and the one of its two names that they cover, or "".
func ruleFor(plain string) (rules Rules, name string, err error) {
	if plain, err = filepath.Abs(plain); err != nil {
		return rules, "", err
	}
	rules, err = FindRules(filepath.Dir(plain))
	names := []string{Name(plain), plain}
	if i := slices.IndexFunc(names, rules.Cover); i >= 0 {
		name = names[i]
	}
	return rules, name, err
}

// HasRule reports whether a .sops.yaml asks for the encryption of a secret. So does one that cannot be read.
func HasRule(plain string) bool {
	_, name, err := ruleFor(plain)
	return name != "" || err != nil
}

// EnsureRule adds a rule with the user's age key, unless one covers the secret.
func (r Repository) EnsureRule(plain string) error {
	rules, name, err := ruleFor(plain)
	if err != nil || name != "" {
		return err
	}
	file := rules.File
	switch {
	case os.Getenv("SOPS_CONFIG") != "", file != "" && r.contains(file):
	case r.contains(plain):
		if file = filepath.Join(r.Dir, rulesFile); !strings.HasPrefix(checkout.Resolved(plain), checkout.Resolved(r.Dir)+"/") {
			file = filepath.Join(r.top(), rulesFile)
		}
	default:
		return fmt.Errorf("%s is outside the repository %s, and no %s has a rule for it: add one for %s", Name(plain), r.top(), rulesFile, pathRegex)
	}
	before, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	recipient, err := r.recipient()
	if err != nil {
		return err
	}
	after, err := withRule(before, recipient)
	if err == nil {
		target := checkout.Resolved(file)
		err = renameio.WriteFile(target, after, 0o644, renameio.WithTempDir(filepath.Dir(target)))
	}
	if err != nil {
		return fmt.Errorf("add a rule to %s: %w", file, err)
	}
	r.Tell("wrote %s\n", file)
	return nil
}

// withRule adds a rule as the last one, so that all other files keep theirs.
func withRule(text []byte, recipient string) ([]byte, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	rule := func(indent int) string {
		return fmt.Sprintf("%[1]s- path_regex: %s\n%[1]s  age: %[3]s\n", strings.Repeat(" ", indent), pathRegex, recipient)
	}
	if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
		text = append(text, '\n')
	}
	var keys []*yaml.Node
	if len(document.Content) > 0 {
		keys = document.Content[0].Content
	}
	lines, at, added := strings.SplitAfter(string(text), "\n"), -1, "creation_rules:\n"+rule(0)
	for i := 0; i+1 < len(keys); i += 2 {
		if keys[i].Value != "creation_rules" {
			continue
		}
		if added = rule(0); keys[i+1].Kind == yaml.SequenceNode {
			added = rule(keys[i+1].Column - 1)
		}
		if i+2 < len(keys) {
			for at = keys[i+2].Line - 1; at > 0 && (lines[at-1] == "\n" || strings.HasPrefix(lines[at-1], "#")); {
				at-- // the comment above the next key stays with it
			}
		}
	}
	if at < 0 {
		at = len(lines)
	}
	after := []byte(strings.Join(slices.Insert(lines, at, added), ""))
	var was, is Rules
	if errors.Join(yaml.Unmarshal(text, &was), yaml.Unmarshal(after, &is)) != nil || len(is.Rules) != len(was.Rules)+1 {
		return nil, fmt.Errorf("creation_rules is not a block list: add `{path_regex: '%s', age: %s}` to it yourself", pathRegex, recipient)
	}
	return after, nil
}

// Encrypt returns the content for the file Name(plain). It has decrypted that as a check, so the caller may forget the text.
func (r Repository) Encrypt(ctx context.Context, plain string, text []byte) ([]byte, error) {
	if err := Installed(); err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", Name(plain), err)
	}
	if err := r.EnsureRule(plain); err != nil {
		return nil, err
	}
	rules, name, err := ruleFor(plain)
	if err != nil {
		return nil, err
	}
	data, err := rules.Encrypt(ctx, name, text)
	if err != nil {
		return nil, err
	}
	if same, err := holds(ctx, Name(plain), data, text); err != nil {
		return nil, fmt.Errorf("check the rule in %s: %w", rules.File, err)
	} else if !same {
		return nil, fmt.Errorf("sops does not decrypt %s to the original content: check its version", Name(plain))
	}
	return data, nil
}

// holds reports whether an encrypted file has the values of a text.
func holds(ctx context.Context, name string, encrypted, text []byte) (bool, error) {
	file, err := input.Config.Decode(name, encrypted)
	if err == nil {
		file, err = secret.Open(ctx, file)
	}
	var got, want any
	return errors.Join(yaml.Unmarshal(file.Data, &got), yaml.Unmarshal(text, &want)) == nil && input.Encrypted(encrypted) && reflect.DeepEqual(got, want), err
}
