package machineconfig

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
)

// InventoryPart names the values of the inventory in messages.
const InventoryPart = "the config that the inventory generates"

// made has configs by their inputs, because a plan needs each one several times.
var made = memo.Table[Config]{Keep: 5 * time.Minute, Size: memo.PerNode}

// generate returns what `talosctl gen config` makes of the inventory's values, and the patch with the
// node's own ones. The user's patches follow both, and so have the last word.
func (s Source) generate(n inventory.Node) (Config, []patch, error) {
	contract, err := contractOf(n)
	if err != nil {
		return Config{}, nil, err
	}
	bundle, from, err := s.bundle(n)
	if s.leftOut.skips(err) {
		bundle, err = StandIn()
	}
	if err != nil {
		return Config{}, nil, err
	}
	key := memo.KeyOf("generated", string(from.Data), n.Cluster, n.ClusterEndpoint, n.VersionContract, n.KubernetesVersion, n.MachineType(), n.InstallDisk, s.installer(n), strings.Join(n.LegacySections, " "))
	base, err := made.Get(key, func() (Config, error) {
		c, err := s.generateBase(n, &bundle.Bundle, contract)
		if err != nil {
			return c, err
		}
		return c.withAccepted(bundle)
	})
	if err != nil {
		return Config{}, nil, problem(n, "secretsBundle", inventory.RuleConfigInputs, "", "the machine config of %s cannot be generated: %w", n.ID(), Redacted(err))
	}
	own, err := generatePatch(n, base, n.VersionContract)
	if err != nil {
		return Config{}, nil, problem(n, "ip", inventory.RuleConfigInputs, "fix or remove it", "%w", err)
	}
	patches, err := ownPatch(own)
	return base.generatedFrom(from.Data), patches, err
}

func ownPatch(text string) ([]patch, error) {
	if text == "" {
		return nil, nil
	}
	loaded, err := loadPatch([]byte(text))
	return []patch{{Part: Part{field: "secretsBundle", File: InventoryPart, Data: []byte(text)}, steps: []configpatcher.Patch{loaded}}}, err
}

// contractOf checks the values that a config is generated from, and returns its version contract.
func contractOf(n inventory.Node) (*config.VersionContract, error) {
	contract, err := config.ParseContractFromVersion(n.VersionContract)
	runs, _ := ParseVersion(n.TalosVersion)
	switch errEndpoint := CheckEndpoint(n.ClusterEndpoint); {
	case n.Labels["role"] == "":
		return nil, noRole(n)
	case n.MachineType() == "":
		return nil, problem(n, "labels.role", inventory.RuleConfigType, "use worker or controlplane", "%s has the role %q, for which no machine config can be generated", n.ID(), n.Labels["role"])
	case err != nil || contract.Minor > NewestKnown:
		return nil, problem(n, "versionContract", inventory.RuleConfigInputs, fmt.Sprintf("use the minor Talos version that the cluster was created with, at most v1.%d", NewestKnown), "this version of provision cannot generate configs for the version contract %q", n.VersionContract)
	case contract.Minor > runs[1]:
		return nil, problem(n, "versionContract", inventory.RuleConfigInputs, "use the minor Talos version that the cluster was created with", "the version contract %s is newer than Talos %s of %s", n.VersionContract, n.TalosVersion, n.ID())
	case errEndpoint != nil:
		return nil, problem(n, "clusterEndpoint", inventory.RuleConfigInputs, "", "%w", errEndpoint)
	}
	return contract, nil
}

func (s Source) generateBase(n inventory.Node, bundle *secrets.Bundle, contract *config.VersionContract) (Config, error) {
	input, err := generate.NewInput(n.Cluster, n.ClusterEndpoint, strings.TrimPrefix(n.KubernetesVersion, "v"),
		generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract),
		generate.WithInstallDisk(n.InstallDisk), generate.WithInstallImage(s.installer(n)), generate.WithSkipUnattendedInstallConfig(keepsInstallSection(n)),
	)
	if err != nil {
		return Config{}, err
	}
	kind, err := machine.ParseType(n.MachineType())
	if err != nil {
		return Config{}, err
	}
	provider, err := input.Config(kind)
	if err == nil && contract.UnattendedInstallConfig() && keepsInstallSection(n) {
		provider, err = provider.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			c.MachineConfig.MachineInstall = &v1alpha1.InstallConfig{InstallDisk: n.InstallDisk, InstallImage: s.installer(n), InstallWipe: new(false)} //nolint:staticcheck // the inventory asks for it
			return nil
		})
	}
	if err != nil {
		return Config{}, err
	}
	c, err := encodeGenerated(provider, bundle)
	if err != nil {
		return Config{}, err
	}
	return s.withLegacySections(c, n, bundle)
}

func encodeGenerated(provider config.Provider, bundle *secrets.Bundle) (Config, error) {
	data, err := provider.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	if err != nil {
		return Config{}, err
	}
	c, err := Parse(data)
	if err != nil {
		return Config{}, err
	}
	return c.withAESCBCKey(bundle.Secrets.AESCBCEncryptionSecret)
}

func keepsInstallSection(n inventory.Node) bool {
	return slices.Contains(n.LegacySections, inventory.LegacyInstall)
}

// installer returns the image that a node installs.
func (s Source) installer(n inventory.Node) string {
	return Cluster{TalosVersion: n.TalosVersion, Schematic: n.SchematicID, SecureBoot: n.SecureBoot, Registry: cmp.Or(n.InstallerRegistry, s.Registry)}.Image()
}

// withInstaller names the installer where only a patch describes the installation. Since 1.14, Talos'
// generator leaves the image out together with the disk.
func (s Source) withInstaller(n inventory.Node, c Config) (Config, error) {
	install := c.Install()
	if !install.Given || install.Image != "" || !Installable(n) {
		return c, nil
	}
	var p generatedPatch
	if c.HasKind(UnattendedKind) {
		p.documents = append(p.documents, installerPatch(c, s.installer(n)))
	} else {
		p.Machine.Install.Image = s.installer(n)
	}
	text, err := p.encode()
	if err != nil {
		return Config{}, err
	}
	patches, err := ownPatch(text)
	if err != nil {
		return Config{}, err
	}
	return c.patch(n, patches)
}
