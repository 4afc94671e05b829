package talos

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

func TestABusyNodeHasTheTimeOfTheCallToGreet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		listener, server := bufconn.Listen(1<<16), grpc.NewServer(grpc.Creds(late{}))
		go func() { _ = server.Serve(listener) }()
		defer server.Stop()
		conn, err := listener.DialContext(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s, err := newSession(conn, tls.ConnectionState{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		ctx, cancel := context.WithTimeout(t.Context(), defaultTimeout)
		defer cancel()
		// The server has no services, so its own refusal shows that the call has arrived.
		if _, err := s.Version(ctx); status.Code(err) != codes.Unimplemented {
			t.Errorf("the call ended with %v, want the answer of the server", err)
		}
	})
}

// late are the credentials of a server that does nothing for most of the time of a call.
type late struct{ shaken }

func (late) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	time.Sleep(defaultTimeout - time.Second)
	return conn, credentials.TLSInfo{}, nil
}
