package cli

import (
	"reflect"
	"strings"
	"testing"
)

func TestI16AProposedCommandKeepsTheLimitsAndNoPermission(t *testing.T) {
	t.Parallel()
	limits := flags{
		cluster: "harbour", nodes: "silo-[1-2]", selector: "rack!=a", exclude: "silo-1", until: "maintenance", maxFailures: "1",
		config: "c.yaml", inventory: "i", state: "s", server: "https://daemon", tokenFile: "t", output: "table", logLevel: "warn",
	}
	given := limits
	given.yes, given.reinstall, given.acceptDataLoss = true, "silo-2", true
	for _, command := range []string{"install", "plan", "status", "cluster health"} {
		_, line, _ := strings.Cut(strings.ReplaceAll(given.propose(command), "'", ""), "provision ")
		a := &app{}
		c, args, err := rootCommand(a).Find(strings.Fields(line))
		if err != nil || c.ParseFlags(args) != nil || refuseIdle(c) != nil {
			t.Fatalf("the program does not accept %q", line)
		}
		if command == "install" && !reflect.DeepEqual(a.flags, limits) || a.flags.nodes != limits.nodes || a.flags.state != limits.state {
			t.Errorf("%q means %+v", line, a.flags)
		}
	}
}
