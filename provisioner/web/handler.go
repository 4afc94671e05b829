package web

import (
	"context"
	"fmt"
	"net/http"
	"net/http/pprof"
	"reflect"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
)

// handler answers a call, by answer or by write.
type handler struct {
	// answer returns what is then written as JSON. nil means that there is no content.
	answer func(*Server, *call) (any, error)
	// write writes the whole answer. Its error only reaches the client if it has written nothing
	// yet.
	write func(*Server, *response, *call) error

	// takes is the type of the body, or nil without one.
	takes reflect.Type
	// gives has the schema of the answer for each media type.
	gives media
}

// returns makes a handler from a function without a request body.
func returns[T any](find func(*Server, *call) (T, error)) handler {
	return handler{gives: jsonOf[T](), answer: func(s *Server, c *call) (any, error) {
		if err := c.noBody(); err != nil {
			return nil, err
		}
		value, err := find(s, c)
		if list := reflect.ValueOf(value); list.Kind() == reflect.Slice && list.IsNil() {
			return []T{}, err // clients expect [], not null
		}
		return value, err
	}}
}

// reads makes a handler from a method of the Controller.
func reads[T any](find func(api.Controller, context.Context) (T, error)) handler {
	return returns(func(s *Server, c *call) (T, error) { return find(s.control, c.Context()) })
}

// readsCluster makes a handler from a method of the Controller that takes the query parameter
// cluster.
func readsCluster[T any](find func(api.Controller, context.Context, string) (T, error)) handler {
	return returns(func(s *Server, c *call) (T, error) { return find(s.control, c.Context(), c.URL.Query().Get("cluster")) })
}

// does makes a handler from a function without a request body and without an answer.
func does(act func(*Server, *call) error) handler {
	return handler{answer: func(s *Server, c *call) (any, error) {
		if err := c.noBody(); err != nil {
			return nil, err
		}
		return nil, act(s, c)
	}}
}

// onCluster makes a handler from a method of the Controller that takes the cluster in the path.
func onCluster[T any](act func(api.Controller, context.Context, string) (T, error)) handler {
	return returns(func(s *Server, c *call) (T, error) { return act(s.control, c.Context(), c.PathValue("cluster")) })
}

// plans makes a handler from a method of the Controller that plans a job.
func plans[In request, Plan any](plan func(api.Controller, context.Context, In) (Plan, error)) handler {
	return accepts(func(s *Server, c *call, r In) (Plan, error) { return plan(s.control, c.Context(), r) })
}

// accepts makes a handler from a function with a request body. The audit line contains the request.
func accepts[In request, Out any](act func(*Server, *call, In) (Out, error)) handler {
	return handler{takes: reflect.TypeFor[In](), gives: jsonOf[Out](), answer: func(s *Server, c *call) (any, error) {
		r, err := readRequest[In](c.body)
		if err != nil {
			return nil, err
		}
		for name, value := range fieldsOf(r) {
			if !value.IsZero() {
				c.note(name, wording.Clip(fmt.Sprint(value.Interface()), maxQuoted))
			}
		}
		return act(s, c, r)
	}}
}

// writes makes a handler from a function that writes the answer itself.
func writes(write func(*Server, *response, *call) error, gives media) handler {
	return handler{write: write, gives: gives}
}

// from makes a handler from one of another package.
func from(h http.Handler) handler {
	return writes(func(_ *Server, w *response, c *call) error {
		h.ServeHTTP(w, c.Request)
		return nil
	}, nil)
}

// mux serves the routes and the dashboard. Errors outside the dashboard are JSON.
func (s *Server) mux() http.Handler {
	mux := http.NewServeMux()
	add := func(rt route) { mux.Handle(rt.method+" "+rt.path, s.serve(rt)) }
	for _, rt := range routes() {
		add(rt)
	}
	if s.opts.Metrics != nil {
		add(route{method: "GET", path: "/metrics", role: roleRead, handler: from(s.opts.Metrics)})
	}
	// Profiles do not show for whom the daemon works. They are still for administrators only,
	// because taking one costs time. Index also serves the profiles with a name, such as heap.
	for name, profile := range map[string]http.HandlerFunc{
		"": pprof.Index, "cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		add(route{method: "GET", path: "/debug/pprof/" + name, role: roleAdmin, handler: from(profile), slow: true})
	}
	notFound := s.serve(route{role: roleRead, handler: handler{
		answer: func(_ *Server, c *call) (any, error) { return nil, noRoute(mux, c.Request) },
	}})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.isPage(r.URL.Path) {
			s.respond(w, r, s.handlePage, s.failPage)
		} else if _, pattern := mux.Handler(r); pattern == "" {
			notFound(w, r)
		} else {
			mux.ServeHTTP(w, r)
		}
	})
}

// noRoute returns the error for an unknown path, or for a method that a path does not have.
func noRoute(mux *http.ServeMux, r *http.Request) error {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		other := r.WithContext(r.Context())
		other.Method = method
		if _, pattern := mux.Handler(other); pattern != "" {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) > 0 {
		return &api.Error{Code: api.CodeMethod, Message: r.URL.Path + " does not support " + r.Method, Hint: "use " + strings.Join(allowed, " or ")}
	}
	return &api.Error{Code: api.CodeNotFound, Message: "there is nothing at " + r.URL.Path, Hint: api.Prefix + "/openapi.json describes the API; client and daemon versions may differ"}
}
