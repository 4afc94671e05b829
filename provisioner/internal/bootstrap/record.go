package bootstrap

import (
	"encoding/json"
	"fmt"
	"time"
)

// Record is what the state knows about the steps of one cluster. Its JSON is stable.
type Record struct {
	Cluster string `json:"-"`
	// ID tells the cluster from another one that takes its name. It is empty if that cannot be told.
	ID string `json:"id,omitempty"`
	// Run has bootstrapped etcd. It is empty for a cluster that was adopted.
	Run string `json:"run,omitempty"`
	// Open means that the steps that follow this bootstrap have not all finished.
	Open  bool              `json:"open,omitempty"`
	Steps map[string]Result `json:"steps,omitempty"`
}

// Result is how a step ended when it last ran.
type Result struct {
	Run  string    `json:"run"`
	Time time.Time `json:"time"`
	Done bool      `json:"done"`
}

// Marks is the part of the state that has the records.
type Marks interface {
	Marks() (map[string]string, error)
	SetMarks(map[string]string) error
}

func markOf(cluster string) string { return "bootstrap steps: " + cluster }

// Read returns the record of a cluster, which is empty if there is none.
func Read(state Marks, cluster, id string) (Record, error) {
	empty := Record{Cluster: cluster, ID: id, Steps: map[string]Result{}}
	marks, err := state.Marks()
	text := marks[markOf(cluster)]
	if err != nil || text == "" {
		return empty, err
	}
	stored := Record{Cluster: cluster, Steps: map[string]Result{}}
	if err := json.Unmarshal([]byte(text), &stored); err != nil {
		return empty, fmt.Errorf("read the bootstrap steps of %s from the state: %w", cluster, err)
	}
	if id != "" && stored.ID != id {
		return empty, nil
	}
	return stored, nil
}

// Save stores the record.
func (r Record) Save(state Marks) error {
	text, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("store the bootstrap steps of %s: %w", r.Cluster, err)
	}
	return state.SetMarks(map[string]string{markOf(r.Cluster): string(text)})
}

// Known reports whether the state has seen the cluster's bootstrap, or one of its steps.
func (r Record) Known() bool { return r.Run != "" || len(r.Steps) > 0 }

// OpenFor reports whether a run resumes the steps. An automatic one leaves those of an earlier run alone, because a person
// may have done them by hand since.
func (r Record) OpenFor(run string, automatic bool) bool {
	return r.Open && (!automatic || r.Run == run)
}

// Finished reports whether all the steps are done.
func (r Record) Finished(steps []*Step) bool {
	for _, s := range steps {
		if !r.Steps[s.Name].Done {
			return false
		}
	}
	return true
}

// Status describes how a step ended when it last ran.
func (r Record) Status(name string) string {
	result, ran := r.Steps[name]
	when := result.Time.UTC().Format("2006-01-02 15:04 MST")
	switch {
	case result.Done:
		return "done at " + when
	case ran:
		return "failed at " + when
	}
	return "has not run"
}
