package sops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

// Where sops looks for age keys (age/keysource.go). It tries all of them.
const (
	keyEnv     = "SOPS_AGE_KEY"
	keyFileEnv = "SOPS_AGE_KEY_FILE"
	keyPath    = "sops/age/keys.txt" // below the user's config folder
)

// UseCallersKey lets sops find the age key of the user who called sudo, beside that of root.
func UseCallersKey() {
	if file := callersKeyFile(); file != "" && os.Getenv(keyFileEnv) == "" && exists(file) {
		_ = os.Setenv(keyFileEnv, file) // it fails only for an invalid name
	}
}

// callersKeyFile returns "" unless root runs this program for another user.
func callersKeyFile() string {
	uid := os.Getenv("SUDO_UID")
	if os.Geteuid() != 0 || uid == "" {
		return ""
	}
	if dir := os.Getenv("XDG_CONFIG_HOME"); dir != "" { // sudo -E
		return filepath.Join(dir, keyPath)
	}
	if home := callersHome(uid); home != "" {
		return keyFileIn(home)
	}
	return ""
}

func keyFileIn(home string) string {
	if runtime.GOOS == "darwin" {
		return filepath.Join(home, "Library/Application Support", keyPath)
	}
	return filepath.Join(home, ".config", keyPath)
}

// UserHome returns the home directory of the person who runs this program, also under sudo. It is "" if there is none.
func UserHome() string {
	home := os.Getenv("HOME")
	if uid := os.Getenv("SUDO_UID"); uid != "" && os.Geteuid() == 0 {
		return cmp.Or(callersHome(uid), home)
	}
	return home
}

func callersHome(uid string) string {
	if home := os.Getenv("SUDO_HOME"); home != "" { // since sudo 1.9.16
		return home
	}
	if u, err := user.LookupId(uid); err == nil {
		return u.HomeDir
	}
	// A static binary reads only /etc/passwd, which lacks the users of LDAP.
	entry, _ := secret.Command{Words: []string{"getent", "passwd", uid}, Timeout: 5 * time.Second}.Run(context.Background())
	if fields := strings.Split(string(entry), ":"); len(fields) == 7 {
		return fields[5]
	}
	return ""
}

// KeyFile returns the file in which sops looks for this user's age key. It need not exist.
func KeyFile() (string, error) {
	if file := os.Getenv(keyFileEnv); file != "" {
		return filepath.Abs(file)
	}
	if file := callersKeyFile(); file != "" {
		return file, nil
	}
	return defaultKeyFile()
}

func defaultKeyFile() (string, error) {
	if dir := os.Getenv("XDG_CONFIG_HOME"); dir != "" {
		return filepath.Abs(filepath.Join(dir, keyPath))
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("find the age key: %w: set %s", err, keyFileEnv)
	}
	return keyFileIn(home), nil
}

// recipientIn returns the public key of the first identity in a text, or "".
func recipientIn(keys string) string { return agekeys.NewKeyring(keys).PublicKey() }

// recipient returns the user's public key. It creates a key if there is none.
func (r Repository) recipient() (string, error) {
	if recipient := recipientIn(os.Getenv(keyEnv)); recipient != "" {
		return recipient, nil
	}
	file, err := KeyFile()
	if err != nil {
		return "", err
	}
	keys, err := os.ReadFile(file)
	switch recipient := recipientIn(string(keys)); {
	case errors.Is(err, fs.ErrNotExist):
		return r.createKey(file)
	case err != nil:
		return "", fmt.Errorf("read the age key: %w", err)
	case recipient == "":
		return "", fmt.Errorf("%s has no unprotected age key: add a rule for %s with your recipient to %s", file, pathRegex, rulesFile)
	default:
		return recipient, nil
	}
}

func (r Repository) createKey(file string) (recipient string, err error) {
	if r.contains(file) {
		return "", fmt.Errorf("the age key %s would be inside the repository %s: set %s to a file outside it", file, r.top(), keyFileEnv)
	}
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", fmt.Errorf("generate an age key: %w", err)
	}
	recipient = identity.Recipient().String()
	text := fmt.Sprintf("# created: %s\n# public key: %s\n%s\n", time.Now().Format(time.RFC3339), recipient, identity)
	dir := filepath.Dir(file)
	system.CreateOwned(dir, 0o700)
	if err = os.MkdirAll(dir, 0o700); err == nil {
		err = create(file, []byte(text))
	}
	if err == nil {
		err = system.RestoreOwner(dir, filepath.Base(file))
	}
	if err != nil {
		return "", fmt.Errorf("create the age key: %w", err)
	}
	r.Tell("created the age key %s. Back it up: without it, nobody can decrypt the secrets.\n", file)
	if home, _ := os.UserHomeDir(); file != keyFileIn(home) && file != callersKeyFile() {
		r.Tell("sudo will not find a key there. Run `sudo %s=%s provision install`.\n", keyFileEnv, file)
	}
	return recipient, nil
}

// create writes a new file for its owner. The file appears whole and synced, or not at all.
func create(file string, content []byte) error {
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	staged, err := os.CreateTemp(dir.Name(), ".new-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(staged.Name()) }()
	_, err = staged.Write(content)
	if err := errors.Join(err, staged.Sync(), staged.Close()); err != nil {
		return err
	}
	if err := os.Link(staged.Name(), file); err != nil {
		return err
	}
	return dir.Sync()
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
