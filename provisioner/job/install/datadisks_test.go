package install

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// dataLab is a guardedLab with machine configs. Its machine of has two data disks with serials, and an empty one without.
type dataLab struct {
	*guardedLab
	of     *machine
	first  *dataDisk
	second *dataDisk
}

const dataNode = "a/node-2"

func inDataLab(t *testing.T, name string, test func(*testing.T, *dataLab)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			d := &dataLab{guardedLab: newGuardedLab(t)}
			d.w.clusters["a"].configs, d.w.zeroesTake, d.of = true, 10*time.Hour, d.w.machines[1]
			d.second, d.first = d.of.addDataDisk(), d.of.addDataDisk()
			test(t, d)
			d.check()
		})
	})
}

// wiping names node-2 with --reinstall and --wipe-data-disks.
func (d *dataLab) wiping(method talos.WipeMethod, until api.Goal) Request {
	r := d.reinstall(1)
	r.WipeDataDisks, r.Until, r.Daemon = method, until, true
	return r
}

// continuing is the request with which a daemon continues the unfinished run.
func (d *dataLab) continuing(c *Controller, until api.Goal) Request {
	d.t.Helper()
	run, _, errRun := d.state.UnfinishedRun("a", "")
	begun, err := c.BegunReinstalls(run)
	if errRun != nil || err != nil {
		d.t.Fatal(errRun, err)
	}
	r := d.wiping("", until)
	r.Reinstall, r.Continued = begun, true
	return r
}

func (d *dataLab) planned(c *Controller, r Request) Plan {
	d.t.Helper()
	plan, err := c.Plan(d.context(), r)
	if err != nil {
		d.t.Fatal(err)
	}
	return plan
}

// carryOut fails the test unless the run leaves node-2 in a state.
func (d *dataLab) carryOut(c *Controller, r Request, want lifecycle.State) store.Node {
	d.t.Helper()
	_, err := d.run(c, r)
	record := d.record(dataNode)
	if err != nil || lifecycle.State(record.State) != want || record.DataWipe != nil {
		d.t.Fatalf("%v; the node is %s (%s), with %v to wipe; want %s", err, record.State, record.Error, record.DataWipe, want)
	}
	return record
}

// killedAt runs a request until an event, and returns the next controller.
func (d *dataLab) killedAt(message string, r Request) *Controller {
	d.t.Helper()
	killed := false
	d.at(message, func() { killed = true; d.kill() })
	if _, _ = d.run(d.start(), r); !killed {
		d.t.Fatalf("no event begins with %q", message)
	}
	return d.start()
}

// wiped returns the disks that were wiped, each with its method.
func (d *dataLab) wiped() (disks []string) {
	for _, e := range d.deeds("", didWipeData) {
		disks = append(disks, e.run)
	}
	slices.Sort(disks)
	return slices.Compact(disks)
}

func (d *dataLab) wantWiped(method talos.WipeMethod) {
	d.t.Helper()
	var want []string
	if method != "" {
		want = []string{secondDisk + " " + string(method), d.second.serial + " " + string(method), d.first.serial + " " + string(method)}
	}
	if diff := cmp.Diff(want, d.wiped()); diff != "" {
		d.t.Errorf("the wiped disks (-want +got):\n%s", diff)
	}
}

func (d *dataLab) change(do func()) {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	do()
}

func (d *dataLab) replaceFirst() {
	d.change(func() {
		d.of.data = d.of.data[1:]
		d.of.addDataDisk()
	})
}

