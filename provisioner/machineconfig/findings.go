package machineconfig

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// review checks the config and the talosconfig of one node.
func (s Source) review(n inventory.Node) (inventory.Findings, member) {
	if n.Damaged() { // any finding could be a consequence of the error in the inventory
		return nil, member{node: n}
	}
	c, parts, err := s.ReadParts(n)
	todo, lacks, checkable := s.unfinished(n, c)
	if !checkable {
		return todo, member{node: n}
	}
	var ofFiles, ofWhole inventory.Findings
	if !s.leftOut.skips(err) {
		ofFiles = findingOf(err)
	}
	if len(parts) > 0 {
		own := c.Check(n)
		ofWhole = slices.Concat(own, c.verdict(n, parts, own), c.checkManifests(n, parts))
	}
	if lacks {
		ofWhole = append(slices.DeleteFunc(ofWhole, func(f inventory.Finding) bool { return f.Rule == inventory.RuleConfigDisk }), todo...)
	}
	documents, _ := DocumentsOf(c.Data()) // Parse has accepted them
	m := member{node: n, unnamed: len(parts) > 0 && c.Hostname() == ""}
	if s.leftOut == nil || len(s.leftOut.findings) == 0 { // otherwise its authority may be a stand-in
		m.config = c.machineCA()
		if c.ControlPlane() {
			m.identity = c.Identity()
		}
	}
	if len(parts) > 0 && (s.leftOut == nil || !s.leftOut.patches) {
		m.peer, m.exposure = c.Peer(n), c.exposure()
		m.overrides, m.patches = c.overrides(n, parts, documents)
		m.followed = true
	}
	m.traits = c.traits(n, parts, documents)
	m.addresses, m.incomplete = c.AddressUses(n), err != nil || s.leftOut != nil && s.leftOut.patches
	faults, err := s.checkTalosconfig(&m, c)
	if !s.leftOut.skips(err) {
		faults = append(findingOf(err), faults...)
	}
	return append(s.leftOut.add(ofFiles, ofWhole), faults...), m
}

func findingOf(err error) inventory.Findings {
	var p *Problem
	if errors.As(err, &p) {
		return inventory.Findings{p.Finding}
	}
	return nil
}

// member is a node with the hashes of the authorities in its config and in its talosconfig, and
// with the contexts of the latter.
type member struct {
	node                inventory.Node
	config, talosconfig string
	contexts            string
	identity            rotation.Identity // only of a control plane
	// peer and exposure are zero unless the whole config is known.
	peer     Peer
	exposure exposure
	unnamed  bool // its config has no hostname
	traits   traits
	// followed means that overrides has all values of its patches and fields that its config lacks.
	followed  bool
	overrides []override
	patches   []patchValues
	// addresses may lack some if the config is incomplete.
	addresses  []inventory.AddressUse
	incomplete bool
}

// sameCluster compares the authorities of the Talos API. If a node has another one than the
// talosconfig, nobody can log in to it after the installation ("x509: certificate signed by unknown
// authority", siderolabs/talos#9241).
func sameCluster(members []member) inventory.Findings {
	var findings inventory.Findings
	first := slices.IndexFunc(members, func(m member) bool { return m.config != "" })
	for _, m := range members {
		switch {
		case m.config == "":
		case m.talosconfig != "" && m.talosconfig != m.config:
			findings = append(findings, findingAt(m.node, "talosconfig", inventory.Error, inventory.RuleConfigPKI,
				"the talosconfig of "+m.node.ID()+" belongs to a different cluster than its machine config: the node would reject it; it has the contexts "+m.contexts, otherTalosconfigHint(m.node)))
		case m.config != members[first].config:
			findings = append(findings, findingAt(m.node, "machineConfig", inventory.Error, inventory.RuleConfigPKI,
				"the machine config of "+m.node.ID()+" belongs to a different cluster than that of "+members[first].node.ID(), "generate them from the same secrets.yaml"))
		}
	}
	return findings
}

// Authority returns machine.ca.crt, the authority of the Talos API, or "".
func (c Config) Authority() string { return c.Of().Facts.machineCA }

