package firmware

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

const (
	defaultTimeout = 10 * time.Minute
	tftpPort       = 69
	// maxProgram limits a boot file. Real ones have 100 KB to 1 MB.
	maxProgram = 16 << 20
	// maxScript limits a script. iPXE keeps it in its heap of 512 KB.
	maxScript = 256 << 10
	// maxImage limits a kernel or initramfs.
	maxImage = 8 << 30
	// maxStepsKept limits Outcome.Steps.
	maxStepsKept = 2000
	// autoexec is the script that iPXE for EFI looks for in its own folder (since 2022).
	autoexec = "autoexec.ipxe"
)

// boot is one network boot of one machine. One goroutine runs it.
type boot struct {
	machine Machine
	profile profile
	nics    []*nic
	open    []*nic           // in the order in which they were opened
	mac     net.HardwareAddr // of the port that was configured last
	relay   *Relay
	lease   lease
	http    *http.Client
	log     *slog.Logger
	outcome Outcome
	// Both ends of a transfer retransmit, so the number of its packets depends on timing. It must not decide which
	// DHCP packets are lost afterwards.
	dhcpLoss, tftpLoss *rand.Rand
}

// NetworkBoot boots the machine from the network once: the ROM uses DHCP and loads the boot file by
// TFTP, then iPXE runs its script until Linux has its kernel and initramfs, or until iPXE gives up.
// Giving up is no error: Outcome.LocalBoot is set. An error means that the ROM did not reach iPXE,
// or that the machine hangs. In the first case the firmware continues with its local disk, and
// LocalBoot is set too. The outcome always shows how far the machine came. NetworkBoot ends with
// ctx, and at the latest after Timeout.
func (m Machine) NetworkBoot(ctx context.Context, r *Relay) (Outcome, error) {
	return m.boot(ctx, r, (*boot).run)
}

