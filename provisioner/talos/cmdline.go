package talos

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// secretArgs are how the kernel arguments begin whose values may hold a machine config, a token that
// fetches one, a token that joins a network, or the password of a proxy.
var secretArgs = []string{constants.KernelParamConfig, constants.KernelParamSideroLink, constants.KernelParamEnvironment}

// secretName matches the arguments of extensions that say by their name that they hold one.
var secretName = regexp.MustCompile(`(?i)token|secret|passw|key$`)

// readCmdline returns the kernel command line without the values of secretArgs (I9). It returns "" if the
// node does not report it.
func readCmdline(ctx context.Context, c *session) string {
	r, err := safe.StateGetByID[*runtime.KernelCmdline](ctx, c.State(), runtime.KernelCmdlineID)
	if err != nil {
		return ""
	}
	return strings.Join(HideSecretArgs(strings.Fields(r.TypedSpec().Cmdline)), " ")
}

// longestCmdline limits what is read of /proc/cmdline.
const longestCmdline = 64 << 10

// readRunningCmdline is readCmdline for a configured node. Before Talos 1.11, only its file shows where it has booted from.
func readRunningCmdline(ctx context.Context, c *session) string {
	if line := readCmdline(ctx, c); line != "" {
		return line
	}

	file, _ := readFile(ctx, c, "/proc/cmdline", longestCmdline) // it is empty after an error

	return strings.Join(HideSecretArgs(strings.Fields(string(file))), " ")
}

// HideSecretArgs returns kernel arguments without the values that may hold a secret (I9).
func HideSecretArgs(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		name, _, hasValue := strings.Cut(arg, "=")
		if hasValue && (secretName.MatchString(name) || slices.ContainsFunc(secretArgs, func(prefix string) bool { return strings.HasPrefix(name, prefix) })) {
			args[i] = name + "=" + hidden
		}
	}
	return args
}
