package talos

import "testing"

func TestAContainerThatTheKubeletHasStoppedHasNotCrashed(t *testing.T) {
	t.Parallel()
	for end, want := range map[containerEnd]bool{
		{0, "Completed"}: false, {1, "Error"}: true, {2, "Error"}: false, {137, "Error"}: false, {137, "OOMKilled"}: true, {143, "Error"}: false,
	} {
		if got := end.crashed(); got != want {
			t.Errorf("%+v has crashed: %t, want %t", end, got, want)
		}
	}
}
