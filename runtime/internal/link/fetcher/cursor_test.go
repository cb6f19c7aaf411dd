//go:build long

package fetcher

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

var standbyLink = linkmeta.Link{Name: "main", LinkSettings: linkapi.LinkSettings{Standby: true}}

func mirrorNamed(topic string) mirror.Topic {
	m := linkmeta.Mirror{ID: controller.TopicID{1}, Link: "main", Topic: topic, Origin: "east", Created: second(0).UnixMilli()}
	m.State = linkapi.Mirroring
	return mirror.Topic{Mirror: m, Partitions: 1}
}

func rulesOf(topic string) followRules {
	return followRules{link: standbyLink, mirror: mirrorNamed(topic), limit: math.MaxInt64, tombstones: time.Minute}
}

// batchAt has one record, which was written at the second of its offset.
func batchAt(t *testing.T, offset record.Offset, value string) record.Batch {
	events := record.NewSlab(64)
	defer events.Release()
	events.SetTime(second(int64(offset)).UnixMilli())
	events.Append([]byte(value))
	b, err := events.Encode(nil, record.None)
	if err != nil {
		t.Fatal(err)
	}
	record.SetBaseOffset(b, offset)
	record.SetLeaderEpoch(b, 1)
	return b
}

func TestAFollowerGoesOnOnlyWhereTheSourceContinuesItsLog(t *testing.T) {
	last, gap := batchAt(t, 9, "a"), record.Blank(5, 1<<24, 1)
	for name, c := range map[string]struct {
		theirs           record.Batch
		compacted, stale bool
		want             string
	}{
		"the same batch":                {last, false, true, ""},
		"another batch":                 {batchAt(t, 9, "b"), false, false, "other records at offset 9"},
		"a shorter log":                 {batchAt(t, 8, "a"), false, false, "ends at offset 9"},
		"the gap of a restore":          {gap, false, false, "only here"},
		"that gap in a compacted topic": {gap, true, true, "only here"},
		"compaction":                    {batchAt(t, 12, "a"), true, false, ""},
	} {
		f, rules := cursor{next: 10, last: last}, rulesOf("orders")
		rules.compacted = c.compacted
		step, err := f.answered(second(1), rules, fetched{offset: 9, end: int64(c.theirs.LastOffset()) + 1, batches: []record.Batch{c.theirs}})
		if step.explain {
			err = f.checkMissing(mirror.Staleness{Records: c.stale}, 1<<24)
		}
		wantError(t, name, err, c.want)
	}
}

func TestAFollowerLeavesTrimsAndPositionsToCheckpoints(t *testing.T) {
	got := fetched{offset: 10, start: 10, end: 12, batches: []record.Batch{batchAt(t, 10, "a"), batchAt(t, 11, "b")}}
	for name, c := range map[string]struct {
		topic      string
		standby    bool
		limit      int64
		start, end record.Offset
	}{
		"a plain mirror":      {"orders", false, math.MaxInt64, 10, 12},
		"a standby":           {"orders", true, math.MaxInt64, 0, 12},
		"consumed input":      {"app-repartition", false, math.MaxInt64, 0, 12},
		"positions that wait": {journal.Topic, true, 10, 0, 10},
		"a released snapshot": {journal.Topic, true, 11, 10, 11},
	} {
		f, rules := cursor{next: 10}, rulesOf(c.topic)
		rules.link.Standby, rules.limit = c.standby, c.limit
		step, err := f.answered(second(1), rules, got)
		wantError(t, name, err, "")
		wantEqual(t, name, []any{step.start, step.end, step.limited}, []any{c.start, c.end, c.end < 12})
	}
}

func TestAFollowerThatTheLogStartHasOvertakenDeletesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		topic     string
		skipGaps  bool
		staleness mirror.Staleness
		want      string
	}{
		"retention":                       {"orders", false, mirror.Staleness{}, "--skip-gaps"},
		"retention, with --skip-gaps":     {"orders", true, mirror.Staleness{}, ""},
		"a log channel":                   {"sluice.channel.a.c", false, mirror.Staleness{}, ""},
		"an old backup that has expired":  {"orders", true, restores(5, 20), "only here"},
		"a whole backup that has expired": {"orders", true, restores(10, 20), ""},
	} {
		f, rules := cursor{stable: 10, next: 10, last: batchAt(t, 9, "a")}, rulesOf(c.topic)
		rules.link.SkipGaps = c.skipGaps
		step, err := f.refused(rules, c.staleness, 20, 30)
		wantError(t, name, err, c.want)
		wantEqual(t, name+": clear", step.clear, false)
	}
}

