package tiering

import (
	"reflect"
	"testing"
	"time"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func want[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func idleLeader() situation {
	free := backlog{mayUpload: true, mayMaintain: true}
	return situation{writable: true, verified: true, wait: 5 * time.Minute, tier: free, backup: free}
}

func TestRecordsWaitUnlessTheyAreUrgent(t *testing.T) {
	var s schedule
	is := idleLeader()
	want(t, "idle", s.step(is, noon.Add(-time.Hour)), noAction)
	is.tier.records = true
	want(t, "new records", s.step(is, noon), noAction)
	want(t, "almost an interval later", s.step(is, noon.Add(is.wait-1)), noAction)
	want(t, "an interval later", s.step(is, noon.Add(is.wait)), uploadTier)
	s.tier.uploaded(noon.Add(is.wait))
	want(t, "more records", s.step(is, noon.Add(is.wait)), noAction)
	is.backup.records, is.backup.urgent = true, true
	want(t, "a demand", s.step(is, noon.Add(is.wait)), uploadBackup)
	is.backup.mayUpload = false
	want(t, "a backoff", s.step(is, noon.Add(is.wait)), noAction)
}

func TestANodeWithAnotherStoreOnlySwitchesTieringOff(t *testing.T) {
	var s schedule
	is := idleLeader()
	is.verified, is.tier.records, is.tier.urgent, is.tier.upkeep = false, true, true, true
	want(t, "records", s.step(is, noon), noAction)
	is.switchedOff = true
	want(t, "switched off", s.step(is, noon), switchOff)
	is.writable = false
	want(t, "fenced", s.step(is, noon), noAction)
}

func TestSweepsFollowElectionsTakeOversAndUploads(t *testing.T) {
	var s schedule
	is := idleLeader()
	is.hasTier, is.owned, is.backup = true, 1, backlog{}
	var minutes []int
	for minute := range 1000 {
		now := noon.Add(time.Duration(minute) * time.Minute)
		switch minute {
		case 100, 110:
			s.tier.uploaded(now)
		case 500:
			is.owned++
		}
		if s.step(is, now) == maintainTier {
			minutes = append(minutes, minute)
			s.tier.swept(now, minute == 160)
		}
	}
	want(t, "sweeps", minutes, []int{0, 1, 160, 161, 500, 501})
}

func TestUploadWait(t *testing.T) {
	want(t, "segment.ms", uploadWait("a", time.Hour, time.Minute, false), time.Minute)
	want(t, "a tiny segment.ms", uploadWait("a", time.Hour, 1, false), time.Second)
	want(t, "a full disk", uploadWait("a", time.Hour, 0, true), time.Second)
	want(t, "schemas", uploadWait("_schemas", time.Hour, 0, false), 0)
}

func TestADeletedTopicIsPurgedUntilNoUploadCanArrive(t *testing.T) {
	var seconds []float64
	for p, last := (purge{next: noon}), false; !last; p, last = p.after(p.next) {
		seconds = append(seconds, p.next.Sub(noon).Seconds())
	}
	want(t, "purges", seconds, []float64{0, 1, 3, 7, 15, 31, 60})
}
