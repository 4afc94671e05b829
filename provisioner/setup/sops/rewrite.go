package sops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
)

// Rewrite encrypts YAML that takes the place of an encrypted text. The recipients are those of today's creation rule for the file,
// or without one those of the old text. If the keys by which that selects its secrets would leave a further value readable, all
// values are encrypted. The result was decrypted as a check.
func Rewrite(ctx context.Context, file string, old, plain []byte) ([]byte, error) {
	m, err := chooseMetadata(ctx, file, old)
	if err != nil {
		return nil, err
	}
	data, err := m.encrypt(ctx, plain)
	if known := readableValues(old); err == nil && slices.ContainsFunc(readableValues(data), func(v string) bool { return !slices.Contains(known, v) }) {
		m.Selection = selection{EncryptedRegex: ".*"}
		data, err = m.encrypt(ctx, plain)
	}
	if err != nil {
		return nil, err
	}
	if got, err := groupsOf(data); err != nil || !got.hasKeysOf(m) {
		return nil, errors.New("sops has not used the same recipients: check its version")
	}
	if _, err := holds(ctx, file, data, plain); err != nil {
		return nil, fmt.Errorf("you could not decrypt it again, because its recipients would be %s: add your key to its rule in %s", strings.Join(Recipients(data), ", "), rulesFile)
	}
	return data, nil
}

// chooseMetadata lets sops encrypt a sample, because only sops knows every way in which a rule can name keys.
func chooseMetadata(ctx context.Context, file string, old []byte) (metadata, error) {
	m, err := groupsOf(old)
	if err != nil {
		return m, err
	}
	rules, name, err := ruleForEncrypted(file)
	if err != nil || name == "" {
		return m, err
	}
	sample, err := rules.run(ctx, name, []byte("key: sample\n"))
	if err != nil {
		return m, fmt.Errorf("use its rule in %s: %w", rules.File, err)
	}
	today, err := groupsOf(sample)
	today.Selection = m.Selection
	return today, err
}

// ruleForEncrypted is ruleFor for a file that exists. The rule of its plain name counts, because Encrypt may have used that.
func ruleForEncrypted(file string) (rules Rules, name string, err error) {
	if stem, renamed := strings.CutSuffix(file, suffix); renamed {
		return ruleFor(stem + ".yaml")
	}
	if file, err = filepath.Abs(file); err != nil {
		return rules, "", err
	}
	if rules, err = FindRules(filepath.Dir(file)); rules.Cover(file) {
		name = file
	}
	return rules, name, err
}

// CheckRecipients refuses a file that keeps its recipients for want of a rule, if there is a .sops.yaml that lacks one of them.
// Somebody may have removed that key to lock its owner out.
func CheckRecipients(file string, encrypted []byte) error {
	rules, name, err := ruleForEncrypted(file)
	if err != nil || name != "" || rules.File == "" {
		return err
	}
	text, err := os.ReadFile(rules.File)
	if err != nil {
		return err
	}
	var values any // without the comments, in which a removed key may stay
	if err := yaml.Unmarshal(text, &values); err != nil {
		return err
	}
	text = fmt.Append(nil, values)
	for _, recipient := range Recipients(encrypted) {
		if !bytes.Contains(text, []byte(recipient)) {
			return fmt.Errorf("%s can decrypt it, but is not in %s, and no rule there matches the file: add a rule with the keys that may read it", recipient, rules.File)
		}
	}
	return nil
}

// Recipients names the master keys of an encrypted file.
func Recipients(encrypted []byte) (names []string) {
	m, _ := groupsOf(encrypted) // another text has none
	for _, g := range m.Groups {
		r := g.rule()
		names = slices.Concat(names, r.Age, r.PGP, r.Vault)
		for _, k := range g.KMS {
			names = append(names, k.ARN)
		}
		for _, k := range g.GCP {
			names = append(names, k.ID)
		}
		for _, k := range g.Azure {
			names = append(names, k.URL+"/keys/"+k.Name)
		}
		for _, k := range g.Huawei {
			names = append(names, k.ID)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// RecipientsBeyond names the master keys that an encrypted file has, and another has not.
func RecipientsBeyond(encrypted, other []byte) []string {
	known := Recipients(other)
	return slices.DeleteFunc(Recipients(encrypted), func(name string) bool { return slices.Contains(known, name) })
}

func (m metadata) hasKeysOf(other metadata) bool {
	return m.Threshold == other.Threshold && reflect.DeepEqual(m.Groups, other.Groups)
}

// HaveSameKeys reports whether two files have the same recipients in the same key groups. Plain files have none.
func HaveSameKeys(a, b []byte) bool {
	first, _ := groupsOf(a)
	second, _ := groupsOf(b)
	return first.hasKeysOf(second)
}

// Threshold returns how many key groups must decrypt a file together. It is 0 if any one recipient can.
func Threshold(encrypted []byte) int {
	m, _ := groupsOf(encrypted) // another text has no groups
	return m.Threshold
}

// CheckNoWider returns an error if somebody may decrypt a file who cannot decrypt the source of its values.
func CheckNoWider(encrypted, source []byte) error {
	if more := RecipientsBeyond(encrypted, source); len(more) > 0 {
		return fmt.Errorf("%s could read it too", strings.Join(more, ", "))
	}
	if Threshold(source) > 1 && !HaveSameKeys(encrypted, source) {
		return errors.New("it would have other key groups")
	}
	return nil
}

// UpdateKeys returns an encrypted text with the recipients of today's rule for a file.
func UpdateKeys(ctx context.Context, file string, encrypted []byte) ([]byte, error) {
	text, err := input.Config.Decode(file, encrypted)
	if err == nil {
		text, err = secret.Open(ctx, text)
	}
	if err != nil {
		return nil, err
	}
	updated, err := Rewrite(ctx, file, encrypted, text.Data)
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", file, err)
	}
	if HaveSameKeys(updated, encrypted) {
		return encrypted, nil
	}
	return updated, nil
}