func TestADeletedLeadingGapIsNoLoss(t *testing.T) {
	rules := rulesOf("orders")
	rules.first = 20
	for start, want := range map[int64]string{20: "", 25: "the source deleted offsets 20 to 24 before they were copied"} {
		step, err := new(cursor).refused(rules, mirror.Staleness{}, start, 30)
		wantError(t, "an empty copy", err, "")
		wantEqual(t, "the finding", step.gap, want)
	}
}

func TestAFollowerComparesAgainAfterAPauseAndBacksOff(t *testing.T) {
	f, rules := cursor{next: 10}, rulesOf("orders")
	rules.compacted = true
	f.appended(second(0), cluster.Route{}, appendStep{caughtUp: true})
	wantEqual(t, "compare after 10 s", f.mustCompare(second(10), cluster.Route{}), false)
	wantEqual(t, "compare after 11 s", f.mustCompare(second(11), cluster.Route{}), true)
	wantEqual(t, "compare with a new leader", f.mustCompare(second(1), cluster.Route{Epoch: 1}), true)

	thin := []record.Batch{batchAt(t, 12, "a")}
	wantEqual(t, "missed deletes after 59 s", f.mayHaveMissedDeletes(second(59), rules, thin), false)
	wantEqual(t, "missed deletes after 60 s", f.mayHaveMissedDeletes(second(60), rules, thin), true)

	for _, c := range [][2]int64{{0, 0}, {4, 5}, {100, 103}} {
		f.failed(second(c[0]), errors.New("refused"))
		wantEqual(t, "retry", f.retryAt, second(c[1]).Add(cluster.PollEvery))
	}
}

func TestAFollowerWithOnlyAGapGoesOnAfterARestoreOfItsSource(t *testing.T) {
	marker := partitionlog.AppendMarker(nil, -1, -1, partitionlog.Marker{Commit: true}, -1)
	record.SetBaseOffset(marker, 9)
	record.SetLeaderEpoch(marker, 1001)
	f := cursor{next: 10, last: marker}
	step, err := f.answered(second(1), rulesOf("orders"), fetched{offset: 9, end: 100, batches: []record.Batch{record.Blank(0, 100, 2002)}})
	wantError(t, "a longer gap", err, "")
	wantEqual(t, "a longer gap", []any{step.explain, step.caughtUp}, []any{false, true})
}

func TestARestoredSourceMayCompactWhatItHadAtTheBranch(t *testing.T) {
	f := cursor{next: 10, last: batchAt(t, 9, "a")}
	wantError(t, "before the branch", f.checkMissing(restores(10, 20), 0), "")
	wantError(t, "after it", f.checkMissing(restores(8, 20), 1<<24), "only here")
	wantError(t, "between two restores", f.checkMissing(restores(2, 4, 10, 12), 0), "")
	wantError(t, "lost by the second", f.checkMissing(restores(2, 4, 8, 12), 1<<24), "only here")
	wantError(t, "lost by the first", f.checkMissing(restores(8, 10, 12, 14), 1<<24), "only here")
	wantError(t, "from an original that went on", f.checkMissing(restores(2, 4), 1<<24), "only here")

	beside := restores(2, 4, 10, 12)
	beside.FollowedAt = second(8)
	wantError(t, "from an original that went on between two", f.checkMissing(beside, 1<<24), "only here")
	caughtUp := restores(2, 4)
	caughtUp.Branches[0].CaughtUp = second(10)
	wantError(t, "from the tier, after the files", f.checkMissing(caughtUp, 0), "")
}

// restores takes pairs of seconds: up to when a restore has the state, and when it began.
func restores(seconds ...int64) mirror.Staleness {
	followed := lineage.Founded("east")
	source := followed
	for pair := range slices.Chunk(seconds, 2) {
		source = source.Begin(fmt.Sprint(pair), lineage.Restore, second(pair[0]), second(pair[1]), 0)
	}
	return mirror.StalenessOf(linkmeta.Source{Lineage: followed}, linkmeta.Export{Lineage: source})
}

func TestALogThatHasCaughtUpGetsATurnUntilItIsCompared(t *testing.T) {
	c := cursor{next: 16, last: record.Blank(15, 16, 0)}
	wantEqual(t, "before the comparison", c.needsRecords(16, 16), true)
	c.appended(time.Time{}, cluster.Route{}, appendStep{})
	wantEqual(t, "after it", c.needsRecords(16, 16), false)
	wantEqual(t, "behind", c.needsRecords(16, 17), true)
}
