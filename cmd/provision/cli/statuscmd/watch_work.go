package statuscmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const (
	// WorkPoll is how often the board asks for holds and for the end of a run, because these are no events.
	WorkPoll = 2 * time.Second
	// workSilence is how long there may be no answer before the board says so.
	workSilence = 5 * time.Second
	// usualPoll is how often the board asks how long states usually take. It is longer, because the answer
	// contains every node.
	usualPoll = 10 * time.Second
)

// FollowWork shows on the board what events do not tell: who holds which nodes, how the work ended, and
// since when there has been no answer. It returns when ctx ends.
func FollowWork(ctx context.Context, s *session.Session, w Watched) {
	ticker := time.NewTicker(WorkPoll)
	defer ticker.Stop()
	var work board.Source
	var paced time.Time
	for heard := time.Now(); ; {
		if w.Nodes != nil && time.Since(paced) >= usualPoll {
			paced = time.Now()
			showUsual(ctx, s, w)
		}
		now, holds, err := w.look(ctx)
		switch {
		case err == nil:
			heard, work = time.Now(), now
			s.Screen.Hold(holds)
		case time.Since(heard) >= workSilence:
			work.Silent = heard
		}
		s.Screen.About(work)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// showUsual shows how long the states of the nodes usually take. If that is unknown, it shows nothing.
func showUsual(ctx context.Context, s *session.Session, w Watched) {
	ctx, cancel := context.WithTimeout(ctx, workSilence)
	defer cancel()
	nodes, err := w.Nodes(ctx)
	if err != nil {
		return
	}
	usual := map[string]board.Usual{}
	for _, n := range nodes {
		if text := usualText(n.Usual); text != "" {
			usual[n.Cluster+"/"+n.Name] = board.Usual{State: n.State, Text: text}
		}
	}
	s.Screen.Mu.Lock()
	defer s.Screen.Mu.Unlock()
	if s.Screen.Board != nil {
		s.Screen.Board.Usual(usual)
	}
}

// usualText says how long a state usually takes, and whether it takes clearly longer now.
func usualText(u *store.Usual) string {
	if u == nil {
		return ""
	}
	text := "usually " + wording.Estimate(time.Duration(u.Seconds)*time.Second)
	if u.Late {
		text = "LATE, " + text
	}
	return text
}

// look returns the state of the work, and the holds.
func (w Watched) look(ctx context.Context) (work board.Source, holds []store.Hold, err error) {
	ctx, cancel := context.WithTimeout(ctx, workSilence)
	defer cancel()
	if holds, err = w.Holds(ctx); err != nil || w.jobs == nil {
		return work, holds, err
	}
	jobs, err := w.jobs(ctx)
	work = workOf(jobs, w.former)
	i := slices.IndexFunc(jobs, func(j api.Job) bool { return j.Outcome == store.PastRunning })
	if err != nil || i < 0 || !jobs[i].Upgrade {
		return work, holds, err
	}
	upgrades, err := w.upgrades(ctx)
	if at := slices.IndexFunc(upgrades, func(u api.UpgradeInfo) bool { return u.ID == jobs[i].ID }); at >= 0 {
		work.Progress = upgrades[at].Progress.String()
	}
	return work, holds, err
}

// withWaiting shows the nodes that wait for an active rollout as Pending. Their records are those of an earlier job.
func (w Watched) withWaiting() Watched {
	if w.upgrades == nil {
		return w
	}
	recorded := w.Nodes
	w.Nodes = func(ctx context.Context) ([]store.Node, error) {
		nodes, err := recorded(ctx)
		if err != nil {
			return nil, err
		}
		upgrades, err := w.upgrades(ctx)
		for _, u := range slices.DeleteFunc(upgrades, func(u api.UpgradeInfo) bool { return !u.Active }) {
			for _, waiting := range u.Progress.Waiting {
				if i := slices.IndexFunc(nodes, func(n store.Node) bool { return n.Cluster == u.Cluster && n.Name == waiting.Node }); i >= 0 {
					n := &nodes[i]
					n.State, n.Since, n.Message = waiting.State, u.Started, "waiting for its "+kinds.Of(u.Software).Noun
					n.Error, n.Hint, n.Cause = "", "", ""
				}
			}
		}
		return nodes, err
	}
	return w
}

// workOf returns the job to show: one that has not ended, otherwise the newest that has ended since the watching began.
// former has the jobs that had ended before. A job that is continued keeps its ID, and leaves former. The newest job comes first.
func workOf(jobs []api.Job, former map[string]bool) (ended board.Source) {
	for _, j := range jobs {
		work := board.Source{Title: fmt.Sprintf("%s %s of %s, watching", j.What(), j.ID, j.Cluster), Began: j.Started}
		if j.Outcome == store.PastRunning {
			delete(former, j.ID)
			return work
		}
		if ended.Title == "" && !former[j.ID] {
			ended = work
			ended.Ended, ended.How = j.Finished, howEnded(j.Past)
		}
	}
	return ended
}

// howEnded says in a few words how a job ended.
func howEnded(p store.Past) string {
	switch givenUp := p.Failed + p.Held; {
	case p.Outcome == store.PastStopped:
		return "stopped"
	case p.Error != "":
		return p.Error
	case givenUp == 0:
		return fmt.Sprintf("%d done", p.Nodes)
	default:
		return fmt.Sprintf("%d done, %d failed, %d held", max(p.Nodes-givenUp, 0), p.Failed, p.Held)
	}
}
