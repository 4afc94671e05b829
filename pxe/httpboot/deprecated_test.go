package httpboot

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/pxe/assets"
)

func TestArgumentsAndLocalBootMethodsAreChecked(t *testing.T) {
	t.Parallel()
	if good, bad := CheckArgs("console=ttyS0 quiet"), CheckArgs("quiet || reboot"); good != nil || bad == nil {
		t.Errorf("good arguments: %v; bad ones: %v", good, bad)
	}
	if got := LocalBootMethods(); !slices.Equal(got, []string{"auto", "exit0", "exit1", "http404", "poweroff", "sanboot"}) {
		t.Errorf("the methods are %q", got)
	}
	for method, known := range map[string]bool{"": true, "sanboot": true, "exit": false} {
		if err := CheckLocalBoot(method); (err == nil) != known {
			t.Errorf("%q: %v", method, err)
		}
	}
}

func TestScriptsNameTheGivenBaseURL(t *testing.T) {
	t.Parallel()
	c := dial(t, start(t, Options{Director: director{"A1": installed("")}, BaseURL: func(*http.Request) string { return "http://192.0.2.1:81" }}))
	for _, path := range []string{"/autoexec.ipxe", "/boot.ipxe", "/boot.ipxe?serial=A1"} {
		if got := c.do("GET " + path); !strings.Contains(got.body, " http://192.0.2.1:81/") {
			t.Errorf("%s:\n%s", path, got.body)
		}
	}
}

func TestOnlyAnAllowedFileIsFetchedForAClient(t *testing.T) {
	t.Parallel()
	const content = "\x00\x01\x02\x03"
	factory := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, content) }))
	defer factory.Close()
	cache, err := assets.New(assets.Options{Dir: t.TempDir(), Factory: factory.URL})
	if err != nil {
		t.Fatal(err)
	}
	allowed, other := assets.Kernel(schematic, "v1.13.9", "amd64"), assets.Kernel(schematic, "v1.13.8", "amd64")
	c := dial(t, start(t, Options{Assets: cache, Allow: func(r assets.Ref) bool { return r == allowed }}))
	if got := c.do("GET /image/" + allowed.String()); got.body != content {
		t.Errorf("the allowed file: %s %q", got.status, got.body)
	}
	if got := c.do("GET /image/" + other.String()); got.status != "404 Not Found" {
		t.Errorf("another file: %s", got.status)
	}
}
