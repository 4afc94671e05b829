package discovery

import "testing"

func TestAValueIsReplacedAndEverythingElseStays(t *testing.T) {
	t.Parallel()
	ip, role := Field{"ip", []string{"10.0.0.2"}}, Field{"labels.role", []string{"worker"}}
	for _, tt := range []struct {
		before string
		field  Field
		want   string
	}{
		{"ip: 10.0.0.1   # top\nserial: S\n", ip, "ip: 10.0.0.2   # top\nserial: S\n"},
		{"\ufeff'ip': \"10.0.0.1\"\r\n", ip, "\ufeff'ip': 10.0.0.2\r\n"},
		{"ip:\nserial: S", ip, "ip: 10.0.0.2\nserial: S"},
		{"", ip, "ip: 10.0.0.2\n"},
		{"labels: {hall: süd, role: controlplane}\n", role, "labels: {hall: süd, role: worker}\n"},
		{"labels:\n    rack: r1\n", role, "labels:\n    role: worker\n    rack: r1\n"},
		{"vlan: 12\n", Field{Name: "vlan"}, "vlan: null\n"},
		{"bond:\n  members:\n  - a\n  - b\n  mode: x\n", Field{"bond.members", []string{"c", "d"}}, "bond:\n  members: [c, d]\n  mode: x\n"},
	} {
		if got, err := setFields([]byte(tt.before), []Field{tt.field}); err != nil || string(got) != tt.want {
			t.Errorf("%q became %q, want %q; error %v", tt.before, got, tt.want, err)
		}
	}
	if got, err := setFields([]byte("ip: &a 10.0.0.1\nntp: *a\n"), []Field{ip}); err == nil {
		t.Errorf("a value that another key uses was replaced: %q", got)
	}
}

func FuzzSetFields(f *testing.F) {
	f.Add("ip: 1 # a\nlabels: {role: b}\n", "worker")
	f.Fuzz(func(t *testing.T, before, value string) {
		fields := []Field{{"ip", []string{value}}, {"labels.role", []string{value}}}
		after, err := setFields([]byte(before), fields)
		if err != nil {
			return
		}
		if err := verify(after, after, fields); err != nil {
			t.Errorf("%q became %q, which lacks %q", before, after, value)
		}
	})
}
