package broker

import (
	"testing"
	"time"
)

// newsLink is the announcer of node 1 and the table of another node, on a fake clock.
type newsLink struct {
	now   time.Time
	from  announcer
	table leaderTable
	heard heard
	lose  bool
	sent  []LeaderNews
}

func newNewsLink() *newsLink {
	return &newsLink{now: time.Unix(1, 0), from: newAnnouncer(), table: leaderTable{}, heard: heard{run: 7}}
}

func (n *newsLink) step(leads []Lead, others ...place) {
	if m, send := n.from.step(n.now, leads, others); send {
		n.sent = append(n.sent, m)
		if !n.lose {
			n.deliver(m)
		}
	}
}

func (n *newsLink) deliver(m LeaderNews) {
	m.Node, m.Run = 1, 7
	if _, ask := n.table.hear(&n.heard, m); ask {
		n.deliver(n.from.all())
	}
}

func (n *newsLink) pass(d time.Duration) {
	for end := n.now.Add(d); n.now.Before(end); {
		n.now = n.now.Add(announceEvery)
		n.step(nil)
	}
}

func (n *newsLink) expect(t *testing.T, when string, index, node, epoch int32) {
	t.Helper()
	if is := n.table[place{index: index}]; is.node != node || is.epoch != epoch {
		t.Errorf("%s: partition %d has leader %d in epoch %d, want %d in %d", when, index, is.node, is.epoch, node, epoch)
	}
}

var twoLeads = []Lead{{Index: 0, Epoch: 3, InSync: []int32{1, 2}}, {Index: 1, Epoch: 5, InSync: []int32{1, 2}}}

func TestALeadershipWithoutASuccessorIsRetracted(t *testing.T) {
	n := newNewsLink()
	n.step(twoLeads)
	n.step(nil, place{})
	n.pass(retractAfter - announceEvery)
	n.deliver(n.from.all())
	n.expect(t, "while a successor may come", 0, 1, 3)
	n.pass(announceEvery)
	n.expect(t, "later", 0, 0, 3)
	n.expect(t, "later", 1, 1, 5)
	n.step(twoLeads[:1])
	n.expect(t, "when its actor is back", 0, 1, 3)
}

func TestARetractionSparesWhoLeadsByThen(t *testing.T) {
	n := newNewsLink()
	n.step(twoLeads)
	n.step(nil, place{}, place{index: 1})
	n.table.note(place{}, leading{node: 2, epoch: 4, announced: true})
	n.table.note(place{index: 2}, leading{node: 1})
	n.step([]Lead{{Index: 1, Epoch: 6}})
	n.pass(2 * retractAfter)
	n.expect(t, "a successor", 0, 2, 4)
	n.expect(t, "elected again", 1, 1, 6)
	n.expect(t, "elected, and yet to announce it", 2, 1, 0)
}

func TestLostOrLateNewsLeavesNoWrongLeader(t *testing.T) {
	n := newNewsLink()
	n.step(twoLeads)
	early := n.from.all()
	n.lose = true
	n.step(nil, place{})
	n.pass(5 * time.Second)
	n.lose = false
	n.pass(echoEvery)
	n.expect(t, "after a lost retraction", 0, 0, 3)
	n.step([]Lead{{Index: 2, Epoch: 1}})
	n.deliver(n.sent[0])
	n.deliver(early)
	n.expect(t, "after late news", 0, 0, 3)
	n.expect(t, "after late news", 2, 1, 1)
}

func TestAFollowerTakesBackOnlyItsOwnWord(t *testing.T) {
	n := newNewsLink()
	n.step(twoLeads[:1])
	n.table.note(place{index: 1}, leading{node: 1, epoch: 5})
	for _, lead := range twoLeads {
		n.table.note(place{index: lead.Index}, leading{epoch: lead.Epoch})
	}
	n.expect(t, "an announced leader", 0, 1, 3)
	n.expect(t, "one that never served", 1, 0, 5)
}

func TestFullListsAreRareAndAnIdleNodeSendsNoNews(t *testing.T) {
	const partitions, apart = 1000, 3 * time.Millisecond
	n := newNewsLink()
	for i := range int32(partitions) {
		n.step([]Lead{{Index: i}})
	}
	for i := range int32(partitions) {
		n.now = n.now.Add(apart)
		n.step(nil, place{index: i})
	}
	n.pass(2*retractAfter + echoFor)
	lists := 0
	for _, m := range n.sent {
		if m.All {
			lists++
		}
	}
	if most := int(partitions*apart/retractAfter) + 1; lists > most || len(n.from.told)+len(n.from.ended) > 0 {
		t.Errorf("%d full lists, want at most %d; %d leaderships are left", lists, most, len(n.from.told))
	}
	n.sent = nil
	if n.pass(time.Minute); len(n.sent) > 0 {
		t.Errorf("an idle node sends %v", n.sent)
	}
}
