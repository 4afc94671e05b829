package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/talos-provision/provision/e2e/kubeapi"
)

const (
	talosFrom, talosBetween, talosTo = "v1.12.12", "v1.13.9", "v1.14.1"
	kubernetesFrom, kubernetesTo     = "v1.34.0", "v1.36.3"
)

// upgradeFlags describe a running cluster. It has a real Kubernetes API if `make deps` has installed one.
func upgradeFlags() []string {
	return []string{
		"--clusters=k8s-prod:3:3", "--machine-configs", "--installed", fmt.Sprint("--kubernetes=", kubeapi.Installed()),
		"--talos-version=" + talosFrom, "--releases=" + talosFrom + "," + talosBetween + "," + talosTo,
	}
}

func (d *demo) upgrade(ctx context.Context) error {
	fmt.Printf("The servers run Talos %s, and form the cluster k8s-prod.\n", talosFrom)
	// Emulated machines reboot in seconds, so the upgrade must check them more often than real ones.
	err := edit(d.fleet.ConfigFile(), func(text string) string { return text + "upgrade:\n  poll: 500ms\n  grace: 2s\n" })
	if err != nil {
		return err
	}
	if d.config.Kubernetes {
		err = d.upgradeByCommit(ctx)
	} else {
		fmt.Println("kube-apiserver was not found (`make deps` in a clone installs it), so the upgrade runs without Kubernetes.")
		err = d.show(ctx, "upgrade", "--cluster", "k8s-prod", "--to", talosTo, "--stops", "--no-drain", "--running-kubernetes", kubernetesFrom, "--yes")
	}
	if err != nil {
		return err
	}
	return d.conclude(talosTo)
}

// followingGit continues the section upgrade of provision.yaml. Its check fails for node-05 until a file exists.
const followingGit = `  windows:
  - {cron: "%[2]d %[3]d * * *", duration: 1h}
  checks:
  - name: storage
    timeout: 5m
    program: [sh, -c, 'test "$PROVISION_NODE" != node-05 || test -e "%[1]s/storage-is-healthy" || { echo "storage is rebalancing"; exit 1; }']
serve:
  autoUpgrade: true
  git:
    url: "file://%[1]s/repository"
    path: nodes
    poll: 1s
    allow: {bmc.passwordFile: ["%[1]s/bmc-password"], bmc.caFile: ["%[1]s/bmc-ca.pem"]}
`

// upgradeByCommit lets a daemon follow a git repository. The upgrade waits for a maintenance window,
// and for a check of one worker.
func (d *demo) upgradeByCommit(ctx context.Context) error {
	dir, err := filepath.Abs(d.config.Dir)
	if err != nil {
		return err
	}
	repository := filepath.Join(dir, "repository")
	opens := time.Now().UTC().Add(90 * time.Second) // at a full minute, in 30 to 90 seconds
	if err := errors.Join(
		os.CopyFS(filepath.Join(repository, "nodes"), os.DirFS(filepath.Join(dir, "nodes"))),
		os.CopyFS(filepath.Join(repository, "configs"), os.DirFS(filepath.Join(dir, "configs"))),
		commit(ctx, repository, "Describe the running cluster"),
		edit(d.fleet.ConfigFile(), func(text string) string { return text + fmt.Sprintf(followingGit, dir, opens.Minute(), opens.Hour()) }),
	); err != nil {
		return err
	}
	fmt.Printf("A daemon is following the git repository %s.\n", repository)
	return d.serving(ctx, func(ctx context.Context) error {
		fmt.Printf("A change is merged: talosVersion is %s, and kubernetesVersion %s.\n", talosTo, kubernetesTo)
		if err := errors.Join(raiseVersions(ctx, repository), d.command(ctx, "reload").Run()); err != nil {
			return fmt.Errorf("merge the change: %w", err)
		}
		return d.followUpgrade(ctx, func() error {
			fmt.Println("\nStorage is healthy again, so node-05 can be upgraded.")
			return os.WriteFile(filepath.Join(dir, "storage-is-healthy"), nil, 0o600)
		})
	})
}

// raiseVersions commits the new versions to the inventory and the machine configs.
func raiseVersions(ctx context.Context, repository string) error {
	raise := strings.NewReplacer(talosFrom, talosTo).Replace
	configs, err := filepath.Glob(filepath.Join(repository, "configs", "*", "*.yaml"))
	for _, file := range configs {
		err = errors.Join(err, edit(file, raise))
	}
	return errors.Join(err,
		edit(filepath.Join(repository, "nodes", "_defaults.yaml"), func(text string) string { return raise(text) + "kubernetesVersion: " + kubernetesTo + "\n" }),
		commit(ctx, repository, "Upgrade to Talos "+talosTo+" and Kubernetes "+kubernetesTo))
}

// followUpgrade shows the events until the upgrade is complete, and a dot for each second without one. It
// calls repair when the check has failed.
func (d *demo) followUpgrade(ctx context.Context, repair func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	events := d.command(ctx, "events", "--follow", "--cluster", "k8s-prod")
	fmt.Println(typed(events))
	events.Stderr = os.Stderr
	out, err := events.StdoutPipe()
	if err == nil {
		err = events.Start()
	}
	if err != nil {
		return fmt.Errorf("follow the events: %w", err)
	}
	defer func() { cancel(); _ = events.Wait() }()
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			select {
			case lines <- s.Text():
			case <-ctx.Done():
			}
		}
	}()
	for err == nil {
		select {
		case <-time.After(time.Second):
			fmt.Print(".")
		case line, more := <-lines:
			fmt.Println(line)
			switch {
			case !more:
				err = errors.Join(errors.New("the event stream closed before the upgrade was complete"), ctx.Err())
			case strings.Contains(line, "storage is rebalancing"):
				err = repair()
			case strings.Contains(line, "every node runs Kubernetes "+kubernetesTo):
				fmt.Println()
				return nil
			}
		}
	}
	return err
}

// edit changes the text of a file.
func edit(file string, change func(string) string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(change(string(text))), 0o600) //nolint:gosec // the file is in the demo's own folder
}

// commit commits all files of a folder, which it makes a repository first.
func commit(ctx context.Context, repository, message string) error {
	for _, args := range [][]string{
		{"init", "--quiet", "--initial-branch", "main"},
		{"add", "--all"},
		{"-c", "user.name=demo", "-c", "user.email=demo@example.com", "-c", "commit.gpgSign=false", "commit", "--quiet", "--message", message},
	} {
		git := exec.CommandContext(ctx, "git", args...) //nolint:gosec // the arguments stand above
		git.Dir = repository
		if out, err := git.CombinedOutput(); err != nil {
			return fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, out)
		}
	}
	return nil
}
