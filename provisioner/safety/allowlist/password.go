package allowlist

import (
	"path/filepath"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

const passwordField = "bmc.passwordFile"

// CommittedPassword returns the file of a checkout that a relative bmc.passwordFile means, or "" if it means one of the
// host. So a commit can rotate the password. The path begins in the inventory's folder or the nearest above it, because
// commands run there. A file in the working directory goes first if it is plain text, or if it has an entry.
func (a Allowed) CommittedPassword(repository, folder, written string) string {
	if !filepath.IsLocal(written) || repository == filepath.Dir(repository) {
		return ""
	}
	for dir := folder; within(repository, dir); dir = filepath.Dir(dir) {
		if path := filepath.Join(dir, written); isPasswordOnly(contentOf(path)) && !a.prefersHost(written) {
			return path
		}
	}
	return ""
}

func (a Allowed) prefersHost(path string) bool {
	data := contentOf(path)
	listed := slices.ContainsFunc(a[passwordField], func(entry string) bool { return entry == anything || within(entry, path) })
	return data != nil && (listed || !input.Encrypted(data))
}

// isPasswordOnly reports whether a file of sops has nothing but the key password. Otherwise a commit could have a secrets
// bundle sent to a server as a password. sops authenticates the key of each value, so none can be renamed.
func isPasswordOnly(data []byte) bool {
	text, err := input.Password.Decode("", data)
	if err != nil || !text.Encrypted {
		return false
	}
	var keys map[string]yaml.Node
	root, _ := text.Root()
	return root != nil && root.Decode(&keys) == nil && len(keys) == 2 && keys["password"].Kind == yaml.ScalarNode
}

func (n node) hostPassword() []value {
	if n.passwordCommitted {
		return nil
	}
	return plain(n.BMC.PasswordFile)
}