func TestI16AReinstallationWipesTheDataDisksThatItsPlanNames(t *testing.T) {
	t.Parallel()
	for _, until := range []api.Goal{api.UntilMaintenance, api.UntilConfigured} {
		for _, method := range []talos.WipeMethod{"", talos.WipeFast, talos.WipeZeroes} {
			inDataLab(t, string(until)+" "+string(method), func(t *testing.T, d *dataLab) {
				c, r := d.start(), d.wiping(method, until)
				d.w.machines[2].addDataDisk()
				r.Selected = d.nodes[1:3]
				lost := strings.Join(d.planned(c, r).Nodes[0].Destroys, "\n")
				for _, mark := range []string{d.first.serial, d.first.uuid, d.second.serial, d.second.uuid, "Exos", "4.0 TB"} {
					if strings.Contains(lost, mark) != (method != "") {
						t.Errorf("%q and the losses of the plan disagree:\n%s", mark, lost)
					}
				}
				d.at("powering off", func() { d.change(func() { d.of.addDataDisk() }) })
				d.carryOut(c, r, until.State())
				d.wantWiped(method)
			})
		}
	}
}

func TestI16TheDigestHasTheDataDisksAndTheMethod(t *testing.T) {
	t.Parallel()
	inDataLab(t, "of one node", func(t *testing.T, d *dataLab) {
		c, digests := d.start(), map[string]bool{}
		for _, method := range []talos.WipeMethod{"", talos.WipeFast, talos.WipeFast, talos.WipeZeroes} {
			digests[d.planned(c, d.wiping(method, api.UntilConfigured)).Digest()] = true
		}
		d.replaceFirst()
		if digests[d.planned(c, d.wiping(talos.WipeZeroes, api.UntilConfigured)).Digest()] = true; len(digests) != 4 {
			t.Errorf("%d digests for 4 different plans", len(digests))
		}
	})
}

func TestI12ANodeWhoseDataDisksCannotBeWipedIsNotTouched(t *testing.T) {
	t.Parallel()
	const command = "provision install --cluster a --node node-2 --reinstall node-2 --until "
	for name, tt := range map[string]struct {
		arrange func(*dataLab, *Controller, *Request)
		hint    string
	}{
		"it is silent":         {func(d *dataLab, _ *Controller, _ *Request) { d.of.cut = true }, command + "maintenance`"},
		"it fetches a config":  {func(_ *dataLab, c *Controller, _ *Request) { c.env.opts.Delivery = DeliverByURL }, command + "maintenance`"},
		"its Talos is too old": {func(_ *dataLab, _ *Controller, r *Request) { r.Selected[0].TalosVersion = "v1.10.7" }, "provision wipe"},
		"Ceph needs zeroes":    {func(d *dataLab, _ *Controller, _ *Request) { d.first.format = "bluestore" }, command + "configured --wipe-data-disks=zeroes"},
		"a user volume":        {func(d *dataLab, _ *Controller, _ *Request) { d.of.addVolume(secondDisk, "archive", talos.UserVolume) }, "--wipe-volumes archive"},
		"a disk is replaced during the drain": {
			func(d *dataLab, _ *Controller, _ *Request) { d.at("pulling its installer", d.replaceFirst) }, command + "configured --wipe-data-disks=fast",
		},
	} {
		inDataLab(t, name, func(t *testing.T, d *dataLab) {
			c, r := d.start(), d.wiping(talos.WipeFast, api.UntilConfigured)
			tt.arrange(d, c, &r)
			if record := d.carryOut(c, r, lifecycle.Held); api.Cause(record.Cause) != api.CauseVolumes || !strings.Contains(record.Hint, tt.hint) {
				t.Errorf("%s: %s; %s; want the hint %q", record.Cause, record.Error, record.Hint, tt.hint)
			}
			if done := d.deeds("", didArm, didOff, didWipeData); len(done) > 0 {
				t.Errorf("it was touched: %+v", done)
			}
		})
	}
}

