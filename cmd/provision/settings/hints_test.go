package settings_test

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

func TestAMistakeIsReportedOnceWithWhatWasMeant(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ text, want string }{
		{"autoUpgrade: true\n", `:1:1: .* mean serve\.autoUpgrade\?`},
		{"upgrade: {autoUpgrad: true}\n", `:1:11: .* mean serve\.autoUpgrade\?`},
		{"serve.git.url: a\n", `:1:1: .* under serve\.git`},
		{"dhcp: {cidr: 10.0.0.0/24}\n", `:1:8: .* mean dhcp\.subnets\[\]\.cidr\?`},
		{"dhcp: {subnets: [{mode: proxy}]}\n", `:1:19: .* mean dhcp\.mode`},
		{"# a\u00a0comment\ndhcp:\n\u00a0\u00a0mode: proxy\n", `:3:1: .*U\+00A0`},
	} {
		file := filepath.Join(t.TempDir(), "provision.yaml")
		writeFile(t, file, tc.text)
		if _, err := settings.Load(file, settings.Overrides{}); err == nil || !regexp.MustCompile("^.*"+tc.want+".*$").MatchString(err.Error()) {
			t.Errorf("%q: %v, want %s", tc.text, err, tc.want)
		}
	}
}
