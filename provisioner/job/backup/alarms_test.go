package backup

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/talos"
)

func (r keyed) saveUnder(alarm string, texts ...string) (saved Saved) {
	for _, text := range texts {
		time.Sleep(time.Second)
		saved = must(r.Save(r.t.Context(), Source{RaftIndex: 1, Alarm: alarm}, writing(text)))
	}
	return saved
}

func TestI22ASnapshotUnderAnAlarmNeverDisplacesACleanOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
		r.saveUnder(talos.AlarmCorrupt, "corrupt")
		r.defaultsTo("corrupt")
		r.saveUnder("", "clean 1")
		r.holds("clean 1", "corrupt")
		r.saveUnder("", "clean 2")
		last := r.saveUnder(talos.AlarmNoSpace, "full 1", "full 2", "full 3")
		r.holds("full 3", "full 2", "clean 2", "clean 1")
		r.defaultsTo("clean 2")
		r.schedulesFrom(last.Taken)
		if listed := must(r.List(t.Context()))[0]; listed.Alarm != talos.AlarmNoSpace || len(last.Warnings) != 1 || !strings.Contains(last.Warnings[0], listed.Alarm) {
			t.Errorf("listed %+v, with the warnings %q", listed, last.Warnings)
		}
		r.saveUnder("", "clean 3")
		r.holds("clean 3", "full 3", "full 2", "clean 2")
		r.saveUnder("", "clean 4")
		r.holds("clean 4", "clean 3")
	})
}

func TestTheNameOfASnapshotHasItsAlarm(t *testing.T) {
	t.Parallel()
	const start = "etcd-20260101T000000.000Z"
	for rest, alarm := range map[string]string{
		".snapshot": "", "-g1-i5.snapshot.age": "", "-" + blue + "-g1-i5.snapshot.age": "",
		"-" + blue + "-nospace.snapshot": talos.AlarmNoSpace, "-" + blue + "-g1-i5-corrupt.snapshot.age": talos.AlarmCorrupt,
	} {
		if s, ours := parseName(start + rest); !ours || s.Alarm != alarm {
			t.Errorf("%s is %+v, ours: %t", rest, s, ours)
		}
	}
	for _, rest := range []string{".snapshot.age", "-g1-i5.snapshot", "-g1-i5-mine.snapshot.age"} {
		if _, ours := parseName(start + rest); ours {
			t.Errorf("%s would be pruned", rest)
		}
	}
}

// alarmList is an etcd that lists alarms. Without any, the list cannot be read.
type alarmList struct {
	live.Talos
	alarms []talos.Alarm
}

func (l alarmList) EtcdAlarms(context.Context, string) ([]talos.Alarm, error) {
	if l.alarms == nil {
		return nil, context.DeadlineExceeded
	}
	return l.alarms, nil
}

func TestACorruptMemberIsNoSourceAndAnyOtherAlarmMarksTheSnapshot(t *testing.T) {
	t.Parallel()
	const full, corrupt = talos.AlarmNoSpace, talos.AlarmCorrupt
	member := func(leader uint64, errs ...string) talos.MemberStatus {
		return talos.MemberStatus{MemberID: 1, Leader: leader, Errors: errs}
	}
	for name, tt := range map[string]struct {
		status talos.MemberStatus
		listed []talos.Alarm
		alarm  string
		err    error
	}{
		"no alarm":                  {member(2), []talos.Alarm{}, "", nil},
		"no list":                   {member(2), nil, "", nil},
		"another is full":           {member(2), []talos.Alarm{{MemberID: 2, Type: full}}, full, nil},
		"another is corrupt":        {member(2), []talos.Alarm{{MemberID: 2, Type: corrupt}, {MemberID: 1, Type: full}}, corrupt, nil},
		"it is corrupt":             {member(2), []talos.Alarm{{MemberID: 2, Type: full}, {MemberID: 1, Type: corrupt}}, "", errCorrupt},
		"it may be the corrupt one": {talos.MemberStatus{}, []talos.Alarm{{MemberID: 1, Type: corrupt}}, "", errCorrupt},
		"only its status tells":     {member(2, "memberID:2 alarm:NOSPACE "), nil, full, nil},
		"etcd blames no member":     {member(2, "alarm:CORRUPT "), nil, corrupt, nil},
		"corrupt without a quorum":  {member(0, "etcdserver: no leader", "memberID:1 alarm:CORRUPT "), nil, "", errCorrupt},
	} {
		e := Etcd{Cluster: &live.Cluster{Clients: live.Clients{
			Talos: func(inventory.Node, func(identity.Facts) error) live.Talos { return alarmList{alarms: tt.listed} },
		}}}
		if source, err := e.admitMember(t.Context(), inventory.Node{}, tt.status); source.Alarm != tt.alarm || !errors.Is(err, tt.err) {
			t.Errorf("%s: %+v, %v", name, source, err)
		}
	}
}
