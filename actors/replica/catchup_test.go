package replica_test

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAMemberCatchesUpOnSmallBatchesAFewThousandAtATime(t *testing.T) {
	tier.Slow(t)
	const missed, aMessage = 12_000, 4000 // entries
	g := newGroup(t, persistence.Always)
	lead := g.leader()
	away := g.members[lead.id%3+1]
	g.members[away.id] = nil
	lead.member.Step(&raftpb.Message{Type: raftpb.MsgUnreachable.Enum(), From: &away.id, To: &lead.id})
	lead.propose(slices.Repeat([]string{"a"}, missed)...)
	g.settle()

	most := 0
	lead.watch = func(out *replica.Output) {
		sent := 0
		for _, m := range out.Messages {
			sent += len(m.GetEntries())
		}
		most = max(most, sent)
	}
	g.members[away.id] = away
	for range 2 { // until the next heartbeat
		lead.member.Tick()
		lead.turn()
	}
	g.settle()
	if len(away.committed) != missed || most > aMessage {
		t.Errorf("it has %d of %d entries, and was sent %d in one turn", len(away.committed), missed, most)
	}
}

func TestOnlyFollowersWritePastThePageCache(t *testing.T) {
	g := newGroup(t, persistence.Always)
	lead := g.leader()
	away, stays := lead.id%3+1, (lead.id+1)%3+1
	direct := map[uint64]bool{}
	for id, o := range g.members {
		o.watch = func(out *replica.Output) {
			for _, w := range out.Writes {
				direct[id] = w.Direct
			}
		}
	}
	lead.propose("a")
	g.settle()
	if direct[lead.id] || !direct[stays] {
		t.Errorf("while all keep up, these may write past the page cache: %v", direct)
	}
	g.members[away] = nil
	lead.member.Step(&raftpb.Message{Type: raftpb.MsgUnreachable.Enum(), From: &away, To: &lead.id})
	lead.propose("b")
	g.settle()
	if direct[lead.id] || !direct[stays] {
		t.Errorf("while %d leads and %d is away, these may write past the page cache: %v", lead.id, away, direct)
	}
}

// Exchange.SendNoCopy depends on this, and so on the version of the Raft library.
func TestAProposalsBufferMayBeReusedAtOnce(t *testing.T) {
	lead := newGroup(t, persistence.Always).leader()
	next := lead.member.State().Next()
	batch := record.Blank(next, next+1, 0)
	if err := lead.member.Propose(batch); err != nil {
		t.Fatal(err)
	}
	copies := 0
	lead.watch = func(out *replica.Output) {
		for _, m := range out.Messages {
			for _, e := range m.GetEntries() {
				if bytes.Equal(e.GetData(), batch) && &e.GetData()[0] != &batch[0] {
					copies++
				}
			}
		}
	}
	lead.turn()
	if copies != 2 {
		t.Errorf("%d appends have a copy of the proposal, want 2", copies)
	}
}
