package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	interval = 500 * time.Millisecond
	// timeout is long, so that a busy host does not look like an outage.
	timeout = 3 * time.Second
)

// requestAll takes the address of a Service from the environment, so that an outage of DNS only counts as that.
func requestAll(ctx context.Context, services []string) error {
	results, err := openLog("requests")
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	for _, service := range services {
		url := "http://" + os.Getenv(strings.ToUpper(service)+"_SERVICE_HOST")
		get := func(ctx context.Context) (string, error) { return service, getPage(ctx, url) }
		running.Go(func() { repeatRequest(ctx, results, get) })
	}
	var dns dnsClient
	lookUp := func(ctx context.Context) (string, error) { return "kube-dns", dns.lookUpService(ctx) }
	repeatRequest(ctx, results, lookUp)
	running.Wait()
	return results.Close()
}

func openLog(name string) (*os.File, error) {
	return os.OpenFile("/data/"+name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
}

// repeatRequest writes "SUBJECT ok" or "SUBJECT TIME ERROR" for each request. It begins with the first success, because after
// a boot, the client may start before its own node's kube-proxy.
func repeatRequest(ctx context.Context, results io.Writer, request func(context.Context) (subject string, err error)) {
	var reached atomic.Bool
	var running sync.WaitGroup
	for sleep(ctx, interval) {
		counts := reached.Load()
		running.Go(func() {
			limited, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			subject, err := request(limited)
			switch {
			case err == nil:
				reached.Store(true)
				_, _ = fmt.Fprintln(results, subject, "ok")
			case counts && ctx.Err() == nil:
				_, _ = fmt.Fprintln(results, subject, time.Now().Format(time.TimeOnly), err)
			}
		})
	}
	running.Wait()
}

func getPage(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Close = true // only a new connection is balanced anew
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// dnsClient makes each lookup a new flow. A random source port can match the conntrack entry of an earlier lookup, which leads
// to its old endpoint until kube-proxy has learned that the pod has exited.
type dnsClient struct{ sockets atomic.Int32 }

func (c *dnsClient) dialFromNextPort(ctx context.Context, _, server string) (net.Conn, error) {
	const firstPort, ports = 10000, 20000
	port := firstPort + int(c.sockets.Add(1))%ports
	dialer := net.Dialer{LocalAddr: &net.UDPAddr{Port: port}}
	return dialer.DialContext(ctx, "udp", server)
}

func (c *dnsClient) lookUpService(ctx context.Context) error {
	resolver := net.Resolver{PreferGo: true, Dial: c.dialFromNextPort}
	_, err := resolver.LookupIP(ctx, "ip4", "kubernetes.default.svc.cluster.local.")
	return err
}
