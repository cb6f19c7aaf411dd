package replica_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

// traced is an owner whose turns are noted.
type traced struct {
	*owner
	lines []string
}

func newTraced(t *testing.T, flush persistence.Policy, take func(replica.Config) (*replica.Member, error)) *traced {
	o := &traced{owner: &owner{t: t, id: 1, dir: t.TempDir(), voters: []uint64{1}, flush: flush, take: take, inOrder: true}}
	o.watch = o.note
	o.open()
	t.Cleanup(func() { o.store.Close() })
	return o
}

// note writes down what a turn yields, byte for byte.
func (o *traced) note(out *replica.Output) {
	line := fmt.Sprintf("leader %d term %d alone %v:", o.member.Leader(), o.member.Term(), o.member.Alone())
	for _, w := range out.Writes {
		line += " write"
		for _, a := range w.Appends {
			line += fmt.Sprintf(" %d/%d/%d/%d:%x", a.Index, a.Term, a.Type, a.Count, a.Payload)
		}
		for _, kv := range w.Sets {
			line += fmt.Sprintf(" %q=%x", kv.Key, kv.Value)
		}
	}
	for _, e := range out.Committed {
		line += fmt.Sprintf(" committed %d/%d/%v:%x", e.GetIndex(), e.GetTerm(), e.GetType(), e.GetData())
	}
	if strings.HasSuffix(line, ":") {
		return // nothing to do: how often that is asked is nobody's concern
	}
	o.lines = append(o.lines, line)
}

// step does one thing by chance.
func (o *owner) step(r *rand.Rand) {
	switch n := r.IntN(20); {
	case n < 9:
		values := make([]string, 1+r.IntN(3))
		for i := range values {
			values[i] = fmt.Sprint("v", r.IntN(1000))
		}
		o.propose(values...)
	case n < 18:
		o.one()
	default:
		o.settle()
		last, _ := o.member.State().LastIndex()
		o.applied = []uint64{0, last / 2, replica.All}[r.IntN(3)]
		o.store.Close()
		o.open()
	}
}

// The only member of a group does without raft's machine, and nobody could tell.
func TestTheOnlyMemberDoesWhatRaftWould(t *testing.T) {
	tier.Long(t)
	for _, flush := range []persistence.Policy{persistence.Always, persistence.Interval(time.Hour)} {
		for seed := range uint64(6) {
			t.Run(fmt.Sprintf("%v/%d", flush, seed), func(t *testing.T) {
				ours, rafts := newTraced(t, flush, nil), newTraced(t, flush, replica.OpenMachine)
				for _, o := range []*traced{ours, rafts} {
					r := rand.New(rand.NewPCG(seed, 1))
					for range 60 {
						o.step(r)
					}
					o.settle()
				}
				if ours.member.Machine() || !rafts.member.Machine() {
					t.Fatalf("with a machine: %v and %v, want false and true", ours.member.Machine(), rafts.member.Machine())
				}
				for i := range max(len(ours.lines), len(rafts.lines)) {
					if i >= len(ours.lines) || i >= len(rafts.lines) || ours.lines[i] != rafts.lines[i] {
						t.Fatalf("turn %d\ngot  %q\nwant %q", i, ours.lines[i:min(i+2, len(ours.lines))], rafts.lines[i:min(i+2, len(rafts.lines))])
					}
				}
			})
		}
	}
}

func add(nodes ...uint64) *raftpb.ConfChangeV2 {
	return change(raftpb.ConfChangeAddNode, nodes...)
}

func change(kind raftpb.ConfChangeType, nodes ...uint64) *raftpb.ConfChangeV2 {
	c := &raftpb.ConfChangeV2{}
	for _, n := range nodes {
		c.Changes = append(c.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &n})
	}
	return c
}

