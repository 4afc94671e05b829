package tftp

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestAnswersComeFromTheAskedAddressAndTheChosenKindOfPort(t *testing.T) {
	t.Parallel()
	for _, single := range []bool{true, false} {
		b := serve(t, func(o *Options) { o.Listen, o.SinglePort = "0.0.0.0:0", single })
		c := newClient(t, netip.AddrPortFrom(netip.MustParseAddr("127.0.0.9"), b.Addr().Port()), b.clients)
		if !bytes.Equal(c.fetch("undionly.kpxe", 1468), pattern(108_847)) {
			t.Error("the file differs")
		}
		if c.tid.Addr() != c.to.Addr() || (c.tid == c.to) != single {
			t.Errorf("single port %v: %s was asked, and %s answered", single, c.to, c.tid)
		}
	}
}

func TestTheBlockSizeCanBeLimited(t *testing.T) {
	t.Parallel()
	for _, size := range []int{512, 1388} {
		c := serve(t, func(o *Options) { o.BlockSize = size }).client(t)
		c.read("snponly.efi", "blksize", "1468")
		offered := c.options()["blksize"]
		c.ack(0)
		if got := len(c.want(opData)) - 2; got != size || offered != strconv.Itoa(size) {
			t.Errorf("%s bytes were offered and %d sent, want %d", offered, got, size)
		}
	}
}

// Long packets, and packets at the end of a transfer, make the library's own single-port mode panic.
func TestOneClientPortCarriesTransferAfterTransfer(t *testing.T) {
	t.Parallel()
	c := serve(t, func(o *Options) { o.Timeout = time.Minute }).client(t)
	for range 100 {
		c.read("ipxe-arm64.efi", "tsize", "0")
		c.read("ipxe-arm64.efi", "tsize", "0") // a repeated request starts no second transfer
		c.options()
		for range 3 {
			c.reply(opError, 8, strings.Repeat("x", 1400)+"\x00")
		}
		if !bytes.Equal(c.fetch("ipxe-arm64.efi", 1468), pattern(1024)) {
			t.Fatal("the file differs")
		}
		c.ack(1)
	}
}

func TestRepeatedAcknowledgementsDoNotDelayALostBlock(t *testing.T) {
	t.Parallel()
	c := serve(t, func(o *Options) { o.Timeout = 300 * time.Millisecond }).client(t)
	c.read("snponly.efi")
	c.want(opData)
	for range 1000 {
		c.ack(0)
		if op, _, _ := c.receive(10 * time.Millisecond); op == opData {
			return
		}
	}
	t.Error("the block was not sent again")
}

func TestAClientThatNeverAcknowledgesIsAWarningAboutAFirewall(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	b := serve(t, func(o *Options) {
		o.Timeout, o.Log = time.Millisecond, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	})
	b.client(t).read("snponly.efi", "tsize", "0")
	if got := b.transfer(t); !strings.Contains(got.Diagnosis, "firewall") || !strings.Contains(log.String(), got.Diagnosis) {
		t.Errorf("transfer %+v, log %q", got, &log)
	}
}

func BenchmarkDownload(b *testing.B) {
	c := serve(b, func(o *Options) { o.OnTransfer = nil }).client(b)
	b.SetBytes(sizeSNP)
	for b.Loop() {
		c.fetch("snponly.efi", 1468)
	}
}
