package web

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// maxStreams is the default of Options.MaxStreams.
const maxStreams = 64

const sseType = "text/event-stream"

// enterStream counts a stream. It returns an error if there are too many already.
func (s *Server) enterStream() (leave func(), err error) {
	select {
	case s.streams <- struct{}{}:
		return func() { <-s.streams }, nil
	default:
		return nil, &api.Error{Code: api.CodeTooMany, Message: fmt.Sprintf("%d streams are already open", cap(s.streams)), Hint: "close one of them, or wait"}
	}
}

// events streams events as lines of JSON, or as server-sent events if the client asks for them.
func (s *Server) events(w *response, c *call) error {
	q, err := readEventQuery(c.URL.Query(), c.Header)
	if err != nil {
		return err
	}
	leave, err := s.enterStream()
	if err != nil {
		return err
	}
	defer leave()
	media := api.LinesType
	if q.sse {
		media = sseType
	}
	w.Header().Set("Content-Type", media)
	w.Header().Set("X-Accel-Buffering", "no") // a proxy must not buffer the events
	w.WriteHeader(http.StatusOK)

	ctx, cancel := context.WithCancel(c.Context())
	found := s.search(ctx, q)
	defer func() {
		cancel()
		for range found.events { // wait, because the search must not outlive the call
		}
	}()
	w.patience = s.opts.StreamTimeout
	end, err := s.copyEvents(ctx, w, q.sse, found)
	if c.caller.lifetime.ended() {
		end, err = api.StreamEnd{End: api.EndFailed, Error: &api.Error{
			Code: api.CodeUnauthorized, Message: "the token, certificate or session is no longer valid", Hint: "use the daemon's new token, or sign in again",
		}}, nil
	}
	if err != nil {
		return fmt.Errorf("write to a stream, whose client must read at least every %s: %w", s.opts.StreamTimeout, err)
	}
	if err := writeDocument(w, q.sse, "event: end", end); err != nil {
		return err
	}
	return w.FlushError()
}

// eventSearch finds events while others are being written. Then a search without results does not
// delay the heartbeats, and a slow reader slows the search down.
type eventSearch struct {
	events chan api.Event
	err    error // valid after events is closed
}

func (s *Server) search(ctx context.Context, q eventQuery) *eventSearch {
	found := &eventSearch{events: make(chan api.Event, 64)}
	go func() {
		defer close(found.events)
		found.err = s.control.Events(ctx, q.after, q.follow, func(seq uint64, e store.Event) error {
			if !(api.StreamOptions{Cluster: q.cluster, Run: q.run}).Contains(e) {
				return ctx.Err()
			}
			select {
			case found.events <- api.Event{Seq: seq, Event: e}:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	return found
}

// copyEvents writes events as they are found, and flushes when no more are waiting. An error means
// that the reader is gone. All other reasons for the end are in the StreamEnd.
func (s *Server) copyEvents(ctx context.Context, w *response, sse bool, found *eventSearch) (api.StreamEnd, error) {
	signOfLife := "\n"
	if sse {
		signOfLife = ": alive\n\n"
	}
	heartbeat := time.NewTicker(s.opts.Heartbeat)
	defer heartbeat.Stop()
	if err := w.FlushError(); err != nil { // tells the reader at once that the stream is open
		return api.StreamEnd{}, err
	}
	for {
		select {
		case e, more := <-found.events:
			if !more && found.err != nil {
				return api.StreamEnd{End: api.EndFailed, Error: asError(found.err)}, nil
			}
			if !more {
				return api.StreamEnd{End: api.EndComplete}, nil
			}
			if err := writeDocument(w, sse, "id: "+strconv.FormatUint(e.Seq, 10), e); err != nil {
				return api.StreamEnd{}, err
			}
			if len(found.events) > 0 {
				continue
			}
		case <-heartbeat.C:
			if _, err := io.WriteString(w, signOfLife); err != nil {
				return api.StreamEnd{}, err
			}
		case <-s.lifetime.ctx.Done():
			return api.StreamEnd{End: api.EndStopping}, nil
		case <-ctx.Done():
			return api.StreamEnd{}, ctx.Err()
		}
		if err := w.FlushError(); err != nil {
			return api.StreamEnd{}, err
		}
	}
}

// writeDocument writes a value as a line of JSON. With sse, it writes a server-sent event, which
// begins with another field, such as the id from which a browser can resume the stream.
func writeDocument(w io.Writer, sse bool, field string, value any) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("write an event as JSON: %w", err)
	}
	text := string(raw) + "\n"
	if sse {
		text = field + "\ndata: " + text + "\n"
	}
	_, err = io.WriteString(w, text)
	return err
}