func TestI14ADataDiskThatHasChangedIsKeptUntilANewPlanNamesIt(t *testing.T) {
	t.Parallel()
	for _, until := range []api.Goal{api.UntilMaintenance, api.UntilConfigured} {
		inDataLab(t, string(until), func(t *testing.T, d *dataLab) {
			c, r := d.start(), d.wiping(talos.WipeFast, until)
			d.at("powering off", func() { d.change(func() { d.of.fill(d.first) }) })
			if record := d.carryOut(c, r, lifecycle.Held); !strings.HasSuffix(record.Hint, "--reinstall node-2 --until "+string(until)+" --wipe-data-disks=fast") {
				t.Errorf("the hint has lost the flag: %s", record.Hint)
			}
			d.wantWiped("")
			d.carryOut(c, r, until.State())
			d.wantWiped(talos.WipeFast)
			if off := d.deeds(dataNode, didOff); len(off) != 1 {
				t.Errorf("%d power-offs, want one", len(off))
			}
		})
	}
}

func TestI8AnInterruptedWipeOfDataDisksIsFinished(t *testing.T) {
	t.Parallel()
	for _, until := range []api.Goal{api.UntilMaintenance, api.UntilConfigured} {
		for _, at := range []string{"powering off", "wiping its system disk", "Talos " + inventoryVersion + " is up", "wiping /dev/", "wiped /dev/"} {
			inDataLab(t, "by a daemon until "+string(until)+" at "+at, func(_ *testing.T, d *dataLab) {
				c := d.killedAt(at, d.wiping(talos.WipeZeroes, until))
				d.change(func() { d.of.addDataDisk() })
				d.carryOut(c, d.continuing(c, until), until.State())
				d.wantWiped(talos.WipeZeroes)
			})
			inDataLab(t, "by the same command until "+string(until)+" at "+at, func(_ *testing.T, d *dataLab) {
				r := d.wiping(talos.WipeZeroes, until)
				d.carryOut(d.killedAt(at, r), r, until.State())
				d.wantWiped(talos.WipeZeroes)
			})
		}
	}
}

func TestI15DataDisksAreNeverWipedOnceTheConfigMayBeSent(t *testing.T) {
	t.Parallel()
	for _, byDaemon := range []bool{true, false} {
		inDataLab(t, map[bool]string{true: "by a daemon", false: "by the same command"}[byDaemon], func(t *testing.T, d *dataLab) {
			r := d.wiping(talos.WipeFast, api.UntilConfigured)
			c := d.killedAt("machine config passed the dry run", r)
			if byDaemon {
				r = d.continuing(c, api.UntilConfigured)
			}
			d.carryOut(c, r, lifecycle.Configured)
			if wipes := d.deeds("", didWipeData); len(wipes) != 3 {
				t.Errorf("%d wipes of 3 disks", len(wipes))
			}
		})
	}
}

func TestI15OnlyTheApprovedRunContinuesAWipeOfDataDisks(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Request){
		"without the flag":    func(r *Request) { r.WipeDataDisks = "" },
		"without --reinstall": func(r *Request) { clear(r.Reinstall) },
		"an automatic run":    func(r *Request) { r.Automatic = true },
		"its continuation":    func(r *Request) { r.Automatic, r.Continued = true, true },
	} {
		for at, want := range map[string]lifecycle.State{"wiping its system disk": lifecycle.Configured, "wiping /dev/": lifecycle.Held} {
			inDataLab(t, name+" at "+at, func(t *testing.T, d *dataLab) {
				r := d.wiping(talos.WipeFast, api.UntilConfigured)
				c := d.killedAt(at, r)
				before := len(d.deeds("", didWipeData))
				change(&r)
				if p := d.planned(c, r).Nodes[0]; !strings.Contains(p.Hint+strings.Join(p.Warnings, ""), "--wipe-data-disks=fast") {
					t.Errorf("the plan does not say how to finish the wipe: %+v", p)
				}
				d.carryOut(c, r, want)
				d.carryOut(c, d.wiping("", api.UntilMaintenance), lifecycle.Maintenance)
				if after := len(d.deeds("", didWipeData)); after != before {
					t.Errorf("%d more disks were wiped", after-before)
				}
			})
		}
	}
}

