package contract

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
)

type (
	request = machine.ApplyConfigurationRequest
	mode    = machine.ApplyConfigurationRequest_Mode
)

const (
	auto     = machine.ApplyConfigurationRequest_AUTO
	noReboot = machine.ApplyConfigurationRequest_NO_REBOOT
	reboot   = machine.ApplyConfigurationRequest_REBOOT //nolint:staticcheck // Talos 1.13 answers with it
	staged   = machine.ApplyConfigurationRequest_STAGED
	try      = machine.ApplyConfigurationRequest_TRY

	livePatch   = `machine: {sysctls: {net.ipv4.tcp_keepalive_time: "4711"}}`
	rebootPatch = `machine: {env: {CONTRACT: "1"}}`
)

// config reads the active or the persistent config. It contains secrets, so no message shows it.
func (n node) config(ctx context.Context, id resource.ID) ([]byte, resource.Version, error) {
	r, err := get[*config.MachineConfig](ctx, n, id)
	if err != nil {
		return nil, resource.VersionUndefined, err
	}
	data, err := r.Provider().Bytes()
	return data, r.Metadata().Version(), err
}

// original returns the active config, and applies it again at the end of the test.
func (n node) original() (data []byte) {
	n.Helper()
	n.must("read the config", func(ctx context.Context) (err error) {
		data, _, err = n.config(ctx, config.ActiveID)
		return err
	})
	n.apply(data) // the resource "persistent" is missing until a config is stored in this boot
	n.Cleanup(func() { n.eventually("the config is restored", n.send(&request{Data: data, Mode: auto}, noReboot)) })
	return data
}

func (s suite) patched(data []byte, patch string) []byte {
	s.Helper()
	patches, err := configpatcher.LoadPatch([]byte(patch))
	if err != nil {
		s.Fatal(err)
	}
	out, err := configpatcher.Apply(configpatcher.WithBytes(data), []configpatcher.Patch{patches})
	if err == nil {
		data, err = out.Bytes()
	}
	if err != nil {
		s.Fatal(err)
	}
	return data
}

// send succeeds if the node takes a config, and answers with a mode.
func (n node) send(r *request, want mode) look {
	return n.call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.ApplyConfiguration(ctx, r)
		if err != nil {
			return err
		}
		return expect(answer.GetMessages()[0].GetMode(), want, nil)
	})
}

func (n node) apply(data []byte) {
	n.Helper()
	n.must("apply a config", n.send(&request{Data: data, Mode: noReboot}, noReboot))
}

func (n node) has(id resource.ID, want []byte) look {
	return func(ctx context.Context) error {
		got, _, err := n.config(ctx, id)
		if err == nil && !bytes.Equal(got, want) {
			return errors.New("the config " + id + " is another one")
		}
		return err
	}
}

func (n node) hasConfigs(active, stored []byte) look {
	return func(ctx context.Context) error {
		return errors.Join(n.has(config.ActiveID, active)(ctx), n.has(config.PersistentID, stored)(ctx))
	}
}

func (s suite) dryRun() {
	n := s.worker()
	before, sameBoot := n.original(), n.rebooted(false)
	s.must("a dry run shows the difference", n.call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.ApplyConfiguration(ctx, &request{Data: s.patched(before, livePatch), Mode: auto, DryRun: true})
		if err != nil {
			return err
		}
		return expect(strings.Contains(answer.GetMessages()[0].GetModeDetails(), "tcp_keepalive_time"), true, nil)
	}))
	announced := noReboot
	if s.isTalos113() {
		announced = reboot
	}
	s.must("a dry run announces the mode", n.send(&request{Data: s.patched(before, rebootPatch), Mode: auto, DryRun: true}, announced))
	s.keeps("the configs are as before", n.hasConfigs(before, before))
	s.must("it has not rebooted", sameBoot)
}

func (s suite) liveChange() {
	n := s.worker()
	before, sameBoot := n.original(), n.rebooted(false)
	after := s.patched(before, livePatch)
	s.must("no-reboot takes it", n.send(&request{Data: after, Mode: noReboot}, noReboot))
	s.eventually("it is active and stored", n.hasConfigs(after, after))
	s.must("auto needs no reboot", n.send(&request{Data: before, Mode: auto}, noReboot))
	s.eventually("it is active and stored", n.hasConfigs(before, before))
	s.must("it has not rebooted", sameBoot)
}

