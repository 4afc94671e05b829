package bootstrap

import "github.com/talos-provision/provision/provisioner/state/record"

// Record is what the state knows about the steps of one cluster.
type Record record.Bootstrap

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
