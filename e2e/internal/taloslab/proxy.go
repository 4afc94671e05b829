package taloslab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// divert hands connections from the bridge to the proxy, but only while apid listens. They keep
// their port, so Talos' firewall applies to them, and the kernel refuses them while apid is down.
const divert = `table ip lab { chain proxy {
	type filter hook prerouting priority mangle
	iifname "` + NIC + `" tcp dport 50000 socket wildcard 1 tproxy to 127.0.0.1:50100
}; }`

// handshakeTimeout limits the setup of a connection.
const handshakeTimeout = 30 * time.Second

// proxy stands in front of the Talos API of one boot. Each connection of a client gets its own to
// apid, with the client's identity, and ends with it. hardware.go has the answers that it changes.
type proxy struct {
	lab      *Lab
	space    netns.NsHandle
	talos    *os.Process
	hardware *hardware

	life context.Context //nolint:containedctx // it is the life of the boot
	stop func()
	work sync.WaitGroup
	// installing refuses new connections, as a node does between its installer and its next boot.
	installing atomic.Bool
	// accepted has the results of acceptedCAs, by the certificate of apid.
	accepted sync.Map
}

func startProxy(l *Lab, space netns.NsHandle, talos *os.Process, h *hardware) (*proxy, error) {
	life, cancel := context.WithCancel(context.Background())
	p := &proxy{lab: l, space: space, talos: talos, hardware: h, life: life}
	var listener net.Listener
	err := inside(space, func() (err error) {
		if out, err := exec.CommandContext(life, "nft", divert).CombinedOutput(); err != nil {
			return fmt.Errorf("nft: %w: %s", err, out)
		}
		listener, err = (&net.ListenConfig{Control: transparent}).Listen(life, "tcp4", "127.0.0.1:50100")
		return err
	})
	if err != nil {
		cancel()
		return nil, err
	}
	p.stop = func() {
		cancel()
		_ = listener.Close()
		p.work.Wait()
	}
	p.work.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.work.Go(func() { p.serve(client) })
		}
	})
	return p, nil
}

func transparent(_, _ string, socket syscall.RawConn) error {
	var failed error
	err := socket.Control(func(fd uintptr) { failed = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1) })
	return errors.Join(err, failed)
}

// serve relays the calls of one connection. A client learns of a failure as it would from apid: by a
// TLS alert or a closed connection.
func (p *proxy) serve(raw net.Conn) {
	ctx, hangUp := context.WithCancel(p.life)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	if p.installing.Load() {
		return
	}
	client, apid, err := p.handshake(ctx, raw)
	if err != nil {
		return
	}
	defer func() { _ = apid.Close() }()

	// Both connections are secured already, so gRPC gets them as they are.
	ended := make(chan struct{})
	end := sync.OnceFunc(func() { close(ended) })
	upstream, err := grpc.NewClient("passthrough:///"+raw.LocalAddr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(dialOnce(watched{apid, end})), grpc.WithIdleTimeout(0),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{}), grpc.MaxCallRecvMsgSize(constants.GRPCMaxMessageSize)))
	if err != nil {
		return
	}
	defer func() { _ = upstream.Close() }()
	upstream.Connect()
	r := &relay{proxy: p, apid: upstream, end: end}
	server := grpc.NewServer(grpc.UnknownServiceHandler(r.call), grpc.ForceServerCodec(rawCodec{}), grpc.MaxRecvMsgSize(constants.GRPCMaxMessageSize))
	p.work.Go(func() { _ = server.Serve(newSingle(watched{client, end})) }) // ends with GracefulStop
	select {
	case <-ended:
	case <-ctx.Done():
	}
	late := time.AfterFunc(2*time.Second, server.Stop)
	defer late.Stop()
	server.GracefulStop() // answers that apid has sent still reach the client
	if r.installs.Load() {
		p.install()
	}
}

// handshake shows the client a certificate like apid's, and apid one like the client's.
func (p *proxy) handshake(ctx context.Context, raw net.Conn) (client, apid *tls.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	var asksForCertificate, rotates bool
	probe, err := p.dial(ctx, raw.LocalAddr(), func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		asksForCertificate, rotates = true, len(request.AcceptableCAs) > 1
		return new(tls.Certificate), nil
	})
	if err != nil {
		return nil, nil, err
	}
	_ = probe.Close()
	leaf := probe.ConnectionState().PeerCertificates[0]
	var accepted []*x509.Certificate
	if rotates {
		if accepted, err = p.acceptedCAs(ctx, raw.LocalAddr(), leaf); err != nil {
			return nil, nil, err
		}
	}
	config, ca, err := p.lab.serverLike(leaf, asksForCertificate, accepted)
	if err != nil {
		return nil, nil, err
	}
	client = tls.Server(raw, config)
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, nil, err
	}
	apid, err = p.dial(ctx, raw.LocalAddr(), func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if !asksForCertificate {
			return nil, errors.New("apid has left maintenance mode")
		}
		return ca.reissue(client.ConnectionState().PeerCertificates[0])
	})
	return client, apid, err
}

// dial connects to apid from inside the node, where the connection is not diverted.
func (p *proxy) dial(ctx context.Context, address net.Addr, certificate func(*tls.CertificateRequestInfo) (*tls.Certificate, error)) (*tls.Conn, error) {
	var conn net.Conn
	err := inside(p.space, func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp4", address.String())
		return err
	})
	if err != nil {
		return nil, err
	}
	secured := tls.Client(conn, &tls.Config{
		InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}, //nolint:gosec // only apid listens there
		GetClientCertificate: certificate,
	})
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return secured, nil
}
