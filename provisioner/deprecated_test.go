package provisioner

import "testing"

func TestALimitIsTheMaxFailuresOfARequest(t *testing.T) {
	t.Parallel()
	limit, err := ParseLimit("10%")
	most := Request{MaxFailures: limit}.MaxFailures
	if err != nil || most.String() != "10%" || most.Reached(1, 11) || !most.Reached(1, 10) || (Limit{}).Reached(5, 5) {
		t.Errorf("the limit is %+v, %v", most, err)
	}
	if _, err := ParseLimit("101%"); err == nil {
		t.Error("101% is accepted")
	}
}
