package taloslab

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// rawCodec passes messages on as bytes.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(message any) ([]byte, error) {
	if data, is := message.([]byte); is {
		return data, nil
	}
	return nil, fmt.Errorf("the proxy cannot send a %T", message)
}

func (rawCodec) Unmarshal(data []byte, message any) error {
	into, is := message.(*[]byte)
	if !is {
		return fmt.Errorf("the proxy cannot receive a %T", message)
	}
	*into = slices.Clone(data)
	return nil
}

// relay passes the calls of one connection to apid.
type relay struct {
	*proxy
	apid *grpc.ClientConn
	// end closes the connection after its running calls.
	end func()
	// installs is set when the connection has delivered the first config of a network boot.
	installs atomic.Bool
}

// exchange is a call with one request, and apid's complete answer to it.
type exchange struct {
	method string
	// forwarded means that the call comes through the apid of another node.
	forwarded bool
	request   []byte
	answers   [][]byte
	err       error
}

// call relays a call of any kind. apid sees every call first, so it alone decides who may make it.
func (r *relay) call(_ any, client grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(client)
	headers, _ := metadata.FromIncomingContext(client.Context())
	headers.Delete(":authority")
	apid, err := r.apid.NewStream(metadata.NewOutgoingContext(client.Context(), headers), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	if amend := amendments[method]; amend != nil && r.isLocal(headers) {
		return r.amended(client, apid, amend, exchange{method: method, forwarded: len(headers.Get("proxyfrom")) > 0})
	}
	r.work.Go(func() { // ends with the client's call
		_ = pump(client.RecvMsg, apid.SendMsg) // apid's answer has the error
		_ = apid.CloseSend()
	})
	if header, err := apid.Header(); err == nil && header != nil {
		_ = client.SendHeader(header) // the next send fails too
	}
	err = pump(apid.RecvMsg, client.SendMsg)
	client.SetTrailer(apid.Trailer())
	return err
}

func pump(receive, send func(any) error) error {
	for {
		var message []byte
		err := receive(&message)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = send(message)
		}
		if err != nil {
			return err
		}
	}
}

func (r *relay) amended(client grpc.ServerStream, apid grpc.ClientStream, amend func(*relay, *exchange) error, e exchange) error {
	if err := client.RecvMsg(&e.request); err != nil {
		return err
	}
	_, _ = apid.SendMsg(e.forContainer()), apid.CloseSend() // apid's answer has the error
	e.err = pump(apid.RecvMsg, func(message any) error {
		answer, err := rawCodec{}.Marshal(message)
		e.answers = append(e.answers, answer)
		return err
	})
	if err := amend(r, &e); err != nil {
		return fmt.Errorf("the lab's proxy: %w", err)
	}
	for _, answer := range e.answers {
		if err := client.SendMsg(answer); err != nil {
			return err
		}
	}
	return e.err
}

// isLocal reports whether a call is for this node. apid forwards the others to the proxy of their node.
func (r *relay) isLocal(headers metadata.MD) bool {
	targets := slices.Concat(headers.Get("node"), headers.Get("nodes"))
	if len(targets) != 1 {
		return len(targets) == 0
	}
	var addresses []netlink.Addr
	_ = inside(r.space, func() (err error) { // a node that is off has no address
		addresses, err = netlink.AddrList(nil, netlink.FAMILY_ALL)
		return err
	})
	return slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.IP.Equal(net.ParseIP(targets[0])) })
}
