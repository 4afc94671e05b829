package adopt

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// protect adds the files of the configs, and encrypts those with secrets where sops has a rule.
func (p *Plan) protect(ctx context.Context, files []derive.DerivedFile) error {
	dir, err := filepath.Abs(p.options.Configs)
	if err != nil {
		return err
	}
	rules, err := sops.FindRules(dir)
	if err != nil {
		return refuse("%w", err)
	}
	for _, derived := range files {
		f, name := File{data: derived.Data, Review: derived.Review}, derived.Path
		names := []string{strings.TrimSuffix(name, ".yaml") + ".sops.yaml", name}
		switch i := slices.IndexFunc(names, func(name string) bool { return rules.Cover(filepath.Join(dir, name)) }); {
		case !derived.Secret:
		case i < 0:
			f.Protection = protection.Ignored
		default:
			f.Protection, name = protection.Sops, names[i]
			if f.data, err = rules.Encrypt(ctx, filepath.Join(dir, name), f.data); err != nil {
				return refuse("%w", err)
			}
			f.Recipients = sops.Recipients(f.data)
		}
		f.Path = filepath.Join(p.options.Configs, name)
		p.Files = append(p.Files, f)
	}
	if slices.ContainsFunc(p.Files, func(f File) bool { return f.Protection == protection.Ignored }) {
		why := "there is no .sops.yaml"
		if rules.File != "" {
			why = fmt.Sprintf("%s has no rule for them", rules.File)
		}
		p.note("Git ignores the unencrypted files with secrets, because %s. Each clone needs all of them.", why)
	}
	return nil
}
