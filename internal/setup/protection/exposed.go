package protection

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// Exposed returns the files of a project that git has in plain text, and those that the next `git add -A` would take.
// The project need not be a repository yet. All paths are resolved.
func Exposed(ctx context.Context, project string, files []string) (tracked, untracked []string) {
	levels := listLevels(ctx, project, files)

	// Asking a filter takes three processes, and a fleet may have a file for each node.
	filtered := map[string]bool{}

	for _, file := range files {
		level := levels[file]
		if level != Tracked && level != Untracked || !isPlain(file) {
			continue
		}

		kind := filepath.Join(filepath.Dir(file), filepath.Ext(file))
		if _, known := filtered[kind]; !known {
			filtered[kind] = workTree(project).encrypts(ctx, file)
		}

		switch {
		case filtered[kind]:
		case level == Tracked:
			tracked = append(tracked, file)
		default:
			untracked = append(untracked, file)
		}
	}

	return tracked, untracked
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

// Edited returns those of some tracked files that differ from the last commit.
func Edited(ctx context.Context, project string, files []string) []string {
	if len(files) == 0 {
		return nil
	}

	listed, _ := workTree(project).run(ctx, "diff-index", "--name-only", "-z", "HEAD") // without a commit, there are none
	names := strings.Split(listed, "\x00")

	return slices.DeleteFunc(slices.Clone(files), func(file string) bool {
		return !slices.Contains(names, strings.TrimPrefix(file, project+string(filepath.Separator)))
	})
}
