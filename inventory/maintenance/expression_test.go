package maintenance

import (
	"strings"
	"testing"
)

// What an expression has looked at is told: that is what a person needs to know at night.
func TestAnExpressionTellsWhatItSaw(t *testing.T) {
	t.Parallel()
	object := map[string]any{
		"kind": "CephCluster", "metadata": map[string]any{"name": "rook-ceph"},
		"status": map[string]any{
			"ceph": map[string]any{"health": "HEALTH_WARN"}, "ready": int64(2), "instances": int64(3), "share": 0.5, "text": strings.Repeat("x", 1000),
			"conditions": []any{map[string]any{"type": "Ready", "status": "False"}},
		},
	}
	for expression, want := range map[string]string{
		`status.ceph.health == "HEALTH_WARN"`: "",
		`status.ceph.health == "HEALTH_OK"`:   `status.ceph.health == "HEALTH_OK" is false: status.ceph.health is "HEALTH_WARN"`,
		`status.ready == status.instances`:    `status.ready == status.instances is false: status.ready is 2, status.instances is 3`,
		`status.ready > 2.5`:                  `status.ready > 2.5 is false: status.ready is 2`,
		`status.share < 0.75`:                 "",
		`status.phase == "Ready"`:             `status.phase == "Ready" cannot be evaluated: no such key: phase`,
		`data.x == "y"`:                       `data.x == "y" cannot be evaluated: no such key: x`,
		`has(status.phase)`:                   `has(status.phase) is false`,
		`status.?phase.orValue("") == "a"`:    `status.?phase.orValue("") == "a" is false`,
		`object.kind == "CephCluster"`:        "",
		`status.ceph`:                         `status.ceph is neither true nor false`,
		`status.conditions.exists(c, c.type == "Ready" && c.status == "True")`: `status.conditions.exists(c, c.type == "Ready" && c.status == "True") is false`,
		`status.text == ""`: `status.text == "" is false: status.text is "` + strings.Repeat("x", maxShown) + `…"`,
	} {
		var e Expression
		if err := e.UnmarshalText([]byte(expression)); err != nil {
			t.Error(err)
			continue
		}
		condition, err := e.Condition()
		if err != nil {
			t.Error(err)
			continue
		}
		got := ""
		if err := condition.Holds(t.Context(), object); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
