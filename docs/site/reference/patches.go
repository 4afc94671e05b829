package reference

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// In the texts of this page, ´ stands for a backtick.
const patchesPage = `# Patches

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

Talos 1.14 moved most settings from the ´v1alpha1´ document into dedicated documents, and rejects a config that has
the same setting in both forms. The cluster's ´versionContract´ determines which form its patches need, and an upgrade does not change it.
´provision inventory validate´ reports a patch in the wrong form at its line, and prints the replacement.
[´provision config migrate´](../migration.md#migrate-to-talos-114-documents) rewrites all patches of a cluster, and raises its contract.

Paths are relative to ´configs/CLUSTER/´. A patch in ´all/´ applies to [every node](../configs.md), one in ´controlplane/´ or ´worker/´
to a role, and one in ´node/NAME/´ to a single node.
`

const conflictsSection = `
## Keys and their documents

Talos rejects a config that has both a key and its replacement document. Documents marked CP belong in ´controlplane/´.
`

const deprecationsSection = `
These keys are deprecated, but Talos still accepts them beside their documents.
`

// recipeSections has the name of the files of each recipe, its heading, and what to know.
var recipeSections = [][3]string{
	{"cni", "Your own CNI", "´cluster init --cni none´ writes this patch. [Install the CNI](../bootstrap.md) afterwards."},
	{"kube-proxy", "No kube-proxy", "´cluster init --kube-proxy=false´ writes this patch. Deleting the document would leave kube-proxy enabled."},
	{"labels", "Node labels", "A worker cannot set most labels under ´kubernetes.io´ or ´k8s.io´, such as ´node-role.kubernetes.io/worker´. Validation warns about these; set them with ´kubectl label node´."},
	{"taints", "Node taints", "A worker can only set taints when it joins. Afterwards, change them with ´kubectl taint node´."},
	{"kubelet", "Kubelet arguments", "Most kubelet flags are deprecated, so prefer kubelet configuration fields."},
	{"mounts", "Kubelet mounts", "´KubeletConfig´ has no ´extraMounts´. The kubelet sees every user volume in ´/var/mnt/NAME´, so point the workload there."},
	{"sans", "Certificate SANs", "The Talos API and the Kubernetes API have separate certificates."},
	{"oidc", "OIDC login", `Users log in with the ID tokens of your identity provider. A role binding then names the user ´oidc:ada@example.com´, or the group ´oidc:admins´.

With contract v1.14, Talos replaces ´configuration´ as a whole, so the patch must repeat the ´anonymous´ block. The three paths in it
are for the API server's probes. If ´config migrate´ has kept anonymous access off, write ´anonymous: {enabled: false}´ instead.
Validation warns if the block is missing.`},
	{"scheduling", "Pods on control planes", "This removes the taint ´node-role.kubernetes.io/control-plane´."},
	{"registry", "Registry mirrors", "The upstream registry remains the fallback, unless you add ´skipFallback: true´."},
	{"schematic", "System extensions", "Extensions are part of the image, so this is a schematic rather than a patch. Reference this file in the cluster's ´_defaults.yaml´: ´schematic: ../../configs/CLUSTER/schematic.yaml´. Running nodes get them with an upgrade."},
	{"volume", "A user volume", "Requires Talos 1.10. The volume is mounted at ´/var/mnt/data´."},
	{"encryption", "Disk encryption", "Takes effect at installation. A ´nodeID´ key protects a disk removed from its machine; ´tpm´ and ´kms´ keys are stronger."},
	{"mirror", "A mirrored system disk", `Requires version contract v1.14. On each node that uses the patch, set ´installDisk´ to the array's symlink,
´/dev/disk/by-id/md-name-talos:boot´. ´cluster init --install-disk´ with that link does so for all nodes that are not installed.
Before a node gets its config, the selector is checked against its disks:

- It must match exactly two disks, unless it lists each disk by serial or WWID.
- It may only use ´disk´, and must not match partitions, which have an empty ´disk´.
- Talos does not add partitioned disks to an array. Wipe them with ´provision wipe´.

A reinstall wipes the array's contents, keeps the array, and lists its member disks. In maintenance mode, ´provision wipe´ with all members removes the array.`},
}

// patchRecipes returns the page with everyday patches in both forms.
func patchRecipes(string) ([]byte, error) {
	var page strings.Builder
	page.WriteString(patchesPage)
	for _, section := range recipeSections {
		fmt.Fprintf(&page, "\n## %s\n\n%s\n", section[1], section[2])
		documents, legacy := patches.Recipe(section[0], patches.Documents), patches.Recipe(section[0], patches.Legacy)
		for _, f := range documents {
			if slices.Contains(legacy, f) {
				writeRecipe(&page, f, "any contract")
			} else {
				writeRecipe(&page, f, "contract v1.14")
			}
		}
		for _, f := range legacy {
			if !slices.Contains(documents, f) {
				writeRecipe(&page, f, "older contracts")
			}
		}
	}
	writeKeys(&page, conflictsSection, patches.Conflicts())
	writeKeys(&page, deprecationsSection, patches.Deprecations())
	return []byte(strings.ReplaceAll(page.String(), "´", "`")), nil
}

func writeKeys(page *strings.Builder, heading string, conflicts []patches.Conflict) {
	page.WriteString(heading + "\n| v1alpha1 key | document | field mapping |\n| --- | --- | --- |\n")
	slices.SortStableFunc(conflicts, func(a, b patches.Conflict) int { return cmp.Compare(a.Key, b.Key) })
	for _, c := range conflicts {
		mark := ""
		if c.ControlPlane {
			mark = " (CP)"
		}
		fmt.Fprintf(page, "| ´%s´ | ´%s´%s | %s |\n", c.Key, c.Kind, mark, movesOf(c))
	}
}

func writeRecipe(page *strings.Builder, f patches.File, contracts string) {
	fmt.Fprintf(page, "\n´%s´, %s:\n\n´´´yaml\n%s´´´\n", f.Path, contracts, f.Text)
}

func movesOf(c patches.Conflict) string {
	texts := make([]string, 0, 1+len(c.Moves))
	for _, m := range c.Moves {
		from, to := m.From, strings.Join(m.To, ".")
		if m.Old != "" {
			from, to = strings.TrimPrefix(from+": "+m.Old, ": "), to+": "+m.New
		}
		var sides []string
		for _, side := range slices.Compact([]string{from, to}) {
			if side != "" {
				sides = append(sides, "´"+side+"´")
			}
		}
		text := strings.Join(sides, " → ")
		if m.How != "" {
			text = strings.TrimSpace(text + " (" + m.How + ")")
		}
		if len(m.To) > 0 || m.Old == "" { // otherwise it is the default
			texts = append(texts, text)
		}
	}
	return strings.Trim(strings.Join(texts, ", ")+"; "+c.Note, "; ")
}
