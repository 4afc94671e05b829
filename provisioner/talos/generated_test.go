package talos

import (
	"cmp"
	"regexp"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

func TestI9RedactionHidesSecretsAndNotWords(t *testing.T) {
	t.Parallel()
	generated, err := generateSample(config.TalosVersionCurrent)
	if err != nil {
		t.Fatal(err)
	}
	token := string(regexp.MustCompile(`token: (\S+)`).FindSubmatch(generated)[1])
	r := newRedactor(append(generated, "---\nenv: {GRPC_GO_LOG_SEVERITY_LEVEL: error, PASSWORD: work, KEY: s3cr3t}\n"...))
	for text, want := range map[string]string{
		`node "node-01": resource=nodes in "kube-system"`:     "",
		"error refreshing pod status: an error on the server": "",
		"the network of worker work-01":                       "",
		`login work, Bearer%20work, a\nwork, my_work`:         `login [hidden], Bearer%20[hidden], a\n[hidden], my_[hidden]`,
		"xs3cr3tx and x" + token:                              "x[hidden]x and x[hidden]",
	} {
		if got := r.clean(text); got != cmp.Or(want, text) {
			t.Errorf("%q became %q", text, got)
		}
	}
}
