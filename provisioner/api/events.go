package api

import "github.com/talos-provision/provision/provisioner/state/store"

// StreamOptions say which events a stream contains.
type StreamOptions struct {
	// After is the number of the event before the first wanted one. 0 begins with the oldest event.
	After uint64
	// Follow continues with new events until the context ends.
	Follow bool
	// Cluster and Run select the events of one cluster or run. Empty means all.
	Cluster, Run string
}

// Contains reports whether an event belongs to the cluster and the run of the stream.
func (o StreamOptions) Contains(e store.Event) bool {
	return (o.Cluster == "" || e.Cluster == o.Cluster) && (o.Run == "" || e.Run == o.Run)
}

// StreamEnd is the last line of a stream. If it is missing, the connection was cut.
type StreamEnd struct {
	// End is complete if everything was sent, stopping if the daemon is stopping, or failed.
	End   string `json:"end"`
	Error *Error `json:"error,omitempty"`
}

// The reasons for which a stream of events ends.
const (
	EndComplete = "complete"
	EndStopping = "stopping"
	EndFailed   = "failed"
)

// LinesType is the media type of a stream with one JSON value in each line.
const LinesType = "application/x-ndjson"

// Event is an event with its number. A stream can be resumed from the number.
type Event struct {
	Seq uint64 `json:"seq"`
	store.Event
}
