package talos

import (
	"strings"
	"testing"
	"time"
)

func TestAFailureHasSurvivedABootOnlyIfTheLogShowsIt(t *testing.T) {
	t.Parallel()
	const ready = `2026-12-29T23:59:30.000Z INFO machine is running and ready {"controller": "runtime.MachineStatusController"}` + "\n"
	early, late := logOf("5 start", "5.1 fail"), logOf("400 start", "400.1 fail")
	other := strings.ReplaceAll(late, "maxPod", "other")
	same, changed := configHistory{unchanged: true}, configHistory{applied: logStart.Add(time.Minute)}
	for name, c := range map[string]struct {
		log         string
		config      configHistory
		ready, want bool
	}{
		"since the boot":                            {early + ready + late, same, true, true},
		"with a varying message":                    {early + ready + other, same, true, true},
		"through a config change":                   {early + ready + late, changed, true, true},
		"since the log begins":                      {"of a line}\n" + early + late, same, true, true},
		"never ready":                               {early + late, same, false, false},
		"after the boot":                            {ready + late, same, true, false},
		"again after a recovery":                    {early + logOf("6 start") + ready + logOf("400 fail"), same, true, false},
		"differently with a new config":             {early + ready + other, changed, true, false},
		"by a change before it was ready":           {early + ready + late, configHistory{applied: logStart}, true, false},
		"perhaps by a change that the log has lost": {early + late, changed, true, false},
		"within a log that has lost the boot":       {logOf("0 start") + late, same, true, false},
	} {
		if got := failsSinceBoot(c.log, "k8s.KubeletSpecController", c.config, c.ready); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
