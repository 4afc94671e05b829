package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

const sopsValue = "ENC[AES256_GCM,data:hunter2=,iv:aXY=,tag:dGFn,type:str]"

// encryptedFiles contain a file by tool and by how much of it is encrypted, with the expected
// message after its name.
var encryptedFiles = map[string]struct{ text, want string }{
	"sops, keys only":        {"machine:\n  ca:\n    crt: " + configtest.Authority + "\n    key: " + sopsValue + "\n", ":4: machine.ca.key is encrypted with sops"},
	"sops, in a list":        {"machine:\n  acceptedCAs:\n  - crt: \"" + sopsValue + "\"\n", ":3: machine.acceptedCAs.crt is encrypted with sops"},
	"sops, second document":  {"machine: {type: worker}\n---\nkind: RegistryAuthConfig\npassword: " + sopsValue + "\n", ":4: password is encrypted with sops"},
	"sops, its key alone":    {"machine: {type: worker}\nsops:\n    version: 3.9.0\n", ":2: it is encrypted with sops"},
	"age, armoured":          {"-----BEGIN AGE ENCRYPTED FILE-----\nhunter2\n-----END AGE ENCRYPTED FILE-----\n", " is encrypted with age"},
	"age, binary":            {"age-encryption.org/v1\n-> X25519 hunter2\n--- \x00\xff\x01", " is encrypted with age"},
	"age, a value":           {"machine:\n  token: |\n    -----BEGIN AGE ENCRYPTED FILE-----\n    hunter2\n", ":2: machine.token is encrypted with age"},
	"age, a tagged value":    {"machine:\n  token: !crypto/age hunter2\n", ":2: machine.token is encrypted with age"},
	"git-crypt":              {"\x00GITCRYPT\x00hunter2\xff", " is encrypted with git-crypt"},
	"gpg":                    {"-----BEGIN PGP MESSAGE-----\nhunter2\n", " is encrypted with gpg"},
	"ansible-vault":          {"$ANSIBLE_VAULT;1.1;AES256\n6875\n", " is encrypted with ansible-vault"},
	"ansible-vault, a value": {"machine:\n  token: !vault |\n    $ANSIBLE_VAULT;1.1;AES256\n    6875\n", ":2: machine.token is encrypted with ansible-vault"},
}

// budimanjojo/talhelper#1530 and #548: Talos would use an encrypted value as the key, and nobody
// could reach the node afterwards.
func TestEncryptedFilesAreRefusedByFileLineAndTool(t *testing.T) {
	t.Parallel()
	for name, tc := range encryptedFiles {
		for field, files := range map[string]map[string]string{
			"machineConfig": {"nodes/k8s/n1.yaml": "machineConfig: ../../f.yaml\n"},
			"configPatches": {"nodes/k8s/n1.yaml": "machineConfig: ../../c.yaml\nconfigPatches: [../../f.yaml]\n"},
			"talosconfig":   {"nodes/k8s/n1.yaml": "machineConfig: ../../c.yaml\ntalosconfig: ../../f.yaml\n"},
		} {
			t.Run(name+" as "+field, func(t *testing.T) {
				t.Parallel()
				files["f.yaml"], files["c.yaml"] = tc.text, configtest.Small
				s := configtest.NewSite(t, files)
				var found inventory.Findings
				for _, f := range s.Check(t) {
					if f.Rule == inventory.RuleConfigSecret {
						found = append(found, f)
					}
				}
				if len(found) != 1 || found[0].Severity != inventory.Error || found[0].Field != field || found[0].Line == 0 || strings.Contains(found.String(), "hunter2") {
					t.Fatalf("findings:\n%s", found)
				}
				configtest.Contains(t, found[0].Message, "/f.yaml"+tc.want)
				configtest.Contains(t, found[0].Hint, "exec:")
				if field != "talosconfig" {
					configtest.Contains(t, s.Refused(t), "/f.yaml"+tc.want)
				}
			})
		}
	}
}

// If a config contains an encrypted file for the node, the node decrypts it. A word in a comment is
// not a value.
func TestWhatIsEncryptedForGoodIsTaken(t *testing.T) {
	t.Parallel()
	text := configtest.Small + "# key was " + sopsValue + ", see sops: and !vault\n"
	text = strings.Replace(text, "type: worker", `type: worker, files: [{path: /var/a, op: create, content: "-----BEGIN AGE ENCRYPTED FILE-----\nx"}]`, 1)
	if got := configtest.NewSite(t, map[string]string{"nodes/k8s/n1.yaml": "machineConfig: ../../c.yaml\n", "c.yaml": text}).Render(t).Data(); string(got) != text {
		t.Errorf("config is %q", got)
	}
}
