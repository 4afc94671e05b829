package input

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

const sopsValue = "ENC[AES256_GCM,"

var sopsSection = regexp.MustCompile(`(?m)^sops:`)

// SopsFormat returns the name that sops has for the format of a stored file, or "" if sops has not encrypted it.
// The content decides, because a pipe or a template has no telling name.
func SopsFormat(stored []byte) string {
	data := normalize(stored)
	if !bytes.Contains(data, []byte(sopsValue)) {
		return ""
	}
	var keys map[string]json.RawMessage
	switch isJSON := json.Unmarshal(data, &keys) == nil; {
	case isJSON && keys["sops"] != nil && keys["data"] != nil && len(keys) == 2:
		return "binary"
	case isJSON && keys["sops"] != nil:
		return "json"
	case !isJSON && sopsSection.Match(data):
		return "yaml"
	}
	return ""
}

// Encrypted reports whether sops has encrypted a file.
func Encrypted(stored []byte) bool { return SopsFormat(stored) != "" }

// encryption describes the format of an encryption tool.
type encryption struct {
	tool, undo string
	file       string // how an encrypted file begins
	value      string // how an encrypted value begins
	tag        string // the YAML tag of an encrypted value
	key        string // a top-level key of files with encrypted values
}

var sops = encryption{tool: "sops", undo: "sops --decrypt", value: sopsValue, key: "sops"}

var encryptions = []encryption{
	sops,
	{tool: "age", undo: "age --decrypt", file: "-----BEGIN AGE ENCRYPTED FILE-----", value: "-----BEGIN AGE ENCRYPTED FILE-----", tag: "!crypto/age"},
	{tool: "age", undo: "age --decrypt", file: "age-encryption.org/v1"},
	{tool: "git-crypt", undo: "git-crypt unlock", file: "\x00GITCRYPT\x00"},
	{tool: "gpg", undo: "gpg --decrypt", file: "-----BEGIN PGP MESSAGE-----", value: "-----BEGIN PGP MESSAGE-----"},
	{tool: "ansible-vault", undo: "ansible-vault decrypt", file: "$ANSIBLE_VAULT;", value: "$ANSIBLE_VAULT;", tag: "!vault"},
}

// refuseCiphertext returns an error for a whole file that is encrypted in a way that its kind does not take.
func (t Text) refuseCiphertext() error {
	if t.Encrypted && !t.kind.sops {
		return t.encryptedWith(sops, 0, "")
	}
	for _, e := range encryptions {
		if e.file != "" && bytes.HasPrefix(bytes.TrimLeft(t.Data, " \t\r\n"), []byte(e.file)) {
			return t.encryptedWith(e, 0, "")
		}
	}
	return nil
}

func (t Text) encryptedWith(e encryption, line int, field string) error {
	hint := "decrypt it (" + e.undo + ")"
	if t.kind.sops {
		hint += ", or encrypt the whole file with sops"
	}
	return &Error{File: t.Name, Line: line, Field: field, Problem: "is encrypted with " + e.tool, Hint: hint, Cause: ErrEncrypted}
}

// RefuseEncryptedValues returns an error if a text within the limits has an encrypted value. Talos would use it as the key itself.
func (t Text) RefuseEncryptedValues() error {
	if !slices.ContainsFunc(encryptions, func(e encryption) bool { return e.mayBeIn(t.Data) }) {
		return nil // parsing every file again would take longer than all other checks
	}
	for d := range Documents(t.Data) {
		if d.Err != nil {
			return nil // its consumer reports invalid YAML
		}
		if err := t.refuseValues(d.Before, "", d.Root); err != nil {
			return err
		}
	}
	return nil
}

func (e encryption) mayBeIn(data []byte) bool {
	return slices.ContainsFunc([]string{e.value, e.tag, e.key}, func(mark string) bool {
		return mark != "" && bytes.Contains(data, []byte(mark))
	})
}

// refuseValues looks for the first encrypted value below a node. before is the number of lines before its document.
func (t Text) refuseValues(before int, path string, node *yaml.Node) error {
	for i, child := range node.Content {
		at, isKey := path, node.Kind == yaml.MappingNode && i%2 == 0
		if node.Kind == yaml.MappingNode && !isKey {
			at = strings.TrimPrefix(path+"."+node.Content[i-1].Value, ".")
		}
		for _, e := range encryptions {
			switch {
			case isKey && path == "" && e.key != "" && child.Value == e.key:
				return t.encryptedWith(e, before+child.Line, "")
			case !isKey && e.made(at, child):
				return t.encryptedWith(e, before+child.Line, at)
			}
		}
		if err := t.refuseValues(before, at, child); err != nil {
			return err
		}
	}
	return nil
}

// made reports whether the tool encrypted a value. Files that the config copies to the node
// (machine.files, a manifest) may be encrypted on purpose.
func (e encryption) made(path string, node *yaml.Node) bool {
	if node.Kind != yaml.ScalarNode {
		return false
	}
	carried := e.file == e.value && (strings.HasSuffix(path, ".content") || strings.HasSuffix(path, ".contents"))
	return e.tag != "" && node.Tag == e.tag || e.value != "" && strings.HasPrefix(node.Value, e.value) && !carried
}
