package outlet

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

func pduDriver() Driver {
	return Driver{
		Name: "pdu", Parameters: map[string]string{"outlet": ""},
		On: []string{"pdu", "on", "{outlet}"}, Off: []string{"pdu", "off", "{outlet}"}, Status: []string{"pdu", "status", "{outlet}"},
	}
}

func open(t *testing.T, s *Set, value string) *Outlet {
	t.Helper()
	o, err := s.Of(inventory.Node{Power: inventory.Power{Driver: "pdu", Parameters: map[string]string{"outlet": value}}})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestAMistakeInADriverNamesItsKey(t *testing.T) {
	t.Parallel()
	if err := (Drivers{pduDriver()}).Check(); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		key    string
		change func(*Driver)
	}{
		{"", func(d *Driver) { d.Name = "" }},
		{"", func(d *Driver) { d.On = nil }},
		{"", func(d *Driver) { d.Timeout = -1 }},
		{".name", func(d *Driver) { d.Name = "first" }},
		{".off", func(d *Driver) { d.Status = nil }},
		{".off", func(d *Driver) { d.Off = []string{"pdu", "off", "all"} }},
		{".on", func(d *Driver) { d.On = []string{"/bin/{outlet}"} }},
		{".networkBoot", func(d *Driver) { d.NetworkBoot = []string{"pdu", "{host}"} }},
		{".statusOn", func(d *Driver) { d.StatusOn = "(" }},
		{".parameters.outlet", func(d *Driver) { d.Parameters["outlet"] = "1)|(.*" }},
	} {
		first, d := pduDriver(), pduDriver()
		first.Name = "first"
		tt.change(&d)
		if err := (Drivers{first, d}).Check(); err == nil || !strings.HasPrefix(err.Error(), "powerDrivers[1]"+tt.key+" ") {
			t.Errorf("%+v: got %v, want an error about %q", d, err, tt.key)
		}
	}
}

func TestTheInventoryOnlyGivesWhatTheDriverAllows(t *testing.T) {
	t.Parallel()
	lax := pduDriver()
	lax.Name, lax.Parameters = "lax", map[string]string{"outlet": ".*"}
	type place struct {
		Field string
		Line  int
	}
	outlet := []place{{"power.parameters.outlet", 3}}
	for _, tt := range []struct {
		driver, parameters string
		want               []place
	}{
		{"pdu", "{outlet: 3}", nil},
		{"lax", "{outlet: a b}", nil},
		{"apc", "{outlet: 3}", []place{{"power.driver", 2}}},
		{"pdu", "{}", []place{{"power.parameters.outlet", 1}}},
		{"pdu", "{outlet: 3, host: a}", []place{{"power.parameters.host", 3}}},
		{"pdu", "{outlet: pdu.example}", outlet},
		{"pdu", "{outlet: 010}", outlet},
		{"pdu", "{outlet: 3x}", outlet},
		{"lax", "{outlet: -v}", outlet},
		{"lax", `{outlet: "a\nb"}`, outlet},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "a.yaml"), []byte("power:\n  driver: "+tt.driver+"\n  parameters: "+tt.parameters+"\ncluster: c\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		tree, findings, err := inventory.Load(dir)
		if err != nil || findings.HasErrors() {
			t.Fatal(findings, err)
		}
		drivers := Drivers{pduDriver(), lax}
		got := make([]place, 0, len(tt.want))
		for _, f := range drivers.CheckNodes(tree.Nodes) {
			got = append(got, place{f.Field, f.Line})
		}
		if _, err := drivers.Open().Of(tree.Nodes[0]); !slices.Equal(got, tt.want) || (err == nil) != (tt.want == nil) {
			t.Errorf("%s %s: got %v and %v, want %v", tt.driver, tt.parameters, got, err, tt.want)
		}
	}
}

