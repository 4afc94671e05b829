package web

import (
	"net/http"
	"net/url"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// MakeHasty shortens the pauses of a client.
func MakeHasty(c *client.Client, silence time.Duration) {
	c.Pace = client.Pace{FirstRetry: time.Millisecond, MaxRetry: 20 * time.Millisecond, Poll: time.Millisecond, Silence: silence}
}

// DecodeRun and DecodeHold read bodies, DecodeEvents the query of a stream.
var (
	DecodeRun  = readRequest[api.RunRequest]
	DecodeHold = func(body []byte) (string, error) {
		r, err := readRequest[api.HoldRequest](body)
		return r.Reason, err
	}
	DecodeEvents = func(query url.Values, header http.Header) (after uint64, follow, sse bool, err error) {
		q, err := readEventQuery(query, header)
		return q.after, q.follow, q.sse, err
	}
)

// RouteInfo is what the document says of a route.
type RouteInfo struct {
	Method, Path string
	Open         bool // for everybody
	Status       int
}

// Routes are the registered routes.
func Routes() []RouteInfo {
	all := routes()
	infos := make([]RouteInfo, 0, len(all))
	for _, r := range all {
		infos = append(infos, RouteInfo{r.method, r.path, r.role == roleNone, r.status})
	}
	return infos
}

// Codes are the codes that a server sends.
func Codes() []api.Code {
	codes := make([]api.Code, 0, len(api.StatusOfCode))
	for c := range api.StatusOfCode {
		codes = append(codes, c)
	}
	return codes
}

// OpenStreams is how many streams are open.
func (s *Server) OpenStreams() int { return len(s.streams) }
