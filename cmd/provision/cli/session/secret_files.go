package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// CheckSecretFile returns a problem if every user of this host may read or change a file with a secret, and the command
// that corrects it. Both are empty if the mode is correct or there is no such file.
func CheckSecretFile(file string) (problem, fix string) {
	const readable, writable = 0o004, 0o002
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() {
		return "", "" // the error is reported when the file is read
	}
	mode := info.Mode() & (readable | writable)
	if mode&readable != 0 {
		if data, _ := input.Password.ReadBytes(file); input.Encrypted(data) { // as git checks it out
			mode &^= readable
		}
	}
	may := map[os.FileMode]string{readable: "read", writable: "change", readable | writable: "read and change"}[mode]
	if may == "" {
		return "", ""
	}
	return fmt.Sprintf("every user on this host can %s this secret file: its mode is %04o", may, info.Mode().Perm()), "chmod o-rwx " + wording.Command(file)
}

// WarnOfMode logs a warning, once for each file, if every user of this host may read or change the secret in it.
func (a *App) WarnOfMode(file string) {
	problem, fix := CheckSecretFile(file)
	if problem == "" {
		return
	}
	if _, warned := a.Warned.LoadOrStore(file, true); warned {
		return
	}
	if log, err := a.Logger(); err == nil {
		log.Warn(problem+": run `"+fix+"`", "file", file)
	}
}

// Password returns the password of a BMC. It is stored nowhere else (I9). If there is none, the error is
// bmc.ErrNoAccount. It does not name the BMC, because no BMC was contacted and others may lack the same password.
func (a *App) Password(ctx context.Context, b inventory.BMC) (string, error) {
	b = a.commit.Load().FindPassword(b)
	b.PasswordFile = FindHostFile(a, b.PasswordFile)
	password, err := b.Password(ctx, inventory.Secrets{ReadFile: func(file string) ([]byte, error) {
		a.WarnOfMode(file)
		return input.Password.ReadBytes(file)
	}})
	if err != nil {
		err = fmt.Errorf("%w: %w", bmc.ErrNoAccount, cmp.Or(errors.Unwrap(err), err))
	}
	return password, err
}
