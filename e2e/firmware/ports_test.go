package firmware_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// toDisk sends every machine to its disk by one method.
type toDisk string

func (d toDisk) Direct(context.Context, httpboot.Request) httpboot.Answer {
	return httpboot.Answer{LocalBoot: string(d)}
}

// firstScriptLab serves the product's scripts to an iPXE that drives all ports. It refuses the first
// requests, except the one that fetches the first script. The channel has the MAC of each request that
// was answered.
func firstScriptLab(t *testing.T, method string, refusals int32) (*lab, chan string) {
	t.Helper()
	asked := make(chan string, 100)
	var requests atomic.Int32
	handler := httpboot.New(httpboot.Options{Director: toDisk(method), OnScript: func(r httpboot.Request, _ httpboot.Answer) {
		asked <- strings.Join(r.Facts.MACs, " ")
	}})
	return newLab(t, func(l *lab) {
		l.files["ipxe.efi"], l.files["autoexec.ipxe"] = program, httpboot.Autoexec(l.httpURL)
		l.answer = func(request, reply *dhcpv4.DHCPv4) *dhcpv4.DHCPv4 {
			file := "ipxe.efi"
			if request.Options.Has(dhcpv4.OptionUserClassInformation) {
				file = l.httpURL + "/boot.ipxe"
			}
			reply.UpdateOption(dhcpv4.OptBootFileName(file))
			return reply
		}
		l.serve = func(w http.ResponseWriter, r *http.Request) {
			if r.RequestURI != "/boot.ipxe" && requests.Add(1) <= refusals {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			handler.ServeHTTP(w, r)
		}
	}), asked
}

func withPorts(m firmware.Machine, links ...firmware.Link) firmware.Machine {
	for i, link := range links {
		m.Ports = append(m.Ports, firmware.Port{MAC: fmt.Sprintf("52:54:00:00:00:%02d", i+1), Link: link})
	}
	return m
}

// slept adds up the sleep commands of a boot.
func slept(o firmware.Outcome) (sum time.Duration) {
	for _, step := range o.Steps {
		if seconds, ok := strings.CutPrefix(step, "$ sleep "); ok {
			d, _ := time.ParseDuration(seconds + "s")
			sum += d
		}
	}
	return sum
}

func TestTheFirstScriptAsksFromThePortThatReachesThisHost(t *testing.T) {
	t.Parallel()
	const other, none, silent = firmware.OtherNetwork, firmware.NoCable, firmware.NoDHCP
	for _, before := range [][]firmware.Link{{}, {other}, {none}, {silent}, {other, none, none, silent, none, none, none, none, other}} {
		l, asked := firstScriptLab(t, httpboot.LocalBootAuto, 0)
		m := withPorts(l.machine(firmware.EFI), append(before, firmware.Connected)...)
		want := m.Ports[len(before)].MAC
		got, err := l.boot(m)
		if err != nil || got.MAC != want || len(asked) != 1 {
			t.Fatalf("after %v: booted from %s with %d requests, %v; want one from %s", before, got.MAC, len(asked), err, want)
		}
		if mac := strings.ReplaceAll(<-asked, "-", ":"); mac != want {
			t.Errorf("after %v: the request names %s, want %s", before, mac, want)
		}
	}
}

func TestAMachineWithoutTheRightNetworkSendsNothing(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	got, err := l.boot(withPorts(l.machine(firmware.EFI), firmware.NoCable, firmware.NoDHCP, firmware.OtherNetwork))
	if packets, _, _ := l.seen(); err == nil || !got.LocalBoot || len(packets) > 0 {
		t.Errorf("error %v, local boot %v, %d packets", err, got.LocalBoot, len(packets))
	}
}

func TestTheFirstScriptRepeatsRefusedRequests(t *testing.T) {
	t.Parallel()
	for _, platform := range []string{firmware.EFI, firmware.PCBIOS} {
		for _, refusals := range []int32{1, 2, 12} {
			l, asked := firstScriptLab(t, httpboot.LocalBootAuto, refusals)
			if _, err := l.boot(l.machine(platform)); err != nil || len(asked) != 1 {
				t.Errorf("%s, %d refusals: %d answers, %v", platform, refusals, len(asked), err)
			}
		}
	}
}

func TestTheFirstScriptGivesUpAfterAboutTwoMinutes(t *testing.T) {
	t.Parallel()
	l, _ := firstScriptLab(t, httpboot.LocalBootAuto, 1000)
	got, err := l.boot(l.machine(firmware.EFI))
	if took := slept(got); err != nil || !got.LocalBoot || took < 100*time.Second || took > 150*time.Second {
		t.Errorf("error %v, local boot %v after %s", err, got.LocalBoot, took)
	}
}

func TestAnOrderToBootTheDiskEndsTheFirstScriptAtOnce(t *testing.T) {
	t.Parallel()
	for _, method := range []string{httpboot.LocalBootAuto, httpboot.LocalBootSANBoot, httpboot.LocalBootHTTP404} {
		l, _ := firstScriptLab(t, method, 0)
		m := withPorts(l.machine(firmware.EFI), firmware.Connected, firmware.Connected)
		got, err := l.boot(m)
		if err != nil || !got.LocalBoot || slept(got) > 0 || got.MAC != m.Ports[0].MAC {
			t.Errorf("%s: error %v, local boot %v from %s after %s", method, err, got.LocalBoot, got.MAC, slept(got))
		}
	}
}
