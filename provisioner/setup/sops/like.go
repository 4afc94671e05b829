package sops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/secret"
)

// keyGroup has the master keys of a file, without their copies of the data key (stores/stores.go of sops).
type keyGroup struct {
	Age []struct{ Recipient string }
	PGP []struct{ FP string }
	KMS []struct {
		ARN     string
		Role    string            `yaml:",omitempty"`
		Context map[string]string `yaml:",omitempty"`
		Profile string            `yaml:"aws_profile,omitempty"`
	}
	GCP []struct {
		ID string `yaml:"resource_id"`
	} `yaml:"gcp_kms"`
	Azure []struct {
		URL           string `yaml:"vault_url"`
		Name, Version string
	} `yaml:"azure_kv"`
	Vault []struct {
		Address string `yaml:"vault_address"`
		Engine  string `yaml:"engine_path"`
		Name    string `yaml:"key_name"`
	} `yaml:"hc_vault"`
	Huawei []struct {
		ID string `yaml:"key_id"`
	} `yaml:"hckms"`
}

// selection says which values of a file are encrypted. A creation rule has the same keys.
type selection struct {
	EncryptedRegex          string `yaml:"encrypted_regex,omitempty"`
	UnencryptedRegex        string `yaml:"unencrypted_regex,omitempty"`
	EncryptedSuffix         string `yaml:"encrypted_suffix,omitempty"`
	UnencryptedSuffix       string `yaml:"unencrypted_suffix,omitempty"`
	EncryptedCommentRegex   string `yaml:"encrypted_comment_regex,omitempty"`
	UnencryptedCommentRegex string `yaml:"unencrypted_comment_regex,omitempty"`
	MACOnlyEncrypted        bool   `yaml:"mac_only_encrypted,omitempty"`
}

type metadata struct {
	Keys      keyGroup   `yaml:",inline"`
	Groups    []keyGroup `yaml:"key_groups"`
	Threshold int        `yaml:"shamir_threshold"`
	Selection selection  `yaml:",inline"`
}

// groupsOf returns the metadata of an encrypted file, with all its keys in Groups.
func groupsOf(encrypted []byte) (metadata, error) {
	var file struct{ Sops metadata }
	if yaml.Unmarshal(encrypted, &file) != nil {
		return metadata{}, errors.New("its sops section cannot be read")
	}
	m := file.Sops
	if len(m.Groups) == 0 {
		m.Groups, m.Threshold = []keyGroup{m.Keys}, 0
	}
	for i, g := range m.Groups { // an empty list is the same as none
		text, _ := yaml.Marshal(g)
		m.Groups[i] = keyGroup{}
		_ = yaml.Unmarshal(text, &m.Groups[i])
	}
	return m, nil
}

// ruleGroup is a keyGroup as a creation rule spells it (config/config.go of sops).
type ruleGroup struct {
	Age, PGP []string
	KMS      any
	GCP      any        `yaml:"gcp_kms"`
	Azure    []azureKey `yaml:"azure_keyvault"`
	Vault    []string   `yaml:"hc_vault"`
	Huawei   any        `yaml:"hckms"`
}

type azureKey struct {
	URL          string `yaml:"vaultUrl"`
	Key, Version string
}

func (g keyGroup) rule() ruleGroup {
	r := ruleGroup{KMS: g.KMS, GCP: g.GCP, Huawei: g.Huawei}
	for _, k := range g.Age {
		r.Age = append(r.Age, k.Recipient)
	}
	for _, k := range g.PGP {
		r.PGP = append(r.PGP, k.FP)
	}
	for _, k := range g.Azure {
		r.Azure = append(r.Azure, azureKey{k.URL, k.Name, k.Version})
	}
	for _, k := range g.Vault {
		r.Vault = append(r.Vault, fmt.Sprintf("%s/v1/%s/keys/%s", k.Address, k.Engine, k.Name))
	}
	return r
}

func (m metadata) encrypt(ctx context.Context, plain []byte) ([]byte, error) {
	type rule struct {
		Groups    []ruleGroup `yaml:"key_groups"`
		Threshold int         `yaml:"shamir_threshold,omitempty"`
		Selection selection   `yaml:",inline"`
	}
	r := rule{Threshold: m.Threshold, Selection: m.Selection}
	for _, g := range m.Groups {
		r.Groups = append(r.Groups, g.rule())
	}
	config, err := os.CreateTemp("", "sops-*.yaml") // it only has public keys and their names
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(config.Name()) }()
	if err := errors.Join(yaml.NewEncoder(config).Encode(map[string][]rule{"creation_rules": {r}}), config.Close()); err != nil {
		return nil, err
	}
	words := []string{"sops", "--config", config.Name(), "--encrypt", "--input-type", "yaml", "--output-type", "yaml", "/dev/stdin"}
	return secret.Command{Words: words, Stdin: plain, Timeout: time.Minute}.Run(ctx)
}

// readableValues returns the values and comments of an encrypted file that are not encrypted, except for the kinds of its documents.
func readableValues(data []byte) (values []string) {
	var walk func(*yaml.Node)
	walk = func(node *yaml.Node) {
		for i, child := range node.Content {
			values = append(values, strings.Split(child.HeadComment+"\n"+child.LineComment+"\n"+child.FootComment, "\n")...)
			if node.Kind != yaml.MappingNode || i%2 == 1 && !slices.Contains([]string{"sops", "apiVersion", "kind"}, node.Content[i-1].Value) {
				walk(child)
			}
		}
		values = append(values, node.Value)
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document yaml.Node
		if decoder.Decode(&document) != nil {
			return slices.DeleteFunc(values, func(v string) bool { return v == "" || strings.Contains(v, "ENC[AES256_GCM,") })
		}
		walk(&document)
	}
}
