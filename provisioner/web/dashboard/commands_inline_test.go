package dashboard

import "testing"

func TestI24AWholeCommandInASentenceLeadsToThisDaemon(t *testing.T) {
	t.Parallel()
	for line, added := range map[string]string{
		"provision resume --cluster prod":                 " --config 'my site.yaml'",
		"provision cluster health prod":                   " --config 'my site.yaml'",
		"provision resume --cluster prod --config a.yaml": "",
		"provision cluster rotate prod --revert":          "",
		"provision install --reinstall":                   "",
		"talosctl etcd status":                            "",
	} {
		got := commands{"--config", "my site.yaml"}.completeInline("run `" + line + "` now")
		if want := "run `" + line + added + "` now"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