// The group grows while batches are on their way, and shrinks again.
func TestAGroupOfOneGrowsAtAnyMomentAndLosesNothing(t *testing.T) {
	tier.Long(t)
	for point := range 12 {
		for _, flush := range []persistence.Policy{persistence.Always, persistence.Interval(time.Hour)} {
			t.Run(fmt.Sprintf("%d/%v", point, flush), func(t *testing.T) {
				g := &group{t: t, members: map[uint64]*owner{}}
				for id := uint64(1); id <= 3; id++ {
					g.members[id] = newOwner(t, id, t.TempDir(), flush, 1)
				}
				first, r := g.members[1], rand.New(rand.NewPCG(uint64(point), 2))
				for range point * 2 {
					first.step(r)
				}
				term := first.member.Term()
				if err := first.member.ProposeMembers(add(2, 3)); err != nil {
					t.Fatal(err)
				}
				first.propose("behind", "the", "change")
				first.one()
				first.propose("more")
				g.settle()
				if first.member.Alone() || !first.member.Machine() || first.member.Term() != term || !first.member.Leading() {
					t.Fatalf("alone %v, leading %v in term %d, want to lead others in %d", first.member.Alone(), first.member.Leading(), first.member.Term(), term)
				}
				beat(g, first)
				g.agree(first.committed)

				g.members[1] = nil
				second := g.leader()
				second.propose("without the first")
				g.settle()
				g.members[1] = first
				beat(g, second)
				g.agree(second.committed)

				others := []uint64{1, second.id%3 + 1}
				if others[1] == 1 {
					others[1] = 2
				}
				if err := second.member.ProposeMembers(change(raftpb.ConfChangeRemoveNode, others...)); err != nil {
					t.Fatal(err)
				}
				second.turn()
				g.settle()
				beat(g, second)
				if !second.member.Alone() || second.member.Machine() || !second.member.Leading() {
					t.Fatalf("alone %v, machine %v, leading %v: it goes on alone, without a machine", second.member.Alone(), second.member.Machine(), second.member.Leading())
				}
				term = second.member.Term()
				second.propose("alone")
				second.settle()
				if got := second.committed[len(second.committed)-1]; !strings.HasSuffix(got, " alone") || second.member.Term() != term {
					t.Errorf("the last is %q in term %d, want alone in %d", got, second.member.Term(), term)
				}
			})
		}
	}
}

// beat has the others hear of the leader what is committed.
func beat(g *group, leader *owner) {
	g.t.Helper()
	for range 5 {
		leader.member.Tick()
		leader.turn()
		g.settle()
	}
}

// agree checks that all have what is committed, from their own beginnings on.
func (g *group) agree(want []string) {
	g.t.Helper()
	for id, o := range g.members {
		for _, other := range [][]string{o.committed, want} {
			if n := min(len(o.committed), len(want)); n == 0 || !slices.Equal(o.committed[len(o.committed)-n:], want[len(want)-n:]) {
				g.t.Fatalf("member %d has %q, want %q; %q", id, o.committed, want, other)
			}
		}
	}
}

// Who has been away for long may hear of a later term before anything else.
func TestTheOnlyMemberAnswersAloneAndYieldsToALaterTermOnly(t *testing.T) {
	tier.Medium(t)
	o := newOwner(t, 1, t.TempDir(), persistence.Always, 1)
	o.propose("a")
	message := func(kind raftpb.MessageType, term uint64) *raftpb.Message {
		from, to := uint64(2), uint64(1)
		return &raftpb.Message{Type: &kind, From: &from, To: &to, Term: &term}
	}
	o.settle()
	o.member.ReadIndex([]byte("now"))
	var reads []replica.Read
	o.watch = func(out *replica.Output) { reads = append(reads, out.Reads...) }
	o.turn()
	if len(reads) != 1 || string(reads[0].Context) != "now" || reads[0].Index != 2 || o.member.Status().Commit != 2 {
		t.Errorf("reads %v, status %v: want all up to the second entry", reads, o.member.Status())
	}
	o.member.Step(message(raftpb.MsgHeartbeat, 1))
	o.member.Step(message(raftpb.MsgVote, 9))
	o.turn()
	o.settle()
	if o.member.Machine() || !o.member.Leading() {
		t.Fatal("it does not lead any more: a vote and an old leader are nothing to it")
	}
	o.propose("b")
	o.member.Step(message(raftpb.MsgHeartbeat, 9))
	o.turn()
	o.settle()
	if !o.member.Machine() || o.member.Leader() != 2 || o.member.Term() != 9 {
		t.Errorf("leader %d in term %d, want 2 in 9", o.member.Leader(), o.member.Term())
	}
	if want := []string{"0 a", "1 b"}; !slices.Equal(o.committed, want) {
		t.Errorf("committed %q, want %q", o.committed, want)
	}
}

// A machine takes over with the proposals that wait, before it hears the reason.
func TestTheOnlyMemberTakesNoProposalOnceItHearsThatItsStoreIsOld(t *testing.T) {
	o := newOwner(t, 1, t.TempDir(), persistence.Always, 1)
	o.propose("a")
	o.settle()
	o.member.Step(&raftpb.Message{Type: replica.MsgStale.Enum()})
	if err := o.member.Propose([]byte("b")); !errors.Is(err, replica.ErrNotLeader) {
		t.Errorf("propose: got %v, want %v", err, replica.ErrNotLeader)
	}
}