// ClusterFingerprint returns a hash of Talos' cluster ID, which no rotation changes, or "" if the config has none.
func (c Config) ClusterFingerprint() string {
	documents, _ := DocumentsOf(c.Data()) // Parse has read it
	id := Scalar(Tree(documents).First("DiscoveryIdentityConfig.clusterID", "cluster.id"))
	if id == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:8])
}

// machineCA returns the hash of the authority of the Talos API.
func (c Config) machineCA() string { return hashOfPEM(c.Authority()) }

// hashOfPEM returns the hash of a certificate (PEM in base64), or "".
func hashOfPEM(text string) string {
	certificate := talos.AuthorityOf(text)
	if certificate == nil {
		return ""
	}
	sum := sha256.Sum256(certificate)
	return string(sum[:])
}

// checkTalosconfig reads the talosconfig of a member, and checks its client certificate.
func (s Source) checkTalosconfig(m *member, c Config) (faults inventory.Findings, err error) {
	n := m.node
	if n.Talosconfig == "" {
		if !n.GeneratesConfig() { // otherwise the bundle was read for the config
			_, err = s.issuedAccess(n)
		}
		return nil, err
	}
	p, err := s.loadField(n, "talosconfig", n.Talosconfig)
	if err != nil {
		return nil, err
	}
	file, data := p.File, p.Data
	config, err := clientconfig.FromBytes(data)
	if err != nil || config.Contexts[config.Context] == nil {
		return nil, problem(n, "talosconfig", inventory.RuleConfigSyntax, "create it with talosctl config, or with provision cluster init", "%s is not a talosconfig with a current context", file)
	}
	if b := c.SourceBundle(); replacesTalosconfig(b, config) {
		return retiredTalosconfig(n, file, b), nil
	}
	authority := config.Contexts[talos.ChooseContext(config, c.Authority())].CA
	if m.talosconfig = hashOfPEM(authority); m.talosconfig == "" && authority != "" {
		return nil, problem(n, "talosconfig", inventory.RuleConfigPKI, "use the talosconfig that was generated with the machine config", "%s has a ca that is not a valid certificate", file)
	}
	m.contexts = strings.Join(slices.Sorted(maps.Keys(config.Contexts)), ", ")
	access, _ := talos.ParseAccess(data, c.Authority()) // a talosconfig that cannot be used is reported when it is needed
	if access == nil {
		return nil, nil
	}
	access.File = file
	for _, fault := range access.Faults(time.Now()) {
		what, cure, _ := strings.Cut(fault.Error(), "; ")
		faults = append(faults, findingAt(n, "talosconfig", inventory.Warning, inventory.RuleConfigClient, what, cure))
	}
	return faults, nil
}

// retiredTalosconfig warns of a talosconfig that only talosctl still needs. The end of an unfinished rotation renews it.
func retiredTalosconfig(n inventory.Node, file string, b *rotation.Bundle) inventory.Findings {
	if b.Rotation != nil {
		return nil
	}
	hint := "renew it with `" + importCommand(n) + "`"
	if secret.IsCommand(n.Talosconfig) {
		hint = "store the one that " + advice.ClusterInit.Of(n.Cluster).Inline() + " writes, or remove talosconfig from the inventory"
	}
	return inventory.Findings{findingAt(n, "talosconfig", inventory.Warning, inventory.RuleConfigClient,
		file+" has a retired Talos CA, so the nodes reject it; provision issues its certificate from the secrets bundle instead", hint)}
}

func importCommand(n inventory.Node) string {
	return advice.Rotate.Of(n.Cluster).With("--from-cluster").String()
}

// otherTalosconfigHint allows for `talosctl rotate-ca`, which writes its result over the file talosconfig.
func otherTalosconfigHint(n inventory.Node) string {
	const hint = "use the talosconfig that was generated with the config"
	if !n.GeneratesConfig() {
		return hint
	}
	return hint + "; if it is from `talosctl rotate-ca`, update the secrets bundle with `" + importCommand(n) + "`"
}
