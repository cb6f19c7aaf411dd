package restore

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

func TestWhereARestoredPartitionContinues(t *testing.T) {
	sized := lineage.Gap{Unseen: time.Minute}.Offsets
	wide := lineage.WideGap(time.Minute)
	var wentOn source
	wentOn.Cluster, wentOn.HighWatermarks = "first", map[string][]record.Offset{"t": {900}}
	for name, c := range map[string]struct {
		topic   string
		known   bool
		fixed   *int64
		local   record.Offset
		earlier []source
		deleted []controller.DeletedTopic
		want    int64
	}{
		"a known end":                 {topic: "t", known: true, want: 100},
		"a crash":                     {topic: "t", want: 100 + sized(7)},
		"the operator's gap":          {topic: "t", known: true, fixed: new(int64(5)), want: 105},
		"a snapshot that went on":     {topic: "t", known: true, local: 120, want: 120 + sized(7)},
		"a second restore":            {topic: "t", known: true, earlier: []source{wentOn}, want: 900 + 2*sized(800)},
		"after one without a catalog": {topic: "t", known: true, earlier: []source{{}}, want: 100 + 2*wide},
		"written and deleted":         {topic: "t", known: true, deleted: []controller.DeletedTopic{{Logs: []controller.DeletedPartition{{Next: 105}}}}, want: 105 + sized(7)},
		"positions":                   {topic: "sluice.state.a.c", fixed: new(int64(5)), want: 100 + wide},
	} {
		var r plan
		r.Generation, r.OffsetGap, r.source.Written = "new", c.fixed, time.Unix(0, 0)
		p := &partitionPlan{backup: tierstore.Recoverable{Next: 100, Reached: 100, Peak: 7}, endKnown: c.known}
		p.local.End, p.local.Last.End = c.local, c.local
		g := r.gaps(&topicPlan{TopicSpec: controller.TopicSpec{Name: c.topic}}, p, earlierRestores{c.earlier, c.deleted}, time.Unix(60, 0))
		want(t, name, int64(g.next(p)), c.want)
	}
}

func TestAGapFollowsTheLeadingOneThatTheStoreLacks(t *testing.T) {
	p := &partitionPlan{}
	r := plan{topics: []*topicPlan{{TopicSpec: controller.TopicSpec{Name: "t"}, partitions: []*partitionPlan{p}}}}
	r.source.Written, r.source.Items = noon, []inventory.Item{{Kind: inventory.RemovedEnds, Name: "t", Value: []byte("[1000000]")}}
	want(t, "the error", r.findFirstOffsets(t.Context()), nil)
	want(t, "the next offset", int64(r.gaps(r.topics[0], p, earlierRestores{}, noon).next(p)), 1_000_000+lineage.Gap{}.Offsets(1))
}

func TestALeadingGapIsNotLost(t *testing.T) {
	for reached, lost := range map[record.Offset]int64{0: 0, 9000: 0, 9003: 3} {
		p := &partitionPlan{first: 9000, reached: reached}
		(&topicPlan{action: create}).plan(p, gaps{}, true, false)
		want(t, "the lost offsets", p.row.NotUploaded, lost)
		if lost > 0 {
			want(t, "the first of them", p.row.End, 9000)
		}
	}
}

func TestOnlyACleanStopProvesAnEnd(t *testing.T) {
	proves := func(reached record.Offset, stops ...catalog.Stop) bool {
		s := source{stops: stops}
		return s.provesEnd(&partitionPlan{reached: reached, point: catalog.Range{End: 10}})
	}
	want(t, "a clean stop", proves(10, catalog.Stop{}), true)
	want(t, "a crash", proves(10), false)
	want(t, "no last point", proves(10, catalog.Stop{Unsaved: "timeout"}), false)
	want(t, "later records, which markers may follow", proves(11, catalog.Stop{}), false)
}

func TestACatchUpWidensAGapThatTheSourceHasOutrun(t *testing.T) {
	p := &partitionPlan{standing: ahead, reached: 500, local: peer.Compared{Last: tierstore.BatchID{End: 20}, End: 120}}
	topic := topicPlan{action: keep}
	topic.plan(p, gaps{offsets: 100, whole: true}, true, false)
	want(t, "the refill", p.refill, &peer.Refill{Next: 600})
}

func TestATopicThatOnlyASnapshotHasGetsAGapForItsAge(t *testing.T) {
	var r plan
	r.Generation, r.source.Written = "new", noon
	p := &partitionPlan{standing: ahead, local: peer.Compared{Last: tierstore.BatchID{End: 20}, End: 20, Peak: 7, StoredAt: noon.Add(-time.Hour).UnixMilli()}}
	r.planUnlisted(&topicPlan{action: keep, unlisted: true, partitions: []*partitionPlan{p, {standing: leaderless}}}, earlierRestores{}, noon)
	want(t, "the refill", p.refill, &peer.Refill{Epoch: int32(lineage.TermGap(time.Hour)), Next: record.Offset(20 + lineage.Gap{Unseen: time.Hour}.Offsets(7))})
	want(t, "notes on partitions without a leader", len(r.report.Notes), 1)
}
