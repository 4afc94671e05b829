package lab

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"os"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// ServeInternet answers the lab's HTTP requests for any name, and its HTTPS requests for the public
// Image Factory. The CA of that certificate is the only one that the lab's host trusts. Requests for
// git.example go to a git server.
func (l *Lab) ServeInternet(handler http.Handler) {
	l.t.Helper()
	authority, err := redfishtest.NewAuthority()
	l.check(err)
	certificate, err := authority.Certificate("factory.talos.dev", gitHost)
	l.check(err)
	l.check(os.WriteFile("/etc/ssl/certs/ca-certificates.crt", authority.PEM(), 0o644))
	hosts := http.NewServeMux()
	hosts.Handle("/", handler)
	hosts.Handle(gitHost+"/", l.gitServer())
	server := &http.Server{Handler: hosts, ReadHeaderTimeout: time.Minute}
	l.t.Cleanup(func() { _ = server.Close() })
	for _, port := range []string{"80", "443"} {
		listener, err := new(net.ListenConfig).Listen(l.t.Context(), "tcp", net.JoinHostPort(internet, port))
		l.check(err)
		if port == "443" {
			listener = tls.NewListener(listener, &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*certificate}})
		}
		go func() { _ = server.Serve(listener) }() // ends with Close
	}
}

// serveDNS resolves every name to the address of ServeInternet.
func (l *Lab) serveDNS() {
	l.t.Helper()
	conn, err := new(net.ListenConfig).ListenPacket(l.t.Context(), "udp", net.JoinHostPort(Nameserver, "53"))
	l.check(err)
	l.t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buffer := make([]byte, 1500)
		for {
			n, client, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			if answer, err := resolve(buffer[:n]); err == nil {
				_, _ = conn.WriteTo(answer, client) // the client asks again
			}
		}
	}()
}

func resolve(query []byte) ([]byte, error) {
	var message dnsmessage.Message
	if err := message.Unpack(query); err != nil {
		return nil, err
	}
	message.Response, message.RecursionAvailable, message.Additionals = true, true, nil
	for _, question := range message.Questions {
		if question.Type == dnsmessage.TypeA {
			message.Answers = append(message.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
				Body:   &dnsmessage.AResource{A: netip.MustParseAddr(internet).As4()},
			})
		}
	}
	return message.Pack()
}
