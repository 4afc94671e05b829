// Package sops encrypts files by the creation rules of a repository, and creates the rule and the age key for them.
package sops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
)

// Rules are the creation rules of a .sops.yaml. The zero value has none.
type Rules struct {
	// File is their absolute path, or "" if there is none.
	File  string `yaml:"-"`
	Rules []struct {
		Path string `yaml:"path_regex"`
	} `yaml:"creation_rules"`
}

// FindRules reads the file in SOPS_CONFIG, or else the nearest .sops.yaml in or above a folder.
func FindRules(dir string) (r Rules, err error) {
	for r.File = os.Getenv("SOPS_CONFIG"); r.File == ""; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, ".sops.yaml")); err == nil {
			r.File = filepath.Join(dir, ".sops.yaml")
		} else if dir == filepath.Dir(dir) {
			return r, nil
		}
	}
	if r.File, err = filepath.Abs(r.File); err != nil {
		return r, err
	}
	content, err := os.ReadFile(r.File)
	if err == nil {
		err = yaml.Unmarshal(content, &r)
	}
	if err != nil {
		return r, fmt.Errorf("read the sops rules in %s: %w", r.File, err)
	}
	return r, nil
}

// Cover reports whether a rule is meant for a file. sops matches the path below the folder of the rules
// (config/config.go), and is left to report an invalid expression.
func (r Rules) Cover(file string) bool {
	for _, rule := range r.Rules {
		if matches, err := regexp.MatchString(rule.Path, strings.TrimPrefix(file, filepath.Dir(r.File)+"/")); matches || err != nil {
			return true
		}
	}
	return false
}

// Encrypt returns a file in which no value can be read. The plain text only passes through a pipe.
func (r Rules) Encrypt(ctx context.Context, file string, plain []byte) ([]byte, error) {
	data, err := r.run(ctx, file, plain)
	if err != nil {
		return nil, fmt.Errorf("%s has a rule for %s, but it cannot be encrypted: %w", r.File, file, err)
	}
	if readable(data) { // rules for the Secrets of Kubernetes only encrypt data and stringData
		if data, err = r.run(ctx, file, plain, "--encrypted-regex", ".*"); err != nil || readable(data) {
			return nil, fmt.Errorf("the rule in %s would leave values of %s unencrypted: give it a rule that encrypts all keys", r.File, file)
		}
	}
	return data, nil
}

func (r Rules) run(ctx context.Context, file string, plain []byte, more ...string) ([]byte, error) {
	words := []string{"sops", "--config", r.File, "--encrypt", "--filename-override", file, "--input-type", "yaml", "--output-type", "yaml"}
	return secret.Command{Words: slices.Concat(words, more, []string{"/dev/stdin"}), Stdin: plain, Timeout: time.Minute}.Run(ctx)
}

// readable reports whether a file of sops has a value that is not encrypted.
func readable(data []byte) bool {
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document map[string]yaml.Node
		if err := decoder.Decode(&document); err != nil {
			return !errors.Is(err, io.EOF) || !input.Encrypted(data)
		}
		for key, value := range document {
			if key != "sops" && hasPlainValue(&value) {
				return true
			}
		}
	}
}

func hasPlainValue(node *yaml.Node) bool {
	for i, child := range node.Content {
		if (node.Kind != yaml.MappingNode || i%2 == 1) && hasPlainValue(child) {
			return true
		}
	}
	return node.Kind == yaml.ScalarNode && node.Value != "" && node.Tag != "!!null" && !strings.HasPrefix(node.Value, "ENC[AES256_GCM,")
}
