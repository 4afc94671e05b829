package bmcaddr

import (
	"errors"
	"regexp"
	"testing"
)

func TestAnAddressIsJudgedForTheInventory(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]struct {
		url, system string
		err         error
	}{
		"fd00::1":                           {url: "https://[fd00::1]"},
		"IPMI://bmc-1":                      {url: "ipmi://bmc-1"},
		"http://127.0.1.1:8000":             {url: "http://127.0.1.1:8000"},
		"http://[::1]:8000/":                {url: "http://[::1]:8000"},
		"http://localhost/redfish/v1/":      {url: "http://localhost"},
		"https://b/redfish/v1/Systems/vm-1": {url: "https://b", system: "vm-1"},
		"http://10.0.0.1:8000":              {err: ErrUnencrypted},
		"http://localhost.example":          {err: ErrUnencrypted},
		"http://127.0.0.1@10.0.0.1":         {err: ErrCredentials},
		"https://b/redfish/v1/Managers/1":   {err: ErrPath},
		"root:hunter2":                      {err: ErrMalformed},
	} {
		got, err := ParseStrict(text)
		if !errors.Is(err, want.err) || got.String() != want.url || got.System != want.system {
			t.Errorf("%s is %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestIPMIIsProposedAtItsOwnPortAndOnlyInPlaceOfRedfish(t *testing.T) {
	t.Parallel()
	proposed := regexp.MustCompile(`ipmi://[^,]+`)
	for address, want := range map[string]string{"https://b:8443": "ipmi://b", "fd00::1": "ipmi://[fd00::1]", "ipmi://b": ""} {
		if got := proposed.FindString(RemedyWithoutIdentity(address)); got != want {
			t.Errorf("%s: proposed %q, want %q", address, got, want)
		}
	}
}

func TestEveryPrintedFingerprintIsReadBack(t *testing.T) {
	t.Parallel()
	for first := range byte(255) {
		want := Fingerprint{first + 1, 0xff}
		if got, ok := ParseFingerprint(want.String()); !ok || got != want {
			t.Errorf("%s is read as %s, %t", want, got, ok)
		}
	}
}
