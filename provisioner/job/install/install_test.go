package install

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// disksOf is a site whose nodes report other disks than in maintenance.
type disksOf struct {
	*site
	disks []talos.Disk
}

func (d disksOf) Disks(context.Context, string) ([]talos.Disk, error) { return d.disks, nil }

// A Talos that runs from memory, or differs from what was asked for, does not count as installed.
func TestWhatCountsAsInstalled(t *testing.T) {
	t.Parallel()
	const (
		boot  = "BOOT-9, serial S1, wwid W1"
		other = "DATA-4, serial S2, wwid W2"
	)
	bootDisk := talos.Disk{DevPath: "/dev/sda", Model: "BOOT-9", Serial: "S1", WWID: "W1"}
	dataDisk := talos.Disk{DevPath: "/dev/sdb", Model: "DATA-4", Serial: "S2", WWID: "W2"}
	renamed := []talos.Disk{{DevPath: "/dev/sda", Model: "DATA-4", Serial: "S2", WWID: "W2"}, {DevPath: "/dev/sdb", Model: "BOOT-9", Serial: "S1", WWID: "W1"}}
	for name, tt := range map[string]struct {
		hostname string // of the machine config
		disks    []talos.Disk
		change   func(*talos.Running)
		cause    api.Cause
		says     string // the failure, or why it is not installed yet; empty means installed
	}{
		"as it should be":                       {"node-1", []talos.Disk{bootDisk, dataDisk}, func(*talos.Running) {}, "", ""},
		"named with its domain":                 {"node-1.north.example.net", []talos.Disk{bootDisk}, func(r *talos.Running) { r.Domain = "north.example.net" }, "", ""},
		"another domain":                        {"node-1.north.example.net", []talos.Disk{bootDisk}, func(r *talos.Running) { r.Domain = "example.org" }, api.CauseInstalledDiffers, "domain is example.org, not north.example.net"},
		"another hostname":                      {"node-7", []talos.Disk{bootDisk}, func(*talos.Running) {}, api.CauseInstalledDiffers, "hostname is node-1, not node-7"},
		"the disk has another name now":         {"", renamed, func(r *talos.Running) { r.SystemDisk = "/dev/sdb" }, "", ""},
		"another disk has its name":             {"", renamed, func(*talos.Running) {}, api.CauseInstalledDiffers, "system disk is /dev/sda (" + other + "), not /dev/sda (" + boot + ")"},
		"from memory":                           {"", nil, func(r *talos.Running) { r.SystemDisk = "" }, "", "runs from memory: it has no system disk"},
		"installs":                              {"", nil, func(r *talos.Running) { r.Stage = "installing" }, "", `in stage "installing"`},
		"installs while it boots":               {"", nil, func(r *talos.Running) { r.Install.Phase = "installing" }, "", "Talos is being written to the disk"},
		"waiting to reboot":                     {"", nil, func(r *talos.Running) { r.Install.Phase = "waiting-for-reboot" }, "", "waiting to reboot"},
		"fails, and says why":                   {"", nil, func(r *talos.Running) { r.Install = talos.Install{Phase: "failed", Error: "no such image"} }, "", "the installation failed: no such image"},
		"its installation of 1.14 is completed": {"", []talos.Disk{bootDisk}, func(r *talos.Running) { r.Install.Phase = "installed" }, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			running := etcdOf(board1, true)
			running.Hostname, running.SystemDisk = "node-1", "/dev/sda"
			tt.change(&running)
			s := &site{running: map[string]talos.Running{"10.0.0.1": running}}
			_, n, _ := inLife(t, s, lifecycle.Configured, stepNone)
			n.admin = disksOf{s, tt.disks}
			n.record.InstallDisk, n.record.InstallDiskID = "/dev/sda", boot
			config, err := machineconfig.Parse([]byte(strings.Replace(controlPlaneConfig, "machine:", "machine:\n  network: {hostname: "+tt.hostname+"}", 1)))
			if err != nil {
				t.Fatal(err)
			}
			n.config = config
			next, err := n.diskBoot.lookInstalled(t.Context())
			switch {
			case causeOf(err) != tt.cause:
				t.Errorf("%v, want cause %q", err, tt.cause)
			case tt.cause != "" && !strings.Contains(err.Error(), tt.says):
				t.Errorf("%v, want %q", err, tt.says)
			case tt.cause == "" && (next.State == lifecycle.Installed) != (tt.says == ""):
				t.Errorf("%+v, want it installed: %v", next, tt.says == "")
			case tt.cause == "" && !strings.Contains(n.diskBoot.lastSighting.what, tt.says):
				t.Errorf("it tells %q, want %q", n.diskBoot.lastSighting.what, tt.says)
			}
		})
	}
}

