package backup

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func want[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// leaders are the partitions of a round: one for each topic.
type leaders struct {
	round
	topics  []controller.TopicSpec
	reports map[string]*peer.LeaderReport
	silent  string // the topic whose leader does not answer
}

func newLeaders(names ...string) *leaders {
	l := &leaders{round: newRound(false, newOutages(5*time.Minute)), reports: map[string]*peer.LeaderReport{}}
	for i, name := range names {
		id := controller.TopicID{byte(i)}
		l.topics = append(l.topics, controller.TopicSpec{Name: name, ID: id, Partitions: 1})
		l.reports[name] = &peer.LeaderReport{Place: peer.Place{Topic: id}, Stable: 10, End: 10, Backup: true}
	}
	return l
}

// next returns "done", or else the demands, or else what the round waits for.
func (l *leaders) next(after time.Duration) string {
	reports := map[peer.Place]peer.LeaderReport{}
	for _, r := range l.reports {
		reports[r.Place] = *r
	}
	v := l.step(l.topics, true, reports, func(id partition.ID) bool { return id.Topic == l.silent }, noon.Add(after))
	if v.done {
		return "done"
	}
	var demands []string
	for _, d := range v.demands {
		demands = append(demands, fmt.Sprintf("%s to %d", l.topics[d.Topic[0]].Name, d.To))
	}
	return cmp.Or(strings.Join(demands, ", "), v.waitsFor)
}

func TestPositionsAreNoNewerThanResults(t *testing.T) {
	l := newLeaders("sluice.state.a.c", "results")
	state, results := l.reports["sluice.state.a.c"], l.reports["results"]
	want(t, "first", l.next(0), "sluice.state.a.c to 10")
	state.Stored, state.Stable, state.End = 12, 12, 12
	want(t, "the ends of the same look do not count", l.next(0), "")
	state.Stored, state.Stable, state.End = 15, 15, 15
	results.Start, results.Stable, results.End = 5, 30, 30
	want(t, "second", l.next(0), "results to 30")
	results.Stored, results.Stable, results.End = 30, 99, 99
	want(t, "under load", l.next(0), "done")
	want(t, "the point", l.ranges(l.topics), map[controller.TopicID][]catalog.Range{state.Topic: {{End: 12}}, results.Topic: {{End: 30}}})
}

func TestAPointIncludesATopicThatWasCreatedWhilePositionsWereRead(t *testing.T) {
	l := newLeaders("sluice.state.a.c", "results", "later")
	state, results, all := l.reports["sluice.state.a.c"], l.reports["results"], l.topics
	state.Stored, results.Start = 10, 5
	l.topics = all[:1]
	want(t, "first", l.next(0), "")
	l.topics = all[:2]
	want(t, "second", l.next(0), "results to 10")
	results.Stored = 10
	l.topics = all
	want(t, "with a topic that is newer than the point", l.next(0), "done")
	want(t, "the point, without the late trim", l.ranges(all), map[controller.TopicID][]catalog.Range{state.Topic: {{End: 10}}, results.Topic: {{End: 10}}})
}

func TestATierNeedsNoMarkers(t *testing.T) {
	l := newLeaders("a")
	a := l.reports["a"]
	a.Backup, a.Stable = false, 4
	l.next(0)
	want(t, "open", l.next(0), "a-0 has an open transaction at offset 4")
	a.Stable, a.End = 11, 14
	want(t, "committed", l.next(0), "a to 10")
}

func TestAPointIncludesTheMarkersOfItsTransactions(t *testing.T) {
	l := newLeaders("a")
	a := l.reports["a"]
	a.Stable, a.Stored = 4, 10
	l.next(0)
	want(t, "open", l.next(time.Hour), "a-0 has an open transaction at offset 4")
	a.Stable, a.End = 11, 14
	want(t, "committed", l.next(time.Hour), "a to 14")
}

func TestAStopDoesNotWaitForAnOpenTransaction(t *testing.T) {
	l := newLeaders("a")
	l.final, l.reports["a"].Stable = true, 4
	want(t, "first", l.next(0), "a to 10")
	l.reports["a"].Stored = 10
	l.next(0)
	want(t, "its marker may be on the way", l.next(markerWait-1), "a-0 has an open transaction at offset 4")
	want(t, "later", l.next(markerWait), "done")
}

func TestAPointNeedsEveryPartitionThatExists(t *testing.T) {
	l := newLeaders("a", "b")
	l.reports["a"].Stored = 10
	delete(l.reports, "b")
	want(t, "offline", l.next(time.Hour), "b-0 has no leader that answers")
	l.topics = l.topics[:1]
	l.next(time.Hour)
	want(t, "deleted", l.next(time.Hour), "done")
}

func TestAPointGoesOnWithoutAPartitionThatStaysOffline(t *testing.T) {
	l := newLeaders("a", "b")
	b := l.reports["b"]
	l.reports["a"].Stored, b.Stored = 10, 10
	again := func() { l.round = newRound(false, l.outages) }
	delete(l.reports, "b")
	l.next(0)
	want(t, "it may be an election", l.next(offlineWaitMax-1), "b-0 has no leader that answers")
	l.next(offlineWaitMax)
	l.reports["b"] = b
	want(t, "it is back too late for this point", l.next(offlineWaitMax), "done")
	want(t, "the point lacks", catalog.DescribeOffline(l.offline(l.topics)), "b-0")

	again()
	delete(l.reports, "b")
	want(t, "another outage", l.next(time.Hour), "b-0 has no leader that answers")
	again()
	l.next(2 * time.Hour)
	want(t, "a later round does not wait again", l.next(2*time.Hour), "done")
}

func TestAPointWaitsForAPartitionThatTakesRecordsButIsNotUploaded(t *testing.T) {
	l := newLeaders("a")
	delete(l.reports, "a")
	l.silent = "a" // as on a node that was started without --tier
	l.next(0)
	want(t, "a day later", l.next(24*time.Hour), "a-0 has no leader that answers")
	l.silent = ""
	want(t, "its outage begins only now", l.next(25*time.Hour), "a-0 has no leader that answers")
}

func TestACoordinatorThatIsAloneInItsISRIsOffline(t *testing.T) {
	three := []int32{1, 2, 3}
	want(t, "one of three", hasQuorum([]int32{1}, three), false)
	want(t, "two of three", hasQuorum([]int32{1, 3}, three), true)
	want(t, "one of one", hasQuorum([]int32{1}, []int32{1}), true)
	want(t, "it has yet to tell", hasQuorum(nil, three), true)
}

func TestAPointDoesNotWaitForATransactionWithoutACoordinator(t *testing.T) {
	l := newLeaders("a")
	l.uncoordinated, l.reports["a"].Stable, l.reports["a"].Stored = true, 4, 10
	l.next(0)
	want(t, "its marker may be on the way", l.next(markerWait-1), "a-0 has an open transaction at offset 4")
	want(t, "later", l.next(markerWait), "done")
}

func TestAPointKeepsWhatTheLastHadOfOfflinePartitions(t *testing.T) {
	group := func(name string, offset int64) catalog.Group {
		return catalog.Group{Group: coordinated.Group{Name: name, Offsets: []coordinated.Offset{{Offset: offset}}}}
	}
	last := catalog.Catalog{Groups: []catalog.Group{group("away", 1), group("here", 1)}}
	last.Point = catalog.Point{At: noon, Topics: map[controller.TopicID][]catalog.Range{{}: {{Start: 2, End: 7}, {End: 7}}}, TransactionalIDs: []string{"away"}}
	for hours := range time.Duration(2) {
		point := catalog.Point{At: noon.Add((hours + 1) * time.Hour), Topics: map[controller.TopicID][]catalog.Range{{}: {{}, {End: 9}}}, TransactionalIDs: []string{"here"}}
		point.Offline = []catalog.Offline{{Name: "a-0"}, {Topic: controller.TopicID{1}, Name: "__consumer_offsets-0"}, {Topic: controller.TopicID{2}, Name: "__transaction_state-0"}}
		next, changed := nextCatalog(last, catalog.Catalog{}, &sample{point: &point, groups: []catalog.Group{group("here", 2)}})
		want(t, "changed", changed, hours == 0)
		want(t, "ranges", next.Point.Topics[controller.TopicID{}], []catalog.Range{{Start: 2, End: 7}, {End: 9}})
		want(t, "groups", next.Groups, []catalog.Group{group("here", 2), group("away", 1)})
		want(t, "ids", next.Point.TransactionalIDs, []string{"away", "here"})
		want(t, "since", next.Point.Offline[0].Since, noon)
		last = next
	}
}

func TestBackupsAreTrimmedOnlyToThePoint(t *testing.T) {
	point := catalog.Point{Topics: map[controller.TopicID][]catalog.Range{{}: {{Start: 5}}}}
	want(t, "demands", trims(point, map[peer.Place]peer.LeaderReport{{}: {Start: 9, Backup: true}}), []peer.Demand{{Keep: 5}})
	want(t, "again", trims(point, map[peer.Place]peer.LeaderReport{{}: {Start: 9, Backup: true, BackupStart: 5}}), nil)
}

func TestEffortDue(t *testing.T) {
	due := func(point, tried time.Duration) effort {
		return effortDue(noon.Add(-point), noon.Add(-tried), noon, 5*time.Minute)
	}
	want(t, "fresh", due(time.Second, time.Second), noRound)
	want(t, "after a minute", due(time.Minute, time.Minute), passive)
	want(t, "after an interval", due(5*time.Minute, retry.PollMax), regular)
	want(t, "after a failure", due(time.Hour, time.Second), noRound)
	want(t, "after the clock was set back", due(-time.Hour, retry.PollMax), regular)
}

func TestAnOldPointIsUnhealthy(t *testing.T) {
	p := points{since: noon, at: noon, waitsFor: "why"}
	want(t, "in time", p.overdue(5*time.Minute, noon.Add(16*time.Minute)), nil)
	want(t, "late", fmt.Sprint(p.overdue(5*time.Minute, noon.Add(17*time.Minute))), "there has been none for 17m0s: why")
	p.since = noon.Add(time.Hour)
	want(t, "after a start", p.overdue(5*time.Minute, p.since), nil)
}

func TestNextCatalog(t *testing.T) {
	described := catalog.Catalog{Topics: []controller.TopicSpec{{Name: "a"}}}
	found := func(at time.Time, end record.Offset) *sample {
		point := catalog.Point{At: at, Topics: map[controller.TopicID][]catalog.Range{{}: {{End: end}}}}
		return &sample{point: &point, highWatermarks: map[controller.TopicID][]record.Offset{{}: {end}}}
	}
	last, _ := nextCatalog(catalog.Catalog{}, described, found(noon, 1))
	last.Point.Sequence = 3
	next, changed := nextCatalog(last, described, found(noon.Add(time.Hour), 1))
	want(t, "idle", []any{changed, next.Point.At, next.Point.Sequence}, []any{false, noon.Add(time.Hour), int64(3)})
	next, changed = nextCatalog(last, described, found(noon, 2))
	want(t, "new records", []any{changed, next.Point.Sequence}, []any{true, int64(0)})
	next, _ = nextCatalog(last, described, &sample{highWatermarks: map[controller.TopicID][]record.Offset{{}: {-1, -1}}})
	want(t, "the ends without leaders", next.HighWatermarks["a"], []record.Offset{1, -1})
	described.Backup, described.Topics = true, []controller.TopicSpec{{Name: "a", ID: controller.TopicID{1}}}
	next, _ = nextCatalog(last, described, found(noon, 1))
	want(t, "a point from before the backup", next.Point.At, time.Time{})
	want(t, "the ends of an earlier topic", len(next.HighWatermarks), 0)
}

func TestADeletedTopicIsPurgedUntilNoUploadCanArrive(t *testing.T) {
	var seconds []float64
	for p, last := (purge{next: noon}), false; !last; p, last = p.after(p.next) {
		seconds = append(seconds, p.next.Sub(noon).Seconds())
	}
	want(t, "purges", seconds, []float64{0, 1, 3, 7, 15, 31, 60})
}

func TestALossInARefillIsAWarningForTheGracePeriod(t *testing.T) {
	warns := func(after time.Duration) bool {
		var s tierapi.TierStatus
		describeRefill(&s, tierapi.TierRestored{Finished: noon, Partitions: []tierapi.RestoredPartition{{Topic: "a", End: 7, NotUploaded: 3}}}, time.Hour, noon.Add(after))
		return strings.Contains(strings.Join(s.Warnings, ""), "a-0 has lost 3 offsets from 7 on")
	}
	want(t, "within it", warns(time.Minute), true)
	want(t, "after it", warns(time.Hour), false)
}
