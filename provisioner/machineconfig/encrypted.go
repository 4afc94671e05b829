package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// encryption describes the format of an encryption tool.
type encryption struct {
	tool, undo string
	file       string // how an encrypted file begins
	value      string // how an encrypted value begins
	tag        string // the YAML tag of an encrypted value
	key        string // a top-level key of files with encrypted values
}

var encryptions = []encryption{
	{tool: "sops", undo: "sops --decrypt", value: "ENC[AES256_GCM,", key: "sops"},
	{tool: "age", undo: "age --decrypt", file: "-----BEGIN AGE ENCRYPTED FILE-----", value: "-----BEGIN AGE ENCRYPTED FILE-----", tag: "!crypto/age"},
	{tool: "age", undo: "age --decrypt", file: "age-encryption.org/v1"},
	{tool: "git-crypt", undo: "git-crypt unlock", file: "\x00GITCRYPT\x00"},
	{tool: "gpg", undo: "gpg --decrypt", file: "-----BEGIN PGP MESSAGE-----", value: "-----BEGIN PGP MESSAGE-----"},
	{tool: "ansible-vault", undo: "ansible-vault decrypt", file: "$ANSIBLE_VAULT;", value: "$ANSIBLE_VAULT;", tag: "!vault"},
}

// refuseEncrypted returns an error if a file or some of its values are encrypted. Talos would use
// such a value as the key itself.
func refuseEncrypted(file string, data []byte) error {
	for _, e := range encryptions {
		if e.file != "" && bytes.HasPrefix(bytes.TrimLeft(data, " \t\r\n"), []byte(e.file)) {
			return e.refuses(file + " is")
		}
	}
	if !slices.ContainsFunc(encryptions, func(e encryption) bool { return e.mayBeIn(data) }) {
		return nil // parsing every file again would take longer than all other checks
	}
	line := 0
	for _, part := range split(data) {
		root, err := anyYAML(part)
		if err != nil {
			return nil //nolint:nilerr // other code reports invalid YAML
		}
		if err := refuseValues(file, line, "", root); err != nil {
			return err
		}
		line += bytes.Count(part, []byte("\n")) + 1
	}
	return nil
}

func (e encryption) mayBeIn(data []byte) bool {
	return slices.ContainsFunc([]string{e.value, e.tag, e.key}, func(mark string) bool {
		return mark != "" && bytes.Contains(data, []byte(mark))
	})
}

func (e encryption) refuses(what string) error {
	return hinted{errors.New(what + " encrypted with " + e.tool), "decrypt it (" + e.undo + "), use an exec: command that prints it, or encrypt the whole file with sops"}
}

// refuseValues looks for the first encrypted value below a node. before is the number of lines
// before its document.
func refuseValues(file string, before int, path string, node *yaml.Node) error {
	if node == nil {
		return nil
	}
	for i, child := range node.Content {
		at, isKey := path, node.Kind == yaml.MappingNode && i%2 == 0
		if node.Kind == yaml.MappingNode && !isKey {
			at = strings.TrimPrefix(path+"."+node.Content[i-1].Value, ".")
		}
		for _, e := range encryptions {
			switch {
			case isKey && path == "" && e.key != "" && child.Value == e.key:
				return e.refuses(fmt.Sprintf("%s:%d: it is", file, before+child.Line))
			case !isKey && e.made(at, child):
				return e.refuses(fmt.Sprintf("%s:%d: %s is", file, before+child.Line, at))
			}
		}
		if err := refuseValues(file, before, at, child); err != nil {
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
