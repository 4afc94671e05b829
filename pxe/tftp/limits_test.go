package tftp

import (
	"bytes"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// A duplicate ACK must not cause another DATA packet (Sorcerer's Apprentice) or a crash.
func TestDuplicateAcks(t *testing.T) {
	t.Parallel()
	b := serve(t)
	c := b.client(t)
	c.read("ipxe-arm64.efi", "blksize", "512")
	c.options()
	c.ack(0)
	for block := uint16(1); block <= 2; block++ {
		c.want(opData)
		for range 6 {
			c.ack(block)
		}
	}
	c.want(opData) // 1,024 bytes end with an empty third block
	c.ack(3)
	for range 6 {
		c.ack(3)
	}
	if got := b.transfer(t); got.Outcome != Done {
		t.Errorf("outcome %s (%s), want done", got.Outcome, got.Error)
	}
	c.wantSilence(200 * time.Millisecond)
}

func TestLostPacketsAreSentAgain(t *testing.T) {
	t.Parallel()
	b := serve(t, func(o *Options) { o.Timeout = 2 * time.Second }) // a shorter one would repeat more on a busy host
	c := b.client(t)
	c.read("ipxe-arm64.efi", "blksize", "1468")
	c.options()
	c.options() // it is not acknowledged, so it is sent again
	c.ack(0)
	first := c.want(opData)
	if again := c.want(opData); !bytes.Equal(first, again) {
		t.Error("the repetition differs")
	}
	c.ack(1)
	if got := b.transfer(t); got.Outcome != Done {
		t.Errorf("outcome %s, want done", got.Outcome)
	}
}

func TestSilentClientIsGivenUp(t *testing.T) {
	t.Parallel()
	b := serve(t, func(o *Options) { o.Timeout = time.Millisecond })
	c := b.client(t)
	c.read("snponly.efi", "blksize", "1468")
	if got := b.transfer(t); got.Outcome != Failed {
		t.Errorf("outcome %s, want failed", got.Outcome)
	}
}

func TestGarbageIsIgnored(t *testing.T) {
	t.Parallel()
	b := serve(t)
	c := b.client(t)
	for _, garbage := range [][]byte{{}, {0}, {0, 1}, {0, 9, 1, 2}, {0, 1, 'a', 'b'}, {0, 4, 0, 1}, {0, 5, 0, 1, 0}, make([]byte, 2000), bytes.Repeat([]byte{0, 1}, 300)} {
		c.sendTo(garbage, c.to)
	}
	if got := b.client(t).fetch("ipxe-arm64.efi", 1468); len(got) != 1024 {
		t.Errorf("%d bytes after garbage, want 1024", len(got))
	}
}

func TestCaps(t *testing.T) {
	t.Parallel()
	hold := func(t *testing.T, b *boot, from string) *client {
		c := newClient(t, b.Addr(), from)
		c.read("snponly.efi", "tsize", "0")
		c.options()
		c.ack(0)
		c.want(opData)
		return c
	}
	t.Run("overall", func(t *testing.T) {
		t.Parallel()
		b := serve(t, func(o *Options) { o.MaxTransfers = 2 })
		first := hold(t, b, "127.0.0.1")
		hold(t, b, "127.0.0.1")
		c := b.client(t)
		c.read("snponly.efi")
		c.wantError(errBusy.Error())
		if got := b.transfer(t); got.Outcome != Refused {
			t.Errorf("outcome %s, want refused", got.Outcome)
		}
		first.reply(opError, 8, "bye\x00")
		b.transfer(t)
		hold(t, b, "127.0.0.1")
	})
	t.Run("per client", func(t *testing.T) {
		t.Parallel()
		p := places{most: 10, mostPerClient: 2}
		enter := p.enter
		one, other, local := netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.6"), netip.MustParseAddr("127.0.0.1")
		got := []bool{enter(one), enter(one), enter(one), enter(other)}
		if diff := cmp.Diff([]bool{true, true, false, true}, got); diff != "" {
			t.Errorf("want two places for one client and others served (-want +got):\n%s", diff)
		}
		for range 7 {
			if !enter(local) {
				t.Error("loopback was bounded for one client")
			}
		}
		if enter(other) {
			t.Error("the overall bound did not hold")
		}
		p.leave(one)
		if !enter(one) {
			t.Error("a place that was given back is not free")
		}
	})
}

func TestManyDownloadsAtOnce(t *testing.T) {
	t.Parallel()
	b := serve(t)
	var group sync.WaitGroup
	for range 50 {
		c := b.client(t)
		group.Go(func() {
			if got := c.fetch("snponly.efi", 1468); !bytes.Equal(got, pattern(sizeSNP)) {
				t.Error("content differs")
			}
		})
	}
	group.Wait()
}

func TestServeEndsWithTransfersRunning(t *testing.T) {
	t.Parallel()
	b := serve(t, func(o *Options) { o.Timeout = 50 * time.Millisecond })
	c := b.client(t)
	c.read("snponly.efi", "tsize", "0")
	c.options()
	b.stop() // it reports an error if this takes long
	if got := b.transfer(t); got.Outcome != Failed {
		t.Errorf("outcome %s, want failed", got.Outcome)
	}
	second, err := New(b.options)
	if err != nil {
		t.Fatal(err)
	}
	second.options.Listen = b.Addr().String()
	// If a parallel test starts a program, that program shares the socket for a moment.
	err = second.Listen()
	for deadline := time.Now().Add(30 * time.Second); err != nil && time.Now().Before(deadline); {
		err = second.Listen()
	}
	if err != nil {
		t.Errorf("the port is not free after the end: %v", err)
	}
	if err := second.Close(); err != nil {
		t.Error(err)
	}
}

// Somebody who knows a client's address can neither get its data nor end its transfer.
func TestPacketsOfStrangersAreIgnored(t *testing.T) {
	t.Parallel()
	b := serve(t)
	c, stranger := b.client(t), b.client(t)
	c.read("ipxe-arm64.efi", "blksize", "512")
	c.options()
	stranger.tid = c.tid
	stranger.ack(0)
	stranger.reply(opError, 8, "end\x00")
	c.ack(0)
	c.want(opData) // the server reads its port in order, so it has handled the stranger's packets
	stranger.wantSilence(20 * time.Millisecond)
}

// FuzzPackets sends any data to the well-known port. The next machine must still be served.
func FuzzPackets(f *testing.F) {
	for _, s := range []string{
		"\x00\x01snponly.efi\x00octet\x00tsize\x000\x00blksize\x001468\x00", "\x00\x01a\x00octet\x00BLKSIZE\x007\x00windowsize\x0065535\x00timeout\x000\x00",
		"\x00\x01\x00\x00", "\x00\x02x\x00octet\x00", "\x00\x01a\x00netascii\x00blksize\x00", "\x00\x01", "\x00\x05\x00\x00", "\x00\x01a\x00octet\x00tsize\x00-1\x00tsize\x001\x00",
		"\x00\x01snp.efi\x00\x00tsize\x000\x00blksize\x00" + strings.Repeat("0", 480) + "600\x00",
	} {
		f.Add([]byte(s))
	}
	b := serve(f, func(o *Options) { o.OnTransfer = nil })
	f.Fuzz(func(t *testing.T, packet []byte) {
		stranger := b.client(t)
		stranger.sendTo(packet[:min(len(packet), 60_000)], stranger.to)
		if op, _, err := stranger.receive(5 * time.Millisecond); err == nil && op != opError {
			stranger.reply(opError, 0, "enough\x00")
		}
		if got := b.client(t).fetch("ipxe-arm64.efi", 1468); len(got) != 1024 {
			t.Errorf("%d bytes, want 1024", len(got))
		}
	})
}
