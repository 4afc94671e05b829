package dashboard_test

import (
	"context"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/web/dashboard"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

// stoppedControl has a stopped rollout, and notes the calls that change something.
type stoppedControl struct {
	*dashboardtest.Control
	inventory api.InventoryInfo
	calls     []string
}

func (c *stoppedControl) FetchInventory(context.Context) (api.InventoryInfo, error) {
	return c.inventory, nil
}

func (*stoppedControl) Compare(context.Context, string, api.NodeSelection) (api.Comparison, error) {
	return api.Comparison{}, nil
}

func (*stoppedControl) PlanResume(_ context.Context, name string) (api.Resumption, error) {
	return api.Resumption{Rollout: &api.UpgradeRequest{Cluster: name, Continue: true}}, nil
}

func (*stoppedControl) SummarizeUpgrade(context.Context, api.UpgradeRequest) (api.Rollout, string, error) {
	return api.Rollout{Reboots: 7}, "d1", nil
}

func (c *stoppedControl) Resume(context.Context, string) ([]api.Suspension, error) {
	c.calls = append(c.calls, "lift")
	return nil, nil
}

func (c *stoppedControl) StartUpgrade(_ context.Context, r api.UpgradeRequest) (api.UpgradeInfo, error) {
	c.calls = append(c.calls, "start "+r.Digest)
	return api.UpgradeInfo{}, nil
}

func TestI26TheResumeButtonStartsOnlyThePlanThatItHasShown(t *testing.T) {
	t.Parallel()
	const path = "/clusters/k8s-prod/resume"
	control := &stoppedControl{Control: dashboardtest.New(dashboardtest.FailedRollout(moment))}
	control.Now = func() time.Time { return moment }
	send := func(viewer func(context.Context) dashboard.Viewer, method, path, form string) string {
		h, err := dashboard.New(dashboard.Options{Control: control, Viewer: viewer, Now: control.Now})
		if err != nil {
			t.Fatal(err)
		}
		r, w := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(form)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		h.ServeHTTP(w, r)
		return w.Body.String()
	}
	if !strings.Contains(send(admin, "GET", "/clusters/k8s-prod", ""), path) || strings.Contains(send(reader, "GET", "/clusters/k8s-prod", ""), path) {
		t.Error("the button is not for admins, and only for them")
	}
	shown := send(admin, "GET", path, "")
	digest := regexp.MustCompile(`name="digest" value="(\w+)"`).FindStringSubmatch(shown)
	if digest == nil || !strings.Contains(shown, "Reboots: 7") {
		t.Fatal(shown)
	}
	form := "digest=" + digest[1]
	send(reader, "POST", path, form)
	for _, changed := range []api.InventoryInfo{{Generation: "newer"}, {Refused: &api.Refusal{Reason: "invalid"}}} {
		control.inventory = changed
		send(admin, "POST", path, form)
	}
	if len(control.calls) > 0 {
		t.Fatalf("without a confirmed plan: %q", control.calls)
	}
	control.inventory = api.InventoryInfo{}
	send(admin, "POST", path, form)
	if !slices.Equal(control.calls, []string{"lift", "start d1"}) {
		t.Errorf("the calls are %q", control.calls)
	}
}

func TestTheOnlyBarOfAClusterInARolloutIsItsProgress(t *testing.T) {
	t.Parallel()
	for _, data := range []dashboardtest.Data{dashboardtest.RunningRollout(moment), dashboardtest.FailedRollout(moment)} {
		p, bar := serve(t, data, nil), regexp.MustCompile(`<svg class="bar".*?</svg>`)
		got, want := bar.FindAllString(p.get("/clusters/k8s-prod"), -1), bar.FindString(p.get("/runs/"+data.Upgrades[0].ID))
		if !slices.Equal(got, []string{want}) {
			t.Errorf("the bars are %q, want %q", got, want)
		}
	}
}