func (s suite) tryAndRollBack() {
	n := s.worker()
	before := n.original()
	tried := s.patched(before, livePatch)
	s.must("try for an hour", n.send(&request{Data: tried, Mode: try, TryModeTimeout: durationpb.New(time.Hour)}, try))
	s.eventually("it is active and not stored", n.hasConfigs(tried, before))
	n.apply(before)

	// The try may be over before the first look, but it and its rollback each make a version.
	var start resource.Version
	s.must("read the version", func(ctx context.Context) (err error) {
		_, start, err = n.config(ctx, config.ActiveID)
		return err
	})
	s.must("try for a moment", n.send(&request{Data: tried, Mode: try, TryModeTimeout: durationpb.New(s.Poll)}, try))
	s.eventually("it was changed twice", func(ctx context.Context) error {
		_, now, err := n.config(ctx, config.ActiveID)
		return expect(now.Value(), start.Value()+2, err)
	})
	s.must("it is rolled back", n.hasConfigs(before, before))
}

func (s suite) tryAndKeep() {
	n := s.worker()
	tried := s.patched(n.original(), livePatch)
	s.must("try", n.send(&request{Data: tried, Mode: try, TryModeTimeout: durationpb.New(5 * s.Poll)}, try))
	n.apply(tried)
	s.keeps("it outlasts the timeout", n.hasConfigs(tried, tried))
}

func (s suite) changeWithReboot() {
	if !s.isTalos113() {
		s.Skip("Talos " + s.Version + " never reboots for a config")
	}
	n := s.worker()
	before := n.original()
	after := s.patched(before, rebootPatch)
	for _, m := range []mode{noReboot, try} {
		s.must(m.String()+" refuses it", n.call(func(ctx context.Context, c *client.Client) error {
			_, err := c.ApplyConfiguration(ctx, &request{Data: after, Mode: m})
			return expect(client.StatusCode(err), codes.InvalidArgument, nil)
		}))
	}
	s.must("nothing has changed", n.hasConfigs(before, before))

	rebooted := n.rebooted(true)
	s.must("auto takes it with a reboot", n.send(&request{Data: after, Mode: auto}, reboot))
	s.eventually("it has rebooted", rebooted)
	s.eventually("it is ready", n.ready)
	s.must("it runs the config", n.has(config.ActiveID, after))

	rebooted = n.rebooted(true)
	s.must("auto takes the old one with a reboot", n.send(&request{Data: before, Mode: auto}, reboot))
	s.eventually("it has rebooted", rebooted)
	s.eventually("it is ready", n.ready)
}

func (s suite) changeWithoutReboot() {
	if s.isTalos113() {
		s.Skip("Talos " + s.Version + " reboots for such a change")
	}
	n := s.worker()
	before := n.original()
	after := s.patched(before, rebootPatch)
	sameBoot := n.rebooted(false)
	s.must("the mode REBOOT is refused", n.call(func(ctx context.Context, c *client.Client) error {
		_, err := c.ApplyConfiguration(ctx, &request{Data: after, Mode: reboot})
		return expect(client.StatusCode(err), codes.Unimplemented, nil)
	}))
	s.must("nothing has changed", n.hasConfigs(before, before))
	s.must("auto takes it", n.send(&request{Data: after, Mode: auto}, noReboot))
	s.eventually("it is active and stored", n.hasConfigs(after, after))
	s.keeps("it has not rebooted", sameBoot)
}

func (s suite) stagedChange() {
	n := s.worker()
	before := n.original()
	after := s.patched(before, livePatch)
	sameBoot := n.rebooted(false)
	s.must("stage it", n.send(&request{Data: after, Mode: staged}, staged))
	s.keeps("it is stored and not active", n.hasConfigs(before, after))
	s.must("it has not rebooted", sameBoot)
	n.reboot()
	s.eventually("it is ready", n.ready)
	s.must("it runs the staged config", n.has(config.ActiveID, after))
}
