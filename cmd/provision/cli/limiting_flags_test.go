package cli

import (
	"reflect"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

func TestI16AProposedCommandKeepsTheLimitsAndNoPermission(t *testing.T) {
	t.Parallel()
	limits := session.Flags{
		Cluster: "harbour", Nodes: "silo-[1-2]", Selector: "rack!=a", Exclude: "silo-1", Until: "maintenance", MaxFailures: "1",
		Config: "c.yaml", Inventory: "i", State: "s", Server: "https://daemon", TokenFile: "t", Output: "table", LogLevel: "warn",
	}
	given := limits
	given.Yes, given.Reinstall, given.AcceptDataLoss = true, "silo-2", true
	for _, command := range []string{"install", "plan", "status", "cluster health"} {
		_, line, _ := strings.Cut(strings.ReplaceAll(given.Propose(command), "'", ""), "provision ")
		a := &session.App{}
		c, args, err := rootCommand(a).Find(strings.Fields(line))
		if err != nil || c.ParseFlags(args) != nil || session.RefuseIdle(c) != nil {
			t.Fatalf("the program does not accept %q", line)
		}
		if command == "install" && !reflect.DeepEqual(a.Flags, limits) || a.Flags.Nodes != limits.Nodes || a.Flags.State != limits.State {
			t.Errorf("%q means %+v", line, a.Flags)
		}
	}
}
