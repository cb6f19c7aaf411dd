package upload

import (
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/tierstore"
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
	return situation{writable: true, verified: true, mayUpkeep: true, maySweep: true, wait: 5 * time.Minute, tier: free, backup: free}
}

func TestRecordsWaitUnlessTheyAreUrgent(t *testing.T) {
	var s schedule
	is := idleLeader()
	want(t, "idle", s.upload(is, noon.Add(-time.Hour)), noAction)
	is.tier.records = true
	want(t, "new records", s.upload(is, noon), noAction)
	want(t, "almost an interval later", s.upload(is, noon.Add(is.wait-1)), noAction)
	want(t, "an interval later", s.upload(is, noon.Add(is.wait)), uploadTier)
	s.tier.uploaded(noon.Add(is.wait))
	want(t, "more records", s.upload(is, noon.Add(is.wait)), noAction)
	is.backup.records, is.backup.urgent = true, true
	want(t, "a demand", s.upload(is, noon.Add(is.wait)), uploadBackup)
	is.backup.mayUpload = false
	want(t, "a backoff", s.upload(is, noon.Add(is.wait)), noAction)
}

func TestANodeWithAnotherStoreOnlySwitchesTieringOff(t *testing.T) {
	var s schedule
	is := idleLeader()
	is.verified, is.tier.records, is.tier.urgent, is.tier.trim = false, true, true, true
	want(t, "records", s.upload(is, noon), noAction)
	want(t, "expired objects", s.upkeep(is, noon), noAction)
	is.switchedOff = true
	want(t, "switched off", s.upkeep(is, noon), switchOff)
	is.writable = false
	want(t, "fenced", s.upkeep(is, noon), noAction)
}

func TestSweepsFollowElectionsTakeOversAndUploads(t *testing.T) {
	var s schedule
	is := idleLeader()
	is.orphans.owned, is.backup = 1, backlog{}
	var minutes []int
	for minute := range 5000 {
		now := noon.Add(time.Duration(minute) * time.Minute)
		switch minute {
		case 100, 110:
			s.tier.uploaded(now)
		case 2000:
			is.orphans.owned++
		case 3000:
			is.orphans.drops++
		}
		if s.sweep(is, now) == sweepTier {
			minutes = append(minutes, minute)
			var found tierstore.Findings
			if minute == 1540 {
				found.Missing = []tierstore.Span{{}}
			}
			s.tier.swept(now, found)
		}
	}
	want(t, "sweeps", minutes, []int{0, 1, 1540, 1541, 2000, 2001, 3000, 3001})
}

func TestUploadWait(t *testing.T) {
	want(t, "segment.ms", uploadWait("a", time.Hour, time.Minute, false), time.Minute)
	want(t, "a tiny segment.ms", uploadWait("a", time.Hour, 1, false), time.Second)
	want(t, "a full disk", uploadWait("a", time.Hour, 0, true), time.Second)
	want(t, "schemas", uploadWait("_schemas", time.Hour, 0, false), 0)
}

func TestTheRequestsOfSweepsDoNotGrowWithAge(t *testing.T) {
	const days = 1000
	for _, files := range []int{10, 8640, 105_120} {
		var timers timers
		pages, requests := files/listPageFiles+1, 0
		for hour := range 24 * days {
			now := noon.Add(time.Duration(hour) * time.Hour)
			if timers.uploaded(now); timers.sweepDue(now) {
				requests += pages
				timers.swept(now, tierstore.Findings{Files: files})
			}
		}
		if requests < days*9/10 || requests > days+pages {
			t.Errorf("%d files are listed with %d requests in %d days, want one a day", files, requests, days)
		}
	}
}

func TestAFailureDuringASweepGetsAnother(t *testing.T) {
	var timers timers
	timers.needSweep(noon.Add(time.Second))
	timers.swept(noon, tierstore.Findings{Files: 10 * listPageFiles})
	want(t, "within the pause", timers.sweepDue(noon.Add(9*time.Minute)), false)
	want(t, "after it", timers.sweepDue(noon.Add(10*time.Minute)), true)
}

func TestANewLeaderUploadsOverdueRecordsBesideItsOtherWork(t *testing.T) {
	var s schedule
	is := idleLeader()
	is.orphans.owned, is.backupUnopened, is.tier.trim = 1, true, true
	is.tier.records, is.tier.since = true, noon.Add(-is.wait)
	var steps []action
	for _, l := range newWorkers() {
		steps = append(steps, l.next(&s, is, noon))
	}
	want(t, "steps", steps, []action{uploadTier, openBackup, trimTier, sweepTier, noAction})
}

func TestATrimWaitsForSeveralObjects(t *testing.T) {
	r := tierstore.Retention{Before: noon.Add(-100 * time.Minute).UnixMilli(), Bytes: 1000}
	want(t, "after a trim", withSlack(r, noon, noon), tierstore.Retention{Before: r.Before - 60_000, Bytes: 1010})
	want(t, "an hour later", withSlack(r, noon.Add(-time.Hour), noon), r)
	want(t, "no limit", withSlack(tierstore.Retention{Bytes: math.MaxInt64}, noon, noon).Bytes, math.MaxInt64)
}
