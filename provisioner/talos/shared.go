package talos

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/talos-provision/provision/internal/memo"
)

// This file lets a plan or an observation use one connection to each node, and ask it each question once (memo.Share).

// question names a call. Other credentials may get another answer.
type question struct {
	call   string
	port   int
	access memo.Key
}

func (a *Access) question(call string, port int) question {
	q := question{call: call, port: port}
	if a != nil {
		q.access = a.key
	}

	return q
}

// askOnce is call for a read whose answer the rest of the work may use.
func askOnce[T any](ctx context.Context, a Admin, host, name string, read func(context.Context, *session) (T, error)) (T, error) {
	return memo.Ask(ctx, host, a.Access.question(name, a.Port), func() (answer T, err error) {
		err = a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
			answer, err = read(ctx, c)

			return err
		})

		return answer, err
	})
}

// shareSession returns the session that the work has with a node, or else the result of open.
func (a *Access) shareSession(ctx context.Context, host string, port int, open func() (*session, error)) (_ *session, done func(), _ error) {
	return memo.Connect(ctx, host, a.question("session", port), open)
}

type offerKey struct{}

// Offer returns a context in which a Prober logs in to a node that turns out to be one of the cluster, so that the calls of
// an Admin go on over the probe's connection. It changes no result. access may be nil.
func Offer(ctx context.Context, access *Access) context.Context {
	if access == nil || access.secret == nil || access.valid(time.Now()) != nil || !memo.IsShared(ctx) {
		return ctx
	}

	return context.WithValue(ctx, offerKey{}, access)
}

func offerOf(ctx context.Context) *Access {
	access, _ := ctx.Value(offerKey{}).(*Access)

	return access
}

// certificateFor returns nil unless a server's chain passes the same checks as in dial.
func (a *Access) certificateFor(host string, chain []*x509.Certificate) *tls.Certificate {
	if a == nil || len(chain) == 0 {
		return nil
	}

	certificate, authority := a.secret()
	options := x509.VerifyOptions{DNSName: host, Roots: authority, Intermediates: x509.NewCertPool()}

	for _, intermediate := range chain[1:] {
		options.Intermediates.AddCert(intermediate)
	}

	if _, err := chain[0].Verify(options); err != nil {
		return nil
	}

	return certificate
}

// handOver gives the work a connection on which the offered certificate was sent, or closes it.
func (a *Access) handOver(ctx context.Context, host string, port int, conn *tls.Conn) {
	isTaken := false

	_, done, _ := a.shareSession(ctx, host, port, func() (*session, error) { // after an error, the next call connects and explains it
		welcomed, err := awaitWelcome(ctx, conn)
		if err != nil {
			return nil, err
		}

		isTaken = true

		return newSession(welcomed, conn.ConnectionState())
	})
	done()

	if !isTaken {
		_ = conn.Close()
	}
}
