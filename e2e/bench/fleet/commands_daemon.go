package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// daemon is a running `provision serve`. It is asked by plain HTTP, because the API's client refuses an older one.
type daemon struct {
	cmd    *exec.Cmd
	client *http.Client
	// ended is closed when it has exited. log may be read from then on.
	ended chan struct{}
	log   bytes.Buffer
}

// startDaemon returns when the daemon has compared the cluster, and rests.
func (s *site) startDaemon(ctx context.Context) (stop func() error, err error) {
	serving, cancel := context.WithCancel(ctx)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(s.folder, "state", "run.sock"))
	}

	d := &daemon{cmd: s.command(serving, s.program, "serve"), ended: make(chan struct{})}
	d.client = &http.Client{Transport: &http.Transport{DialContext: dial}}
	d.cmd.Stdout, d.cmd.Stderr = &d.log, &d.log

	if err := d.cmd.Start(); err != nil {
		cancel()

		return nil, err
	}

	go func() {
		defer close(d.ended)

		_ = d.cmd.Wait() // the log says why it has ended early
	}()

	stop = func() error {
		d.client.CloseIdleConnections()
		cancel()
		<-d.ended

		s.daemon = nil

		return nil
	}

	if err := d.awaitRest(ctx); err != nil {
		return nil, errors.Join(err, stop())
	}

	s.daemon = d

	return stop, nil
}

// cpu is 0 without a daemon.
func (d *daemon) cpu() time.Duration {
	if d == nil {
		return 0
	}

	return cpuTime(d.cmd.Process.Pid)
}

// awaitRest waits until the daemon has a comparison, and has used hardly any processor for longer than it pauses between two
// looks for work.
func (d *daemon) awaitRest(ctx context.Context) error {
	const window, rest = 3 * time.Second, 150 * time.Millisecond

	for d != nil {
		before := d.cpu()
		if err := clock.Sleep(ctx, window); err != nil {
			return err
		}

		select {
		case <-d.ended:
			return fmt.Errorf("the daemon has ended:\n%s", d.log.Bytes())
		default:
		}

		if d.cpu()-before < rest && d.hasCompared(ctx) {
			break
		}
	}

	return nil
}

func (d *daemon) hasCompared(ctx context.Context) bool {
	var answer bytes.Buffer

	status, err := d.read(ctx, "/api/v1/comparisons", &answer)

	return err == nil && status == http.StatusOK && bytes.Contains(answer.Bytes(), []byte(cluster))
}

// get measures one request. The memory is the daemon's peak since its start.
func (d *daemon) get(ctx context.Context, path string) (cost, error) {
	began := time.Now()
	status, err := d.read(ctx, path, io.Discard)

	one := cost{Wall: time.Since(began), PeakRSS: peakMemory(d.cmd.Process.Pid)}
	if one.FirstOutput = one.Wall; status != http.StatusOK {
		one.Failure = fmt.Sprint("HTTP ", status)
	}

	return one, err
}

func (d *daemon) read(ctx context.Context, path string, to io.Writer) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return 0, err
	}

	response, err := d.client.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()

	_, err = io.Copy(to, response.Body)

	return response.StatusCode, err
}
