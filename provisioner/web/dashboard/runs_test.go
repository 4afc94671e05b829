package dashboard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestARunWithFailedNodesDoesNotLookLikeAGoodOne(t *testing.T) {
	t.Parallel()
	nodes := func(n int) []store.Node { return make([]store.Node, n) }
	for name, tt := range map[string]struct {
		summary api.RunSummary
		want    string
	}{
		"all done":        {api.RunSummary{Done: nodes(24)}, `g-done"><span class="glyph" aria-hidden="true">✓</span>finished</span>`},
		"some failed":     {api.RunSummary{Done: nodes(17), Failed: nodes(7)}, `g-failed"><span class="glyph" aria-hidden="true">✕</span>finished, 7 of 24 failed</span>`},
		"failed and held": {api.RunSummary{Done: nodes(16), Failed: nodes(7), Held: nodes(1)}, `g-failed"><span class="glyph" aria-hidden="true">✕</span>finished, 7 of 24 failed, 1 held</span>`},
		"some held":       {api.RunSummary{Done: nodes(22), Held: nodes(2)}, `g-held"><span class="glyph" aria-hidden="true">‖</span>finished, 2 held</span>`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := ofTwelve()
			data.Runs = []api.RunInfo{{ID: "r1", Cluster: "k8s-prod", Started: moment, Finished: moment.Add(81 * time.Second), Nodes: 24, Summary: &tt.summary}}
			p := serve(t, data, nil)
			for _, page := range []string{"/runs", "/runs/r1"} {
				if body := p.get(page); !strings.Contains(body, tt.want) {
					t.Errorf("%s lacks %s", page, tt.want)
				}
			}
			if body := p.get("/runs/r1"); !strings.Contains(body, "<dd>1 min 21 s</dd>") || strings.Contains(body, `href="/clusters/k8s-prod?show=failed"`) != (len(tt.summary.Failed) > 0) {
				t.Errorf("the page of the job: %s", body)
			}
		})
	}
}
