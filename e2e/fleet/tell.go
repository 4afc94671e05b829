package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// teller serves the truth on loopback, and takes hardware events there.
type teller struct {
	fleet  *Fleet
	server *http.Server
	url    string
	// rack keeps a hardware event from overlapping with another one, with a look at the truth, and with the end of the fleet.
	rack sync.Mutex
}

func startTeller(ctx context.Context, f *Fleet) (*teller, error) {
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", netip.AddrPortFrom(f.address(truthOffset), truthPort).String())
	if err != nil {
		return nil, fmt.Errorf("serve the truth about the fleet (is another fleet on this network?): %w", err)
	}
	t := &teller{fleet: f, url: "http://" + listener.Addr().String() + "/truth"}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /truth", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(t.readOracle())
	})
	mux.HandleFunc("POST /hardware/{event}", func(w http.ResponseWriter, r *http.Request) {
		// A new BMC lives as long as the fleet, and not as the request.
		if err := t.applyEvent(ctx, r.PathValue("event"), r.URL.Query()["node"]); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	t.server = &http.Server{Handler: http.NewCrossOriginProtection().Handler(mux), ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = t.server.Serve(listener) }() // ends with close
	return t, nil
}

func (t *teller) readOracle() Oracle {
	t.rack.Lock()
	defer t.rack.Unlock()

	return t.fleet.Oracle()
}

// applyEvent lets a hardware event happen to the machines with some names, or to all if there are none.
func (t *teller) applyEvent(life context.Context, event string, names []string) error {
	t.rack.Lock()
	defer t.rack.Unlock()

	if err := life.Err(); err != nil {
		return err
	}

	machines, err := t.selectMachines(names)
	if err != nil {
		return err
	}

	for _, m := range machines {
		if err := m.Undergo(life, event); err != nil {
			return err
		}
	}

	return nil
}

func (t *teller) selectMachines(names []string) ([]*Machine, error) {
	all := t.fleet.Machines()
	if len(names) == 0 {
		return all, nil
	}

	selected := make([]*Machine, 0, len(names))
	for _, name := range names {
		i := slices.IndexFunc(all, func(m *Machine) bool { return m.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("the fleet has no machine %s: its machines are %s to %s", name, all[0].Name, all[len(all)-1].Name)
		}

		selected = append(selected, all[i])
	}

	return selected, nil
}

func (t *teller) close() error {
	t.rack.Lock()
	defer t.rack.Unlock()

	if err := t.server.Close(); err != nil && !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("end the truth about the fleet: %w", err)
	}
	return nil
}

// TruthURL returns the URL of the fleet's Oracle as JSON.
func (f *Fleet) TruthURL() string { return f.teller.url }
