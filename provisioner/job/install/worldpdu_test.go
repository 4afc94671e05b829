package install

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// rack is a lab whose machines are behind a PDU. Node N names outlet N. The world's lock protects the fields.
type rack struct {
	*lab
	driver outlet.Driver
	// feeds has the machine at each outlet, and on its state, from 0.
	feeds []*machine
	on    []bool
	// commands are those that have changed something, such as "off 1".
	commands []string
	// broken is a command that fails.
	broken string
}

// inRack runs a test in fake time, with machines whose outlets are off.
func inRack(t *testing.T, size int, test func(*testing.T, *rack)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var nodes []inventory.Node
		for i := 1; i <= size; i++ {
			n := withoutBMC(nodeOf("a", i), i)
			n.Power = atOutlet(i)
			nodes = append(nodes, n)
		}
		r := &rack{lab: newLab(t, 1, nodes...), on: make([]bool, size), driver: outlet.Driver{
			Name: "pdu", Parameters: map[string]string{"outlet": ""},
			On: []string{"on", "{outlet}"}, Off: []string{"off", "{outlet}"}, Status: []string{"status", "{outlet}"},
		}}
		defer r.close()
		r.w.calm, r.power = true, power.Limits{Parallel: size}
		for _, m := range r.w.machines {
			m.on, r.feeds = false, append(r.feeds, m)
		}
		r.outlets = func(epoch int) *outlet.Set {
			return outlet.Drivers{r.driver}.OpenWith(func(c secret.Command, _ context.Context) ([]byte, error) { return r.execute(epoch, c.Words) })
		}
		test(t, r)
		r.check()
	})
}

func atOutlet(number int) inventory.Power {
	return inventory.Power{Driver: "pdu", Parameters: map[string]string{"outlet": strconv.Itoa(number)}}
}

func (r *rack) execute(epoch int, words []string) ([]byte, error) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	if epoch != r.w.epoch || words[0] == r.broken {
		return nil, errors.New("no response")
	}
	number, _ := strconv.Atoi(words[1])
	on, m := &r.on[number-1], r.feeds[number-1]
	switch {
	case words[0] == "status" && *on:
		return []byte("on"), nil
	case words[0] == "status":
		return []byte("off"), nil
	case words[0] == "on" && *on:
		return nil, nil
	case words[0] == "on":
		*on, m.launched, m.hadScript = true, true, false
		r.w.note(entry{what: didOn, m: m})
		r.w.pressButton(m)
	case words[0] == "off":
		*on = false
		r.w.powerDown(m)
	}
	r.commands = append(r.commands, words[0]+" "+words[1])
	return nil, nil
}

// change lets a test alter the rack while machines run.
func (r *rack) change(do func()) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	do()
}

// hang stops a machine, and leaves its outlet on.
func (r *rack) hang(i int) { r.change(func() { r.w.powerDown(r.w.machines[i]) }) }

func (r *rack) swap() { r.change(func() { r.feeds[0], r.feeds[1] = r.feeds[1], r.feeds[0] }) }

// outcome is how a node has ended, and what the state says about its machine.
type outcome struct {
	State        lifecycle.State
	Cause        api.Cause
	Proven, Held bool
}

// install runs the first nodes with a new controller. It returns the outcomes of all, and the commands.
func (r *rack) install(nodes int) (outcomes []outcome, commands []string) {
	r.t.Helper()
	r.close()
	request := r.request("a")
	request.Selected = request.Selected[:nodes]
	if _, err := r.run(r.open(), request); err != nil {
		r.t.Fatal(err)
	}
	known, err := machines.Load(r.state)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, n := range r.nodes {
		record, found := r.record(n.ID()), known.Find(n, identity.Facts{})
		outcomes = append(outcomes, outcome{lifecycle.State(record.State), api.Cause(record.Cause), found.Outlet != nil, found.Hold != nil})
	}
	r.change(func() { commands, r.commands = r.commands, nil })
	return outcomes, commands
}