func TestAParameterIsOneArgumentAndNothingMore(t *testing.T) {
	t.Parallel()
	d := pduDriver()
	d.Parameters["outlet"], d.Status = ".*", nil
	var got []string
	s := Drivers{d}.OpenWith(func(c secret.Command, _ context.Context) ([]byte, error) {
		got = c.Words
		return nil, nil
	})
	if err := open(t, s, "a b; $HOME {outlet}").On(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"pdu", "on", "a b; $HOME {outlet}"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestI9AndI14AStatusThatIsNotUnderstoodIsUnknownAndUnquoted(t *testing.T) {
	t.Parallel()
	const password = "s3cret-word"
	for script, want := range map[string]bmc.PowerState{
		`[ "$WORD" = ` + password + ` ] && echo on`: bmc.On,
		`echo off`:                           bmc.Off,
		`echo off; exit 1`:                   bmc.Unknown,
		`echo "not off: $WORD"`:              bmc.Unknown,
		`echo $WORD; echo $WORD >&2; exit 1`: bmc.Unknown,
		`true`:                               bmc.Unknown,
	} {
		d := pduDriver()
		d.Status, d.Env = []string{"sh", "-c", script}, map[string]string{"WORD": password}
		got, err := open(t, Drivers{d}.Open(), "1").State(t.Context())
		if got != want || (err != nil) != (want == bmc.Unknown) || err != nil && strings.Contains(err.Error(), password) {
			t.Errorf("%s: got %s, %v", script, got, err)
		}
	}
}

func TestACommandThatHangsTimesOut(t *testing.T) {
	t.Parallel()
	d := pduDriver()
	d.On, d.Status, d.Timeout = []string{"sleep", "60"}, nil, 50*time.Millisecond
	if err := open(t, Drivers{d}.Open(), "1").On(t.Context()); err == nil {
		t.Error("it has not failed")
	}
}

func TestI21ASwitchCountsWhenTheStatusShowsIt(t *testing.T) {
	t.Parallel()
	for delay, works := range map[time.Duration]bool{5 * time.Second: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s := Drivers{pduDriver()}.OpenWith(func(secret.Command, context.Context) ([]byte, error) {
				if time.Since(began) >= delay {
					return []byte("on\n"), nil
				}
				return []byte("off\n"), nil
			})
			if err := open(t, s, "1").On(t.Context()); (err == nil) != works || time.Since(began) < min(delay, defaultTimeout) {
				t.Errorf("with a delay of %s: %v after %s", delay, err, time.Since(began))
			}
		})
	}
}

func TestI10ADriverRunsOneCommandAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		s := Drivers{pduDriver()}.OpenWith(func(secret.Command, context.Context) ([]byte, error) {
			defer running.Add(-1)
			if running.Add(1) > 1 {
				t.Error("two commands run")
			}
			time.Sleep(time.Second)
			return []byte("on"), nil
		})
		var all sync.WaitGroup
		for _, number := range []string{"1", "2", "3"} {
			o := open(t, s, number)
			all.Go(func() { _ = o.On(t.Context()) })
		}
		all.Wait()
	})
}

func TestTwoDriversThatRunTheSameCommandShareAnOutlet(t *testing.T) {
	t.Parallel()
	twin, elsewhere := pduDriver(), pduDriver()
	twin.Name, elsewhere.Name, elsewhere.Env = "twin", "elsewhere", map[string]string{"PDU": "b"}
	on := func(driver, outlet string) inventory.Node {
		return inventory.Node{Name: driver + outlet, File: driver + outlet, Power: inventory.Power{Driver: driver, Parameters: map[string]string{"outlet": outlet}}}
	}
	found := Drivers{pduDriver(), twin, elsewhere}.CheckNodes([]inventory.Node{on("pdu", "1"), on("twin", "1"), on("twin", "2"), on("elsewhere", "1")})
	if len(found) != 1 || found[0].Rule != inventory.RuleSameOutlet || found[0].File != "twin1" {
		t.Errorf("findings: %v", found)
	}
}
