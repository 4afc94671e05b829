package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/talos-provision/provision/provisioner/api"
)

// StreamEvents visits events in order, each once. Without Follow, it returns after the newest event.
// If the connection breaks, for example because the daemon restarts, it reconnects and continues
// until ctx ends. But if the first connection fails, it returns api.ErrUnreachable at once. It also
// returns the first error of visit.
func (c *Client) StreamEvents(ctx context.Context, o api.StreamOptions, visit func(api.Event) error) error {
	s := &stream{client: c, options: o, last: o.After, visit: visit}
	retry := c.Pace.newRetry()
	for {
		before := s.last
		complete, err := s.once(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case complete && !o.Follow:
			return nil
		case s.visitFailed:
			return err
		case err != nil && (!s.connected || !retryable(err)):
			return err
		}
		if s.last > before {
			retry = c.Pace.newRetry()
		}
		if err := retry.wait(ctx); err != nil {
			return err
		}
	}
}

// stream is the progress of StreamEvents over all its connections.
type stream struct {
	client      *Client
	options     api.StreamOptions
	last        uint64 // number of the last visited event
	connected   bool   // there was a connection
	visit       func(api.Event) error
	visitFailed bool
}

// maxLine is the maximum size of an event in bytes.
const maxLine = 1 << 20

// once reads from one connection until it ends. complete means that the stream has ended as well.
func (s *stream) once(ctx context.Context) (complete bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	query := url.Values{"after": {strconv.FormatUint(s.last, 10)}, "follow": {strconv.FormatBool(s.options.Follow)}}
	if s.options.Cluster != "" {
		query.Set("cluster", s.options.Cluster)
	}
	if s.options.Run != "" {
		query.Set("run", s.options.Run)
	}
	// The watchdog also ends a connection that the daemon accepts, but never answers.
	watch := newWatchdog(s.client.Pace.Silence, cancel)
	defer watch.stop()
	response, err := s.client.send(ctx, http.MethodGet, api.Prefix+"/events?"+query.Encode(), nil, api.LinesType)
	if err != nil {
		return false, watch.explain(err)
	}
	defer func() { _ = response.Body.Close() }()
	if err := s.client.refusal(response); err != nil {
		return false, err
	}
	if kind := response.Header.Get("Content-Type"); kind != api.LinesType {
		return false, unreadable(fmt.Errorf("%q is not an event stream", kind))
	}
	s.connected = true
	scanner := bufio.NewScanner(&watchedReader{r: response.Body, watchdog: watch})
	scanner.Buffer(make([]byte, 0, 4096), maxLine)
	scanner.Split(wholeLine)
	for scanner.Scan() {
		if len(scanner.Bytes()) == 0 {
			continue // a heartbeat
		}
		if complete, err := s.line(scanner.Bytes()); complete || err != nil {
			return complete, err
		}
	}
	if errors.Is(scanner.Err(), bufio.ErrTooLong) {
		return false, unreadable(scanner.Err())
	}
	return false, watch.explain(s.client.unreachable(ctx, errors.Join(errors.New("the stream was interrupted"), scanner.Err())))
}

// wholeLine splits at line breaks. It drops an incomplete last line.
func wholeLine(data []byte, _ bool) (advance int, token []byte, err error) {
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		return i + 1, data[:i], nil
	}
	return 0, nil, nil
}

// line reads a line, which is an event or the end of the stream.
func (s *stream) line(raw []byte) (complete bool, err error) {
	var end struct {
		End string `json:"end"`
	}
	if err := json.Unmarshal(raw, &end); err != nil {
		return false, unreadable(err)
	}
	if end.End != "" {
		return ended(raw)
	}
	var e api.Event
	if err := json.Unmarshal(raw, &e); err != nil {
		return false, unreadable(err)
	}
	if e.Seq <= s.last {
		return false, nil
	}
	if err := s.visit(e); err != nil {
		s.visitFailed = true
		return false, err
	}
	s.last = e.Seq
	return false, nil
}

// ended reads the last line of a stream.
func ended(raw []byte) (complete bool, err error) {
	var end api.StreamEnd
	if err := json.Unmarshal(raw, &end); err != nil {
		return false, unreadable(err)
	}
	switch {
	case end.End == api.EndComplete:
		return true, nil
	case end.Error != nil:
		return false, end.Error
	}
	return false, api.Unavailable(errors.New("the daemon closed the stream: "+end.End), "retry when it has started")
}

func unreadable(err error) error {
	return &api.Error{Code: api.CodeInternal, Message: fmt.Sprintf("invalid event stream: %v", err), Hint: "client and daemon versions may differ, or the server is not a `provision serve`", Cause: err}
}
