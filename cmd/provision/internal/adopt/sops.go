package adopt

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

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// sopsRules are the creation rules of a .sops.yaml. The zero value has none.
type sopsRules struct {
	file  string
	Rules []struct {
		Path string `yaml:"path_regex"`
	} `yaml:"creation_rules"`
}

// findRules reads the file in SOPS_CONFIG, or else the nearest .sops.yaml in or above a folder.
func findRules(dir string) (r sopsRules, err error) {
	for r.file = os.Getenv("SOPS_CONFIG"); r.file == ""; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, ".sops.yaml")); err == nil {
			r.file = filepath.Join(dir, ".sops.yaml")
		} else if dir == filepath.Dir(dir) {
			return r, nil
		}
	}
	if r.file, err = filepath.Abs(r.file); err != nil {
		return r, err
	}
	content, err := os.ReadFile(r.file)
	if err == nil {
		err = yaml.Unmarshal(content, &r)
	}
	if err != nil {
		return r, refuse("read the rules of sops in %s: %w", r.file, err)
	}
	return r, nil
}

// cover reports whether a rule is meant for a file. sops matches the path below the folder of the rules
// (config/config.go), and is left to report an invalid expression.
func (r sopsRules) cover(file string) bool {
	for _, rule := range r.Rules {
		if matches, err := regexp.MatchString(rule.Path, strings.TrimPrefix(file, filepath.Dir(r.file)+"/")); matches || err != nil {
			return true
		}
	}
	return false
}

// encrypt returns a file in which no value can be read. The plain text only passes through a pipe.
func (r sopsRules) encrypt(ctx context.Context, file string, plain []byte) ([]byte, error) {
	words := []string{"sops", "--config", r.file, "--encrypt", "--filename-override", file, "--input-type", "yaml", "--output-type", "yaml"}
	run := func(more ...string) ([]byte, error) {
		return secret.Command{Words: slices.Concat(words, more, []string{"/dev/stdin"}), Stdin: plain, Timeout: time.Minute}.Run(ctx)
	}
	data, err := run()
	if err != nil {
		return nil, refuse("%s has a rule for %s, and it cannot be encrypted: %w", r.file, file, err)
	}
	if readable(data) { // rules for the Secrets of Kubernetes only encrypt data and stringData
		if data, err = run("--encrypted-regex", ".*"); err != nil || readable(data) {
			return nil, refuse("the rule in %s would leave values of %s readable: give it a rule that encrypts all keys", r.file, file)
		}
	}
	return data, nil
}

// readable reports whether a file of sops has a value that is not encrypted.
func readable(data []byte) bool {
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document map[string]yaml.Node
		if err := decoder.Decode(&document); err != nil {
			return !errors.Is(err, io.EOF) || !secret.Encrypted(data)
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

// protect adds the files of the configs, and encrypts those with secrets where sops has a rule.
func (p *Plan) protect(ctx context.Context, files []machineconfig.DerivedFile) error {
	dir, err := filepath.Abs(p.options.Configs)
	if err != nil {
		return err
	}
	rules, err := findRules(dir)
	if err != nil {
		return err
	}
	for _, derived := range files {
		f, name := File{data: derived.Data}, derived.Path
		names := []string{strings.TrimSuffix(name, ".yaml") + ".sops.yaml", name}
		switch i := slices.IndexFunc(names, func(name string) bool { return rules.cover(filepath.Join(dir, name)) }); {
		case !derived.Secret:
		case i < 0:
			f.Protection = Ignored
		default:
			f.Protection, name = Encrypted, names[i]
			if f.data, err = rules.encrypt(ctx, filepath.Join(dir, name), f.data); err != nil {
				return err
			}
		}
		f.Path = filepath.Join(p.options.Configs, name)
		p.Files = append(p.Files, f)
	}
	if slices.ContainsFunc(p.Files, func(f File) bool { return f.Protection == Ignored }) {
		why := "there is no .sops.yaml"
		if rules.file != "" {
			why = fmt.Sprintf("%s has no rule for them", rules.file)
		}
		p.note("Git ignores the files with secrets that are not encrypted, because %s. The configs need all of them, so keep an encrypted copy elsewhere.", why)
	}
	return nil
}
