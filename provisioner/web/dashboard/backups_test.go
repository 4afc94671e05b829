package dashboard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

func TestTheAgeOfTheNewestBackupIsShownAndABadOneNeedsYou(t *testing.T) {
	t.Parallel()
	const command = "provision cluster backup take prod"
	old := moment.Add(-13 * time.Hour)
	for name, test := range map[string]struct {
		status            api.BackupStatus
		overview, cluster string
		needed            bool
	}{
		"recent":    {api.BackupStatus{Newest: moment.Add(-2 * time.Hour)}, "etcd backup 2 h 0 min ago", "taken 2 h 0 min ago", false},
		"overdue":   {api.BackupStatus{Newest: old, Overdue: true}, "13 h 0 min ago overdue", "overdue", true},
		"failing":   {api.BackupStatus{Newest: old, Error: "no space left", FailingSince: moment}, "no space left", "no space left", true},
		"never had": {api.BackupStatus{Error: "NoSuchBucket", FailingSince: moment}, "no etcd backup failing", "no known snapshot", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := prod()
			test.status.Cluster = "prod"
			data.Backups = []api.BackupStatus{test.status}
			p := serve(t, data, nil)
			if said := p.says("/", test.overview); strings.Contains(said, command) != test.needed {
				t.Errorf("want a need: %t; the page says: %s", test.needed, said)
			}
			p.says("/clusters/prod", test.cluster)
		})
	}
}