// boot limits the duration of a boot of any kind.
func (m Machine) boot(ctx context.Context, r *Relay, run func(*boot, context.Context) error) (Outcome, error) {
	if m.MAC == "" && len(m.Ports) > 0 {
		m.MAC = m.Ports[0].MAC
	}
	b, err := m.newBoot(r)
	if err != nil {
		return Outcome{}, fmt.Errorf("network boot of %s: %w", m.MAC, err)
	}
	timeout := m.Timeout
	if timeout <= 0 {
		timeout = defaultTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer b.http.CloseIdleConnections()
	if err := run(b, ctx); err != nil {
		return b.outcome, fmt.Errorf("network boot of %s: %w", m.MAC, err)
	}
	return b.outcome, nil
}

func (m Machine) newBoot(r *Relay) (*boot, error) {
	if m.Platform == "" {
		m.Platform = EFI
	}
	if m.Arch == "" {
		m.Arch = AMD64
	}
	if m.TFTPPort == 0 {
		m.TFTPPort = tftpPort
	}
	p, ok := profiles[[2]string{m.Platform, m.Arch}]
	if !ok {
		return nil, fmt.Errorf("no firmware is emulated for platform %q on %q; there are efi on amd64 and arm64, and pcbios on amd64", m.Platform, m.Arch)
	}
	nics, err := m.nics()
	if err != nil {
		return nil, err
	}
	if m.Log == nil {
		m.Log = slog.New(slog.DiscardHandler)
	}
	mac := nics[0].mac
	seed := fnv.New64a()
	_, _ = seed.Write(mac)
	b := &boot{
		machine: m, profile: p, nics: nics, mac: mac, relay: r,
		dhcpLoss: rand.New(rand.NewPCG(seed.Sum64(), m.Faults.Seed)),
		tftpLoss: rand.New(rand.NewPCG(m.Faults.Seed, seed.Sum64())),
		log:      m.Log.With("mac", mac.String()),
	}
	b.http = b.newHTTPClient()
	return b, nil
}

func (b *boot) run(ctx context.Context) error {
	err := b.dhcpAsROM(ctx, b.rom())
	if err == nil && b.machine.Faults.StopAfterLease {
		b.step("stopped after the lease, as asked")
		return nil
	}
	server := netip.AddrPortFrom(b.lease.next, uint16(b.machine.TFTPPort))
	if err == nil {
		err = b.loadProgram(ctx, server, b.lease.file)
	}
	if err != nil {
		b.outcome.LocalBoot = ctx.Err() == nil
		return err
	}
	return b.runIPXE(ctx, server)
}

// dhcp gets a lease for one of the machine's clients.
func (b *boot) dhcp(ctx context.Context, c client) error {
	l, err := b.exchange(ctx, c)
	if err != nil {
		return err
	}
	b.lease, b.outcome.Leased, b.outcome.MAC = l, l.address, b.mac.String()
	b.served(Served{Lease: l.address})
	return nil
}

// loadProgram loads the boot file as the ROM does: first its size, then the file.
func (b *boot) loadProgram(ctx context.Context, server netip.AddrPort, name string) error {
	size, err := b.probeSize(ctx, server, name)
	if err != nil {
		return err
	}
	b.step("TFTP size of %s is %d", name, size)
	var h head
	program, err := b.download(ctx, server, name, &h, maxProgram, "blksize", fmt.Sprint(b.profile.blksize))
	if err != nil {
		return err
	}
	if program.Size != size {
		return fmt.Errorf("boot file %s has %d bytes, but the server said %d", name, program.Size, size)
	}
	b.outcome.NetworkProgram = program
	b.step("TFTP %s, %d bytes", name, program.Size)
	_, err = b.start(program, &h)
	return err
}

// runIPXE does what iPXE does when it starts. For EFI it runs the autoexec script in its own
// folder, if there is one, before it opens any interface. Otherwise it uses DHCP and boots what the
// answer names.
func (b *boot) runIPXE(ctx context.Context, server netip.AddrPort) error {
	b.probeNICs()
	if b.machine.Platform == EFI {
		name := path.Join(path.Dir(b.outcome.NetworkProgram.Name), autoexec)
		if script := b.fetchAutoexec(ctx, server, name); script != "" {
			return b.runScript(ctx, script, &url.URL{Scheme: "tftp", Host: server.String(), Path: "/" + name})
		}
	}
	if err := b.dhcpAsIPXE(ctx); err != nil {
		return err
	}
	return b.autoboot(ctx)
}

// fetchAutoexec returns "" if there is no such file, which is no error.
func (b *boot) fetchAutoexec(ctx context.Context, server netip.AddrPort, name string) string {
	var script bytes.Buffer
	if _, err := b.download(ctx, server, name, &script, maxScript, "blksize", "1432", "tsize", "0"); err != nil {
		b.step("%v; going on with DHCP", err)
		return ""
	}
	b.step("TFTP %s, %d bytes", name, script.Len())
	return script.String()
}

// dhcpAsIPXE gets a lease as iPXE does. It also waits for a ProxyDHCP offer, unless the server says
// that this is not necessary.
func (b *boot) dhcpAsIPXE(ctx context.Context) error {
	if err := b.dhcp(ctx, b.ipxe()); err != nil {
		return err
	}
	if b.lease.noProxy {
		return nil
	}
	b.step("iPXE: waiting for a ProxyDHCP offer")
	return clock.Sleep(ctx, b.machine.scaled(2*time.Second))
}

// autoboot boots the file that DHCP named for iPXE.
func (b *boot) autoboot(ctx context.Context) error {
	name := newSettings(b).expand(b.lease.file)
	u, err := url.Parse(name)
	if err != nil || name == "" {
		return b.giveUp(fmt.Errorf("the DHCP server gave iPXE no URL to boot, but %q", name), false)
	}
	if u.Scheme == "" {
		return fmt.Errorf("boot loop: the DHCP server gave iPXE the boot file %q again; it must recognise iPXE (option 77 or 175) and give it the URL of a script", name)
	}
	var script bytes.Buffer
	if _, err := b.fetch(ctx, u, &script, maxScript); err != nil {
		return b.giveUp(err, false)
	}
	b.step("%s, %d bytes", u, script.Len())
	return b.runScript(ctx, script.String(), u)
}

// runScript runs a script and ends the machine's boot as the script does.
func (b *boot) runScript(ctx context.Context, script string, from *url.URL) error {
	v := newInterpreter(b, newSettings(b), b.machine.Platform, b.step)
	v.served = b.served
	err := v.run(ctx, script, from)
	switch v.end {
	case endKernel:
		b.outcome.Kernel, err = v.kernel()
		return err
	case endLocalBoot:
		b.outcome.LocalBoot = true
		b.step("booting the local disk")
		return nil
	case endFatal:
		return err
	default:
		return b.giveUp(err, true)
	}
}

// giveUp returns from iPXE to the firmware. A BIOS always continues with the disk. EDK2's boot
// manager continues with the next entry only if iPXE failed. After a success it stays in the setup
// menu (netboot.xyz#1276).
func (b *boot) giveUp(why error, byScript bool) error {
	if err := contextError(why); err != nil {
		return err
	}
	if b.machine.Platform == EFI && why == nil && byScript {
		return errors.New("iPXE returned success to UEFI, which then opens its setup menu instead of booting the disk: end the script with exit 1")
	}
	b.outcome.LocalBoot = true
	b.step("iPXE gives up (%v), booting the local disk", why)
	return nil
}

// step records a step of the boot.
func (b *boot) step(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	b.log.Debug("firmware", "step", text)
	if len(b.outcome.Steps) < maxStepsKept {
		b.outcome.Steps = append(b.outcome.Steps, text)
	}
}

// lost decides whether a UDP packet is lost.
func (b *boot) lost(random *rand.Rand) bool {
	return b.machine.Faults.Loss > 0 && random.Float64() < b.machine.Faults.Loss
}

// sourceIP returns the address to send from. This is the leased one if this host has it, which on
// Linux is true for all of 127.0.0.0/8, and which OnServed must arrange on a segment.
// Otherwise the kernel chooses.
func (b *boot) sourceIP() net.IP {
	if b.lease.address.IsLoopback() || b.relay != nil && !b.relay.giaddr.IsValid() {
		return b.lease.address.AsSlice()
	}
	return nil
}

// rawUUID returns the bytes of an SMBIOS UUID as they are in memory and in DHCP option 97. The
// first three fields are little-endian (SMBIOS 2.6 and later).
func rawUUID(text string) ([]byte, bool) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(raw) != 16 {
		return nil, false
	}
	for i, j := range []int{3, 2, 1, 0, 5, 4, 7, 6} {
		if i < j {
			raw[i], raw[j] = raw[j], raw[i]
		}
	}
	return raw, true
}