func TestI24AnInstallerImageThatDoesNotExistIsNotWaitedForAgain(t *testing.T) {
	t.Parallel()

	const failedPull = `task install (1/1): failed: failed to pull image "registry.example/installer:v1.13.7": `

	for logged, offersRetry := range map[string]bool{
		failedPull + "registry.example/installer:v1.13.7: not found": false,
		failedPull + "dial tcp 10.0.0.9:443: no route to host":       true,
		"error: volume STATE not found":                              true,
	} {
		synctest.Test(t, func(t *testing.T) {
			installing := etcdOf(board1, false)
			installing.Stage = "installing"

			s := &site{logged: logged, running: map[string]talos.Running{"10.0.0.1": installing}}
			s.answers = map[string]talos.Observation{"10.0.0.1": {State: talos.Configured}}
			_, n, _ := inLife(t, s, lifecycle.Configured, stepNone)

			if _, err := n.diskBoot.lookInstalled(t.Context()); err != nil {
				t.Fatal(err)
			}

			_, err := n.diskBoot.installFailed(t.Context())
			hint := classify(err).Advice()

			hasRetry := strings.Contains(hint, advice.Install.Of(n.Cluster).Inline())
			if hasRetry != offersRetry || !strings.Contains(hint, reinstallCommand(n.Node, Request{})) {
				t.Errorf("after %q, the hint is %q", logged, hint)
			}
		})
	}
}

// The failure says what was seen last, and when. A useless answer is not silence.
func TestAnInstallationThatTakesTooLongIsToldByWhatTalosSaid(t *testing.T) {
	t.Parallel()
	installing := etcdOf(board1, false)
	installing.Stage = "installing"
	for name, tt := range map[string]struct {
		shows talos.Running
		after time.Duration // without any answer
		cause api.Cause
		says  string
	}{
		"still at it":            {installing, 0, api.CauseNotInstalled, `after 1h0m0s: Talos is in stage "installing"; its log says: failed to pull the installer`},
		"and then silent":        {installing, 4 * time.Minute, api.CauseNotInstalled, `4m0s; last status at 00:00:00 UTC: Talos is in stage "installing"`},
		"never an answer":        {talos.Running{}, 0, api.CauseNotInstalled, "unreachable at 10.0.0.1 for 1h0m0s"},
		"for another address":    {talos.Running{State: talos.Configured, Err: errors.New("the certificate of 10.0.0.1 names [127.0.0.1] instead")}, 0, api.CauseWrongPKI, "names [127.0.0.1] instead"},
		"a stranger's authority": {talos.Running{State: talos.Configured, WrongPKI: true}, 0, api.CauseWrongPKI, "talosconfig certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &site{
					running: map[string]talos.Running{"10.0.0.1": tt.shows},
					answers: map[string]talos.Observation{"10.0.0.1": {State: talos.Configured}},
				}
				c, n, _ := inLife(t, s, lifecycle.Configured, stepNone)
				c.env.opts.PollInterval = time.Second
				if next, err := n.diskBoot.lookInstalled(t.Context()); err != nil || next.State != "" {
					t.Fatalf("%+v, %v", next, err)
				}
				time.Sleep(tt.after)
				_, err := n.diskBoot.installFailed(t.Context())
				if causeOf(err) != tt.cause || !strings.Contains(err.Error(), tt.says) {
					t.Errorf("%v, want %q and %q", err, tt.cause, tt.says)
				}
			})
		})
	}
}
