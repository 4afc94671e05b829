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
// node does not report it, because no decision depends on it.
func readCmdline(ctx context.Context, c *session) string {
	r, err := safe.StateGetByID[*runtime.KernelCmdline](ctx, c.COSI, runtime.KernelCmdlineID)
	if err != nil {
		return ""
	}
	return strings.Join(HideSecretArgs(strings.Fields(r.TypedSpec().Cmdline)), " ")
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
