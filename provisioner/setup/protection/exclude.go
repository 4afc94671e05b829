package protection

import (
	"context"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
)

// Exclude also names an ignored secret in the clone's info/exclude. A switch to a branch without its line in .gitignore leaves
// the file behind, and git would take it there. That line protects it for now, so a failure is not reported.
func Exclude(ctx context.Context, file string) {
	file = checkout.Resolved(file)

	top := checkout.Top(filepath.Dir(file))
	if top == "" {
		return
	}

	list, err := workTree(top).run(context.WithoutCancel(ctx), "rev-parse", "--path-format=absolute", "--git-path", "info/exclude")
	if err != nil || os.MkdirAll(filepath.Dir(list), 0o750) != nil {
		return
	}

	name, _ := filepath.Rel(top, file) // it is below the top
	_ = gitignore.AddTo(list, filepath.ToSlash(name))
}
