package settings

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTheSchemaHasTheTypeOfEachKey(t *testing.T) {
	t.Parallel()
	text, err := Schema()
	if err != nil {
		t.Fatal(err)
	}
	var root schema
	if err := json.Unmarshal(text, &root); err != nil {
		t.Fatal(err)
	}
	const scalar = "string number boolean"
	for key, want := range map[string]string{
		"serve.autoUpgrade": "boolean", "power.parallel": "integer", "power.window": "string", "dhcp.subnets": "array",
		"dhcp.subnets.range": scalar, "assets.quota": scalar, "budgets.maxFailures": scalar, "upgrade.windows.cron": scalar,
		"serve.git.allow": "object", "backup.s3": "object",
	} {
		s := &root
		for name := range strings.SplitSeq(key, ".") {
			if s.Items != nil {
				s = s.Items
			}
			if open, isBool := s.AdditionalProperties.(bool); open || !isBool {
				t.Errorf("%s: unknown keys beside %s are accepted", key, name)
			}
			if s = s.Properties[name]; s == nil {
				t.Fatalf("%s is missing", key)
			}
		}
		if got := strings.Join(s.Type, " "); got != want+" null" {
			t.Errorf("%s has the types %s, want %s null", key, got, want)
		}
	}
}
