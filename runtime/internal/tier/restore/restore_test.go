package restore

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func want[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func TestChooseSource(t *testing.T) {
	cluster := func(id tierstore.IncarnationID, written time.Time, replaces ...tierstore.IncarnationID) catalog.Cluster {
		return catalog.Cluster{Claim: ownership.Claim{Dir: id, Replaces: replaces}, Written: written}
	}
	all := []catalog.Cluster{cluster(1, noon), cluster(2, noon.Add(-time.Hour), 1), cluster(3, time.Time{}, 1, 2)}
	choose := func(own tierstore.IncarnationID, ownOnly bool, named string) tierstore.IncarnationID {
		id, _ := chooseSource(all, familyOf(all, ownership.Claim{Dir: own}), ownOnly, named)
		return id
	}
	want(t, "the last generation with a catalog", choose(0, false, ""), 2)
	want(t, "an earlier one by name", choose(0, false, "0000000000000001"), 1)
	want(t, "who may be alive then", len(familyOf(all, all[0].Claim)), 3)
	all = append(all, cluster(9, noon))
	want(t, "with a neighbour", choose(0, false, ""), 0)
	want(t, "an old copy with a neighbour", choose(1, true, ""), 2)
	want(t, "empty nodes that have a catalog", choose(9, false, ""), 2)
}

func TestTheNewerSideDecidesTheMetadata(t *testing.T) {
	first := lineage.Founded("c")
	decide := func(l lineage.Lineage, in tierstore.IncarnationID, sequence int64, occupied bool) [4]bool {
		v := &metadata.View{Image: &controller.Image{}, Lineage: l, Progress: metadata.Progress{Sequence: sequence}, State: metadata.State{Incarnations: []catalog.Incarnation{{ID: in}}}}
		s := source{Stored: catalog.Stored{In: 1, Catalog: catalog.Catalog{Cluster: "c", Lineage: first, Sequence: 5}}, claim: ownership.Claim{Dir: 1}}
		var o order
		o.decide(v, &s, occupied)
		return [4]bool{o.Whole, o.Same, o.Newer, o.Generation != ""}
	}
	restored := first.Begin("r", lineage.Restore, noon, noon, 0)
	want(t, "empty nodes", decide(lineage.Founded("x"), 7, 99, false), [4]bool{true, false, true, true})
	want(t, "another cluster", decide(lineage.Founded("x"), 7, 0, true), [4]bool{})
	want(t, "a snapshot", decide(first, 1, 4, true), [4]bool{true, true, true, true})
	want(t, "an old backup", decide(restored, 1, 4, true), [4]bool{true, true, true, false})
	want(t, "a newer backup", decide(restored, 1, 5, true), [4]bool{true, true, false, false})
}

func storedUpTo(end record.Offset) tierstore.Recoverable {
	return tierstore.Recoverable{Span: tierstore.Span{End: end, Bytes: 1}, Next: end, Reached: end}
}

func TestATopicIsReplacedOnlyIfTheStoreHasAllOfIt(t *testing.T) {
	reconcile := func(inTier bool, problem string, standings ...standing) []any {
		var topic topicPlan
		for _, s := range standings {
			p := &partitionPlan{standing: s, backup: storedUpTo(10), row: tierapi.RestoredPartition{Problem: problem}}
			if inTier {
				p.tier, p.backup = p.backup, p.tier
			}
			topic.partitions = append(topic.partitions, p)
		}
		conflict := topic.reconcile()
		return []any{topic.action, conflict != ""}
	}
	want(t, "behind", reconcile(false, "", behind, equal, absent), []any{replace, false})
	want(t, "ahead", reconcile(false, "", ahead, equal), []any{keep, false})
	want(t, "both, and tiered", reconcile(true, "", ahead, behind), []any{keep, false})
	want(t, "both", reconcile(false, "", ahead, behind), []any{keep, true})
	want(t, "diverged", reconcile(true, "", diverged), []any{keep, true})
	want(t, "not compared", reconcile(false, "", behind, leaderless), []any{keep, true})
	shrunk := topicPlan{shrunk: true, partitions: []*partitionPlan{{standing: equal}}}
	shrunk.reconcile()
	want(t, "shrunk since", shrunk.action, replace)
	want(t, "a damaged store", reconcile(false, "missing", behind), []any{keep, true})
}

func TestPlanOfAPartition(t *testing.T) {
	plan := func(topic topicPlan, is standing, g gaps, exact bool) *partitionPlan {
		p := &partitionPlan{standing: is, backup: storedUpTo(10), reached: 12, point: catalog.Range{Start: 2, End: 8, Epoch: 3}}
		if is == ahead {
			p.local = peer.Compared{Last: tierstore.BatchID{End: 20}, End: 20}
		}
		topic.plan(p, g, true, exact)
		return p
	}
	g := gaps{offsets: 100, terms: 50}
	p := plan(topicPlan{}, absent, g, false)
	want(t, "new", *p.refill, peer.Refill{Epoch: 53, Start: 2, End: 10, Next: 112, Peak: 2})
	want(t, "its report", p.row, tierapi.RestoredPartition{Start: 2, End: 10, Bytes: 1, NotUploaded: 2, Gap: 100})
	want(t, "a mirror", *plan(topicPlan{mirror: true}, absent, g, false).refill, peer.Refill{Epoch: 53, Start: 2, End: 10, Next: 10, Peak: 2, Mirror: true})

	positions := topicPlan{TopicSpec: controller.TopicSpec{Name: "sluice.state.a.c"}}
	want(t, "positions after a crash", plan(positions, absent, g, false).refill.End, 8)
	want(t, "positions after a clean stop", plan(positions, absent, g, true).refill.End, 10)

	p = plan(topicPlan{action: keep}, ahead, g, false)
	want(t, "a newer backup", []any{p.refill == nil, p.row}, []any{true, tierapi.RestoredPartition{End: 20, Bytes: 1}})
	g.everywhere = true
	want(t, "a snapshot", *plan(topicPlan{action: keep}, ahead, g, false).refill, peer.Refill{Epoch: 53, Next: 120})
}

func TestOnlyAnOlderCopyLosesItems(t *testing.T) {
	user := func(name string) []inventory.Item {
		return []inventory.Item{{Kind: inventory.User, Name: name, Value: metadata.Encode(1)}}
	}
	changes := func(o order) []inventory.Item { return o.itemChanges(user("here"), user("stored")) }
	want(t, "empty nodes", changes(order{Newer: true}), user("stored"))
	want(t, "an older copy", changes(order{Same: true, Newer: true}), append(user("stored"), inventory.Item{Kind: inventory.User, Name: "here"}))
	want(t, "a newer copy", changes(order{Same: true}), nil)
}

func TestALongReportKeepsItsLosses(t *testing.T) {
	r := tierapi.TierRestored{Partitions: make([]tierapi.RestoredPartition, 10_000)}
	r.Partitions[9999].NotUploaded = 1
	kept := shortened(r)
	want(t, "losses", kept.Losses(), r.Losses())
	want(t, "partitions", len(kept.Partitions), 1)
}

func TestARestoreDoesNotGoBackUnasked(t *testing.T) {
	s := source{Stored: catalog.Stored{In: 1, Catalog: catalog.Catalog{Lineage: lineage.Founded("first")}}}
	goesBack := func(generation string) bool {
		o := order{Whole: true, Same: true, Newer: true}
		return o.goesBack(&metadata.View{Progress: metadata.Progress{Generation: generation}}, &s) != ""
	}
	want(t, "an old copy of the source", goesBack("first"), false)
	want(t, "a generation that the source lacks", goesBack("later"), true)
	s.claim.Dir = 1
	s.family = family{{Claim: ownership.Claim{Dir: 2, Replaces: []tierstore.IncarnationID{1}}, Generation: lineage.Generation{FirstVersion: 500}}}
	want(t, "an interrupted restore", goesBack("first"), false)
	s.family[0].Written = noon
	want(t, "a successor", []any{goesBack("first"), s.lastVersion()}, []any{true, 500})
}

func TestPositionsThatBeganAfterThePointAreLeftOut(t *testing.T) {
	restored := func(point time.Time, deleted *controller.DeletedTopic, exact bool) [3]record.Offset {
		var s source
		s.Point.At = point
		topic := &topicPlan{TopicSpec: controller.TopicSpec{Name: "sluice.state.a.c"}, deleted: deleted}
		p := &partitionPlan{backup: storedUpTo(10)}
		p.backup.First = 4
		s.describe(topic, p)
		topic.plan(p, gaps{offsets: 100}, true, exact)
		return [3]record.Offset{p.refill.Start, p.refill.End, p.refill.Next}
	}
	all := [3]record.Offset{4, 10, 110}
	want(t, "a crash", restored(noon, nil, false), [3]record.Offset{0, 0, 110})
	want(t, "a clean stop", restored(noon, nil, true), all)
	want(t, "no point", restored(time.Time{}, nil, false), all)
	want(t, "deleted before the point", restored(noon, &controller.DeletedTopic{}, false), all)
}

func TestAReportHasThePossibleLossesOfLiveAndDeletedTopics(t *testing.T) {
	live, deleted := &topicPlan{}, &topicPlan{deleted: &controller.DeletedTopic{TopicSpec: controller.TopicSpec{Partitions: 1}}}
	losses := func(o order, topics ...*topicPlan) [2]bool {
		r := plan{order: o, topics: topics}
		text := strings.Join(r.unknown(true), "\n")
		return [2]bool{strings.Contains(text, "where it ended"), strings.Contains(text, "may lack its newest records")}
	}
	chosen := order{TierRestore: tierapi.TierRestore{Topics: []string{"a"}}}
	want(t, "a deleted topic", losses(chosen, deleted), [2]bool{true, false})
	want(t, "a live one", losses(chosen, live), [2]bool{false, true})
	want(t, "both", losses(chosen, live, deleted), [2]bool{true, true})
	want(t, "a catch-up", losses(order{Whole: true}, deleted), [2]bool{true, true})
}

func TestACatchUpKeepsTheGroupsOfAnUndeletedTopic(t *testing.T) {
	r := plan{topics: []*topicPlan{{deleted: &controller.DeletedTopic{}}}}
	here := []coordinated.Group{{Name: "live"}, {Name: "undeleted"}, {Name: "gone"}}
	r.source.Groups = []catalog.Group{{Group: here[0]}}
	r.source.DeletedGroups = map[controller.TopicID][]catalog.Group{{}: {{Group: here[1]}}}
	want(t, "to delete", r.obsoleteGroups(here), []coordinated.Group{{Name: "gone"}})
}

func TestHostsSkipOnlyWhatTheStoreHas(t *testing.T) {
	at := peer.Place{Topic: controller.TopicID{1}, Index: 0}
	stopAt := func(position int64, limit int) catalog.Stop {
		hosts := []partitionlog.HostPosition{{ID: 1, Position: 3, Time: 100}, {ID: 2, Position: position, Time: 200}}
		states := map[catalog.Partition]partition.SavedState{catalog.Partition(at): {Hosts: hosts}}
		return catalog.Stop{SavedStates: catalog.SaveStates(states, limit)}
	}
	s := source{stops: []catalog.Stop{stopAt(8, 2), stopAt(10, 2)}}
	s.Topics = []controller.TopicSpec{{Configs: map[string]string{"remote.storage.enable": "true"}}}
	s.Items = []inventory.Item{{Kind: inventory.Host}}
	restored := func(stored record.Offset) string {
		return fmt.Sprint(s.savedState(&partitionPlan{Place: at, tier: storedUpTo(stored), reached: 10}).Hosts, s.MissingState(s.stops, stored == 10) != nil)
	}
	want(t, "all is uploaded", restored(10), "[{1 3 100} {2 10 200}] false")
	want(t, "the last record is not", restored(9), "[] true")
	s.stops = []catalog.Stop{stopAt(10, 1)}
	want(t, "too many hosts", restored(10), "[{2 10 200}] true")
}

func TestADeletedTopicIsPlannedAsItsReplicasHaveReportedIt(t *testing.T) {
	planned := func(start record.Offset, nodes ...int32) []any {
		d := controller.DeletedTopic{TopicSpec: controller.TopicSpec{Partitions: 1, Replicas: 1}, Logs: []controller.DeletedPartition{{Start: start, Next: 10, Nodes: nodes}}}
		p := partitionPlan{tier: storedUpTo(9)}
		p.describeDeleted(&d, "")
		return []any{int(p.start()), p.endKnown, endsKnown(d)}
	}
	want(t, "evicted", planned(0, 1), []any{0, true, true})
	want(t, "trimmed", planned(3, 1), []any{3, true, true})
	want(t, "trimmed beyond the tier", planned(8, 1), []any{8, true, true})
	want(t, "no replica knows the end", planned(0), []any{0, false, false})
}