func TestI15ABackupHasNoPermissionToWipeDataDisks(t *testing.T) {
	t.Parallel()
	inDataLab(t, "made in maintenance", func(t *testing.T, d *dataLab) {
		d.killedAt("Talos "+inventoryVersion+" is up", d.wiping(talos.WipeFast, api.UntilConfigured))
		var backup bytes.Buffer
		if err := d.state.Backup(&backup); err != nil {
			t.Fatal(err)
		}
		d.close()
		if err := os.Remove(d.path); err != nil {
			t.Fatal(err)
		}
		if err := store.Restore(t.Context(), &backup, d.path, store.Options{}); err != nil {
			t.Fatal(err)
		}
		c := d.start()
		d.carryOut(c, d.continuing(c, api.UntilConfigured), lifecycle.Configured)
		d.wantWiped("")
	})
}

func TestI15AnInterruptedWipeOfDataDisksSparesALaterInstallation(t *testing.T) {
	t.Parallel()
	inDataLab(t, "by hand", func(t *testing.T, d *dataLab) {
		c := d.killedAt("Talos "+inventoryVersion+" is up", d.wiping(talos.WipeFast, api.UntilConfigured))
		d.change(func() {
			d.of.install(installation{cluster: "a", hostname: "node-2", address: d.of.address, version: inventoryVersion})
			d.w.runInstallation(d.of, "")
		})
		if p := d.planned(c, d.continuing(c, api.UntilConfigured)).Nodes[0]; p.Action != api.ActionSkip || p.DataWipe != nil {
			t.Errorf("%s (%s) with %v; want a skip", p.Action, p.Reason, p.DataWipe)
		}
	})
}

func TestI18DataDisksAreOnlyWipedWithinTheStoredApproval(t *testing.T) {
	t.Parallel()
	inDataLab(t, "another disk in the record", func(t *testing.T, d *dataLab) {
		c := d.killedAt("Talos "+inventoryVersion+" is up", d.wiping(talos.WipeFast, api.UntilConfigured))
		other, record := d.of.addDataDisk(), d.record(dataNode)
		other.format = ""
		record.DataWipe.Disks[1].Serial = other.serial
		if err := d.state.Record(record, store.Event{Cluster: "a", Node: "node-2", Time: time.Now()}); err != nil {
			t.Fatal(err)
		}
		d.carryOut(c, d.continuing(c, api.UntilConfigured), lifecycle.Held)
		d.wantWiped("")
	})
}

func TestZeroesHoldUpNoNodeThatMayBeAwayAtTheSameTime(t *testing.T) {
	t.Parallel()
	inDataLab(t, "a worker without data disks", func(t *testing.T, d *dataLab) {
		d.limit.Count = 2
		d.w.machines[2].installDisk = secondDisk
		r, began := d.reinstall(1, 2), time.Now()
		r.WipeDataDisks, r.Until = talos.WipeZeroes, api.UntilConfigured
		slow := d.carryOut(d.start(), r, lifecycle.Configured)
		if other := d.record("a/node-3"); lifecycle.State(other.State) != lifecycle.Configured || other.Since.Sub(began) > time.Hour || slow.Since.Sub(began) < d.w.zeroesTake {
			t.Errorf("the other node is %s after %s, and this one took %s", other.State, other.Since.Sub(began), slow.Since.Sub(began))
		}
	})
}

func TestThePlanSaysThatAControlPlaneIsOutOfEtcdDuringZeroes(t *testing.T) {
	t.Parallel()
	inDataLab(t, "beside a worker", func(t *testing.T, d *dataLab) {
		r := d.reinstall(0, 1)
		r.WipeDataDisks, r.AcceptDataLoss = talos.WipeZeroes, true
		for i, p := range d.planned(d.start(), r).Nodes {
			if warns := strings.Contains(strings.Join(p.Warnings, ""), "out of etcd"); warns != (i == 0) || p.DataWipe == nil {
				t.Errorf("%s: %s, with the warnings %q", p.Node, p.Reason, p.Warnings)
			}
		}
	})
}
