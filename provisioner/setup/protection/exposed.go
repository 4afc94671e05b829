package protection

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// Exposed returns the files of a project that git has in plain text, and those that the next `git add -A` would take.
// The project need not be a repository yet. All paths are resolved.
func Exposed(ctx context.Context, project string, files []string) (tracked, untracked []string) {
	levels := listLevels(ctx, project, files)

	files = slices.DeleteFunc(slices.Clone(files), func(file string) bool {
		return levels[file] != Tracked && levels[file] != Untracked || !isPlain(file)
	})

	encrypted := workTree(project).findEncrypted(ctx, files)

	for _, file := range files {
		switch {
		case encrypted[file]:
		case levels[file] == Tracked:
			tracked = append(tracked, file)
		default:
			untracked = append(untracked, file)
		}
	}

	return tracked, untracked
}

// findEncrypted tries each filter once, because that takes three processes, and a fleet may have a file for each node.
func (w workTree) findEncrypted(ctx context.Context, files []string) map[string]bool {
	if len(files) == 0 {
		return nil
	}

	ask := w.command("check-attr", "--stdin", "-z", "filter")
	ask.Stdin = []byte(strings.Join(files, "\x00"))

	output, _ := ask.Run(ctx) // without git, no filter runs
	encrypted, works := map[string]bool{}, map[string]bool{}

	for answer := range slices.Chunk(strings.Split(string(output), "\x00"), 3) {
		if len(answer) < 3 {
			break
		}

		file, filter := answer[0], answer[2]
		if _, isTried := works[filter]; !isTried {
			works[filter] = w.encrypts(ctx, file)
		}

		encrypted[file] = works[filter]
	}

	return encrypted
}

// isPlain is false for a pipe, which must be left to its reader.
func isPlain(file string) bool {
	content, err := input.Config.ReadBytes(file)

	return err == nil && len(content) > 0 && !input.Encrypted(content)
}

// listLevels asks git once about all files. It ignores their contents and their filters.
func listLevels(ctx context.Context, project string, files []string) map[string]Level {
	const mostArguments = 100

	args := []string{"--literal-pathspecs", "ls-files", "-z", "-t", "--cached", "--others", "--exclude-standard", "--"}
	if len(files) <= mostArguments {
		args = append(args, files...)
	}

	levels := map[string]Level{}

	if _, err := os.Lstat(filepath.Join(project, ".git")); err != nil {
		for _, file := range files {
			if checkout.Top(filepath.Dir(file)) == "" && !machineconfig.GitIgnores(file) {
				levels[file] = Untracked
			}
		}

		return levels
	}

	listed, err := workTree(project).run(ctx, args...)
	if err != nil {
		for _, file := range files {
			levels[file] = readWithoutGit(file)
		}

		return levels
	}

	for entry := range strings.SplitSeq(listed, "\x00") {
		status, name, _ := strings.Cut(entry, " ")

		levels[filepath.Join(project, name)] = Tracked
		if status == "?" {
			levels[filepath.Join(project, name)] = Untracked
		}
	}

	return levels
}

// ListUncommitted returns the files of a repository that are new or edited, and that git does not ignore. isKnown is false
// outside a repository, and without git.
func ListUncommitted(ctx context.Context, project string) (files map[string]bool, isKnown bool) {
	// The lock for an update of the index would disturb the operator's own git commands.
	status := workTree(project).command("--no-optional-locks", "status", "--porcelain", "-z", "--untracked-files=all", "--no-renames")

	listed, err := status.Run(ctx)
	if err != nil {
		return nil, false
	}

	const statusWidth = len("?? ")

	files = map[string]bool{}

	for entry := range strings.SplitSeq(string(listed), "\x00") {
		if len(entry) > statusWidth {
			files[filepath.Join(project, entry[statusWidth:])] = true
		}
	}

	return files, true
}
