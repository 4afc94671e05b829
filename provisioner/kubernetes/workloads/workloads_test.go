package workloads

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Kubernetes accepts such a name for a Role, and a Role as the owner of a pod.
func TestAShellPassesATenantsNameToKubectlUnchanged(t *testing.T) {
	t.Parallel()

	owner := Ref{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "Role", Namespace: "shop", Name: "db$(echo MARK) 'x'"}
	want := "role.rbac.authorization.k8s.io/" + owner.Name

	for _, command := range []string{owner.SkipCommand(true), owner.UnskipCommand(), Shortage{Ref: owner}.inspectCommand()} {
		script := `kubectl() { printf '%s\n' "$@"; }; ` + command
		output, err := exec.CommandContext(t.Context(), "sh", "-c", script).Output() //nolint:gosec // the command is what is tested
		if err != nil {
			t.Fatal(err)
		}

		if arguments := strings.Split(string(output), "\n"); !slices.Contains(arguments, want) {
			t.Errorf("%s passes %q, without %q", command, arguments, want)
		}
	}
}
