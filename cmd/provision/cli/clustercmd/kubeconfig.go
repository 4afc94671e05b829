package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/status/health"
)

type kubeconfigFlags struct {
	out          string
	merge, force bool
}

// KubeconfigCommand returns `provision cluster kubeconfig`, which gets an admin kubeconfig from a control plane.
func KubeconfigCommand(a *session.App) *cobra.Command {
	var f kubeconfigFlags
	c := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Get an admin kubeconfig from a control plane node",
		Long: `kubeconfig gets an admin kubeconfig from a control plane node, and writes it to a file
that only you can read. With --merge and no --out, it merges into the kubeconfig that
kubectl uses: the first existing file in $KUBECONFIG, or ~/.kube/config if that variable
is not set. The cluster becomes the current context.

Exit status: 0 done; 1 no control plane node returned one; 2 usage, configuration or
inventory error; 3 the file exists.`,
		Example: `  provision cluster kubeconfig k8s-prod
  provision cluster kubeconfig k8s-prod --out ~/.kube/config --merge`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := a.OpenControlPlanes(cmd.Context())
			if err != nil {
				return err
			}
			return clusterKubeconfig(cmd.Context(), a, r, f)
		},
	}
	p := c.Flags()
	p.StringVar(&f.out, "out", "", "file to write, - for standard output (default: CLUSTER.kubeconfig; with --merge, $KUBECONFIG or ~/.kube/config)")
	p.BoolVar(&f.merge, "merge", false, "merge the cluster into the file, replacing entries with the same names")
	p.BoolVar(&f.force, "force", false, "overwrite the file")
	return c
}

func clusterKubeconfig(ctx context.Context, a *session.App, r *health.Cluster, f kubeconfigFlags) error {
	var err error
	if f.out, err = f.target(r.Name); err != nil {
		return err
	}
	existing, err := os.ReadFile(f.out)
	switch {
	case f.out == "-" || f.force || errors.Is(err, fs.ErrNotExist):
		existing = nil
	case err != nil:
		return fmt.Errorf("read %s: %w", f.out, err)
	case !f.merge:
		return session.ExitWith(session.ExitRefused, fmt.Sprintf("%s exists: --merge adds to it, --force replaces it, --out names another", f.out))
	}
	fresh, err := r.SeekKubeconfig(ctx, func() { statuscmd.RecallMachines(ctx, a, r) })
	if err != nil {
		if errors.Is(err, health.ErrNoControlPlane) || errors.Is(err, context.Canceled) {
			return err
		}
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("get the kubeconfig of %s: %v", r.Name, err))
	}
	if f.out == "-" {
		return session.PrintDocument(a, fresh)
	}
	merged, err := machineconfig.MergeKubeconfig(existing, fresh)
	if err != nil {
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("merge into %s: %v", f.out, err))
	}
	if err := os.MkdirAll(filepath.Dir(f.out), 0o700); err != nil { // a new account has no ~/.kube
		return fmt.Errorf("write %s: %w", f.out, err)
	}
	if err := keepOutOfGit(ctx, a, f.out); err != nil {
		return err
	}
	if err := replaceFile(f.out, merged); err != nil {
		return fmt.Errorf("write %s: %w", f.out, err)
	}
	if a.PrintsData() {
		return a.PrintJSON(map[string]string{"cluster": r.Name, "file": f.out})
	}
	return session.Tell(a.Out, "wrote %s\n", f.out)
}

// target returns the file to write.
func (f kubeconfigFlags) target(cluster string) (file string, err error) {
	switch file = f.out; {
	case !f.merge:
		file = cmp.Or(file, cluster+".kubeconfig")
	case f.force || file == "-":
		return "", session.UsageError("--merge needs a file to merge into: omit --force and --out -")
	case file == "":
		if file, err = defaultKubeconfig(); err != nil {
			return "", err
		}
	}
	return session.ResolveOut(file)
}

// defaultKubeconfig returns a file that kubectl reads.
func defaultKubeconfig() (string, error) {
	files := filepath.SplitList(os.Getenv("KUBECONFIG"))
	if i := slices.IndexFunc(files, session.Exists); i >= 0 {
		return files[i], nil
	}
	if first := cmp.Or(files...); first != "" {
		return first, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", session.UsageError("find ~/.kube/config: %v; set KUBECONFIG, or pass --out FILE", err)
	}
	return filepath.Join(home, ".kube", "config"), nil
}

// keepOutOfGit prepares the file of an --out flag for credentials.
func keepOutOfGit(ctx context.Context, a *session.App, file string) error {
	if level := protection.Of(ctx, file, nil); level == protection.Tracked {
		return session.WithWriteStatus(level.Check(ctx, file))
	}
	if err := gitignore.AddInProject(file); err != nil {
		session.Say(a.ErrOut, "warning: %v\n", err)
	}
	if protection.Of(ctx, file, nil) == protection.Ignored {
		protection.Exclude(ctx, file)
	}
	return nil
}
