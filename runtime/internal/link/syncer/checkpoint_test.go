//go:build long

package syncer

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

var (
	input   = partition.ID{Topic: "orders"}
	results = partition.ID{Topic: "invoices"}
	journal = partition.ID{Topic: "sluice.state.a.c"}
)

func cutAt(ends cluster.Offsets) consistent.Cut[partition.ID] {
	return consistent.Cut[partition.ID]{Ends: ends}
}

// copiedTo is a copy that has just been compared with its source.
func copiedTo(now int64, ends cluster.Offsets) copyState {
	s := copyState{second(now), map[partition.ID]session.ReplicaReport{}}
	for id, end := range ends {
		s.Reports[id] = session.ReplicaReport{ID: id, Stable: end, End: end, Progress: session.Progress{Checked: true}}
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
	var q Checkpoints
	c := &Checkpoint{at: second(1), whole: true, Cut: cutAt(cluster.Offsets{input: 9, results: 20})}
	c.Starts, c.Positions = cluster.Offsets{input: 9}, cluster.Offsets{journal: 3}
	q.add(c)
	wantEqual(t, "due while a result is missing", q.step(copiedTo(2, cluster.Offsets{input: 9, results: 19})), nil)

	copied := copiedTo(3, cluster.Offsets{input: 9, results: 20})
	wantEqual(t, "due with all results", q.step(copied), c)
	wantEqual(t, "releases", c.releases(copied), []session.Release{{ID: input, Start: 9}, {ID: journal, End: 3}})
	q.done(c, copied)
	wantEqual(t, "point without the positions", q.point, time.Time{})

	q.step(copiedTo(4, cluster.Offsets{input: 9, results: 20, journal: 3}))
	wantEqual(t, "point", q.point, second(1))
}

func TestACheckpointWaitsFor(t *testing.T) {
	checked := session.Progress{Checked: true}
	for name, c := range map[string]struct {
		report     session.ReplicaReport
		committing bool
		want       string
	}{
		"a marker that may be on its way": {session.ReplicaReport{Stable: 2, End: 5, Progress: checked}, true, "is open"},
		"no transaction that is ongoing":  {session.ReplicaReport{Stable: 2, End: 5, Progress: checked}, false, ""},
		"a log that has diverged":         {session.ReplicaReport{End: 9, Progress: session.Progress{Checked: true, Diverged: true}}, false, "match"},
		"a comparison after the restart":  {session.ReplicaReport{End: 9, Progress: session.Progress{Checked: true, CheckedAgo: 3 * time.Second}}, false, "match"},
		"no source that has died since":   {session.ReplicaReport{End: 5, Progress: session.Progress{Checked: true, CheckedAgo: time.Second, Problem: "refused"}}, false, ""},
	} {
		next := Checkpoint{since: second(8), Cut: cutAt(cluster.Offsets{results: 5})}
		next.Committing = c.committing
		wantError(t, name, next.waitsFor(copyState{second(10), map[partition.ID]session.ReplicaReport{results: c.report}}), c.want)
	}
}

func TestALinkThatAlwaysLagsStillMovesItsPoint(t *testing.T) {
	const behind = 600
	var q Checkpoints
	for now := int64(1); now < 10*behind; now++ {
		q.add(&Checkpoint{at: second(now), whole: true, Cut: cutAt(cluster.Offsets{results: now})})
		copied := copiedTo(now, cluster.Offsets{results: now - behind})
		if c := q.step(copied); c != nil {
			q.done(c, copied)
		}
		age := second(now).Sub(q.point).Seconds()
		if len(q.Pending) > checkpointsMax || age < behind || now > behind && age > 1.25*behind {
			t.Fatalf("after %d s with a lag of %d s: the point is %v s old, and %d wait", now, behind, age, len(q.Pending))
		}
	}
}

func TestCheckpointsOutliveATopicButNotARestartOfTheSource(t *testing.T) {
	var q Checkpoints
	q.sawSource(second(0), 1)
	first := &Checkpoint{at: second(1), Cut: cutAt(cluster.Offsets{input: 1, results: 5})}
	q.add(first)
	q.add(&Checkpoint{at: second(2), Cut: cutAt(cluster.Offsets{input: 2})})
	copied := copiedTo(31, cluster.Offsets{input: 1})
	wantEqual(t, "due without the deleted topic", q.step(copied), first)
	wantError(t, "after 30 s", q.stalled(copiedTo(30, nil)), "")
	wantError(t, "after 31 s", q.stalled(copied), "orders-0 is copied up to offset 1 of 2")

	q.sawSource(second(32), 2)
	wantEqual(t, "due after the gap of a restore", q.step(copiedTo(33, cluster.Offsets{input: 1 << 24})), nil)
}
