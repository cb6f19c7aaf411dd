//go:build long

package link

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
)

var (
	input   = partition.ID{Topic: "orders"}
	results = partition.ID{Topic: "invoices"}
	journal = partition.ID{Topic: "sluice.state.a.c"}
)

// second is a time of the tests' clock.
func second(n int64) time.Time { return time.Unix(1_000_000+n, 0) }

func cutAt(ends offsets) consistent.Cut[partition.ID] {
	return consistent.Cut[partition.ID]{Ends: ends}
}

// copiedTo is a copy that has just been compared with its source.
func copiedTo(now int64, ends offsets) copyState {
	s := copyState{second(now), map[partition.ID]replicaReport{}}
	for id, end := range ends {
		s.reports[id] = replicaReport{ID: id, Stable: end, End: end, Progress: progress{Checked: true}}
	}
	return s
}

// wantError requires an error with text, or none if text is "".
func wantError(t *testing.T, what string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want %q", what, err, text)
	}
}

func TestPositionsAndTrimsWaitForTheResultsAndThePointForThePositions(t *testing.T) {
	var q checkpoints
	c := &checkpoint{at: second(1), whole: true, Cut: cutAt(offsets{input: 9, results: 20})}
	c.Starts, c.Positions = offsets{input: 9}, offsets{journal: 3}
	q.add(c)
	wantEqual(t, "due while a result is missing", q.step(copiedTo(2, offsets{input: 9, results: 19})), nil)

	copied := copiedTo(3, offsets{input: 9, results: 20})
	wantEqual(t, "due with all results", q.step(copied), c)
	wantEqual(t, "releases", c.releases(copied), []release{{ID: input, Start: 9}, {ID: journal, End: 3}})
	q.done(c, copied)
	wantEqual(t, "point without the positions", q.point, time.Time{})

	q.step(copiedTo(4, offsets{input: 9, results: 20, journal: 3}))
	wantEqual(t, "point", q.point, second(1))
}

func TestACheckpointWaitsFor(t *testing.T) {
	checked := progress{Checked: true}
	for name, c := range map[string]struct {
		report     replicaReport
		committing bool
		want       string
	}{
		"a marker that may be on its way": {replicaReport{Stable: 2, End: 5, Progress: checked}, true, "is open"},
		"no transaction that is ongoing":  {replicaReport{Stable: 2, End: 5, Progress: checked}, false, ""},
		"a log that has diverged":         {replicaReport{End: 9, Progress: progress{Checked: true, Diverged: true}}, false, "match"},
		"a comparison after the restart":  {replicaReport{End: 9, Progress: progress{Checked: true, CheckedAgo: 3 * time.Second}}, false, "match"},
		"no source that has died since":   {replicaReport{End: 5, Progress: progress{Checked: true, CheckedAgo: time.Second, Problem: "refused"}}, false, ""},
	} {
		next := checkpoint{since: second(8), Cut: cutAt(offsets{results: 5})}
		next.Committing = c.committing
		wantError(t, name, next.waitsFor(copyState{second(10), map[partition.ID]replicaReport{results: c.report}}), c.want)
	}
}

func TestALinkThatAlwaysLagsStillMovesItsPoint(t *testing.T) {
	const behind = 600
	var q checkpoints
	for now := int64(1); now < 10*behind; now++ {
		q.add(&checkpoint{at: second(now), whole: true, Cut: cutAt(offsets{results: now})})
		copied := copiedTo(now, offsets{results: now - behind})
		if c := q.step(copied); c != nil {
			q.done(c, copied)
		}
		age := second(now).Sub(q.point).Seconds()
		if len(q.pending) > checkpointsMax || age < behind || now > behind && age > 1.25*behind {
			t.Fatalf("after %d s with a lag of %d s: the point is %v s old, and %d wait", now, behind, age, len(q.pending))
		}
	}
}

func TestCheckpointsOutliveATopicButNotARestartOfTheSource(t *testing.T) {
	var q checkpoints
	q.sawSource(second(0), 1)
	first := &checkpoint{at: second(1), Cut: cutAt(offsets{input: 1, results: 5})}
	q.add(first)
	q.add(&checkpoint{at: second(2), Cut: cutAt(offsets{input: 2})})
	copied := copiedTo(31, offsets{input: 1})
	wantEqual(t, "due without the deleted topic", q.step(copied), first)
	wantError(t, "after 30 s", q.stalled(copiedTo(30, nil)), "")
	wantError(t, "after 31 s", q.stalled(copied), "orders-0 is copied up to offset 1 of 2")

	q.sawSource(second(32), 2)
	wantEqual(t, "due after the gap of a restore", q.step(copiedTo(33, offsets{input: 1 << 24})), nil)
}
