package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhereTheAdminPlaneListens(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name     string
		config   Admin
		address  string
		optional bool
		err      string // "" when it is good
	}{
		{"nothing said", Admin{}, "127.0.0.1:9090", true, ""},
		{"off", Admin{Listen: "none"}, "", false, ""},
		{"on loopback", Admin{Listen: "127.0.0.1:9090"}, "127.0.0.1:9090", false, ""},
		{"elsewhere", Admin{Listen: ":9090", CertFile: "c", KeyFile: "k", TokenFile: "t"}, ":9090", false, ""},
		{"elsewhere in clear", Admin{Listen: ":9090", TokenFile: "t"}, ":9090", false, "admin.certFile and keyFile"},
		{"no address", Admin{Listen: "off"}, "off", false, "admin.listen off"},
		{"readers without an authority", Admin{Readers: []string{"alice"}}, "127.0.0.1:9090", true, "admin.clientCAFile"},
		{"admins without an authority", Admin{Listen: "none", Admins: []string{"alice"}}, "", false, "admin.clientCAFile"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			if address, optional := test.config.Address(); address != test.address || optional != test.optional {
				t.Errorf("it listens at %q, optional: %t; want %q, %t", address, optional, test.address, test.optional)
			}
			err := test.config.check()
			if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
				t.Errorf("the check says %v; want %q", err, test.err)
			}
		})
	}
	file := filepath.Join(t.TempDir(), "provision.yaml")
	if err := os.WriteFile(file, []byte("admin: {listen: '127.0.0.1:1'}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file, Overrides{})
	if err != nil || c.Admin.Listen != "127.0.0.1:1" {
		t.Errorf("the file says %q, %v", c.Admin.Listen, err)
	}
}
