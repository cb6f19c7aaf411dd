package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// filling is a group in which members 1 and 2 have a compacted log, and member 3 is empty.
type filling struct {
	*group
	kept    []string
	wire    []*raftpb.Message
	entries int // that member 3 was sent
	// intercept sees each message before it is delivered, and says whether it is lost.
	intercept func(*raftpb.Message) (lost bool)
}

// newFilling makes a log of so many batches of valueBytes, each after a gap of so many entries.
func newFilling(t *testing.T, flush persistence.Policy, batches, valueBytes int, gap uint64) *filling {
	f := &filling{group: newGroup(t, flush), intercept: func(*raftpb.Message) bool { return false }}
	term, value := uint64(1), strings.Repeat("v", valueBytes)
	entries := []*raftpb.Entry{{Index: new(uint64(1)), Term: &term}}
	for i := range uint64(batches) {
		index := 1 + (i+1)*(gap+1)
		at := record.Offset(index - 2)
		entries = append(entries,
			&raftpb.Entry{Index: new(index - 1), Term: &term, Data: record.Blank(at-1, at, 0)},
			&raftpb.Entry{Index: &index, Term: &term, Data: batch(at, value)})
		f.kept = append(f.kept, fmt.Sprintf("%d %s", at, value))
	}
	for _, o := range []*owner{f.members[1], f.members[2]} {
		o.settle()
		w := &persistence.Write{}
		if err := o.member.State().Append(w, entries, func(e *raftpb.Entry) (int, int64) { return replica.RecordsOfBatch(e.GetData()) }); err != nil {
			t.Fatal(err)
		}
		if err := o.store.Do(w); err != nil {
			t.Fatal(err)
		}
		restart(o)
	}
	empty := f.members[3]
	f.members[3] = nil
	f.leader()
	f.members[3] = empty
	return f
}

func restart(o *owner) {
	if err := o.store.Close(); err != nil {
		o.t.Fatal(err)
	}
	o.open()
}

// run delivers messages in their wire format until member 3 has applied everything, and returns
// how many ticks that took. Writes complete only after all messages that are under way.
func (f *filling) run() (ticks int) {
	f.t.Helper()
	for !slices.Equal(f.applied(), f.kept) {
		f.each(func(o *owner) {
			o.settle()
			f.wire, o.sent = append(f.wire, o.sent...), nil
		})
		if len(f.wire) == 0 {
			if ticks++; ticks > 500 {
				f.t.Fatalf("member 3 has applied %d of %d batches", len(f.applied()), len(f.kept))
			}
			f.each(func(o *owner) {
				o.member.Tick()
				o.turn()
			})
		}
		for ; len(f.wire) > 0; f.wire = f.wire[1:] {
			f.deliver(f.wire[0])
		}
	}
	return ticks
}

func (f *filling) each(do func(*owner)) {
	for _, o := range f.members {
		if o != nil {
			do(o)
		}
	}
}

func (f *filling) deliver(m *raftpb.Message) {
	if f.intercept(m) || f.members[m.GetTo()] == nil {
		return
	}
	_, m, _, err := replica.ReadMessage(m.GetFrom(), m.GetTo(), replica.AppendMessage(nil, replica.Group{}, m))
	if err != nil {
		f.t.Fatal(err)
	}
	if m.GetTo() == 3 {
		f.entries += len(m.GetEntries())
	}
	if f.entries > 10_000 {
		f.t.Fatalf("member 3 was sent %d entries", f.entries)
	}
	f.members[m.GetTo()].member.Step(m)
	f.members[m.GetTo()].turn()
}

// applied is what member 3 has applied, without blank batches.
func (f *filling) applied() []string {
	return slices.DeleteFunc(slices.Clone(f.members[3].committed), func(s string) bool { return strings.HasSuffix(s, " ") })
}

func sparse(m *raftpb.Message) bool {
	n := len(m.GetEntries())
	return m.GetType() == raftpb.MsgApp && n > 0 && m.GetEntries()[n-1].GetIndex() != m.GetIndex()+uint64(n)
}

func TestFillingAReplicaCostsWhatTheLogHolds(t *testing.T) {
	tier.Medium(t)
	for _, flush := range []persistence.Policy{persistence.Always, persistence.Interval(1 << 40)} {
		const batches, most = 400, 2*400 + 10
		f := newFilling(t, flush, batches, 8000, 100_000_000)
		ticks, stored := f.run(), 0
		err := f.members[3].log.Entries(0, func(persistence.Entry) bool {
			stored++
			return true
		})
		if err != nil || f.entries > most || stored > most || ticks > 3 {
			t.Errorf("%v: %d batches took %d ticks, %d entries sent and %d stored: %v", flush, batches, ticks, f.entries, stored, err)
		}
	}
}

func TestFillingSurvivesAFaultInTheMiddle(t *testing.T) {
	tier.Medium(t)
	for name, fault := range map[string]func(*filling, *raftpb.Message){
		"the append is lost": func(*filling, *raftpb.Message) {},
		"the append is repeated": func(f *filling, m *raftpb.Message) {
			f.deliver(m)
			f.deliver(m)
			f.members[3].settle()
			f.deliver(m)
		},
		"the follower restarts": func(f *filling, m *raftpb.Message) {
			f.deliver(m)
			restart(f.members[3])
		},
		"the leader is lost": func(f *filling, m *raftpb.Message) {
			f.deliver(m)
			f.members[m.GetFrom()] = nil
		},
		"an election begins while it is stored": func(f *filling, m *raftpb.Message) {
			f.deliver(m)
			f.deliver(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: m.From, To: m.To, Term: m.Term})
			f.members[3].member.Campaign()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, seen := newFilling(t, persistence.Always, 100, 30_000, 1_000_000), 0
			f.intercept = func(m *raftpb.Message) bool {
				if !sparse(m) {
					return false
				}
				if seen++; seen != 2 {
					return false
				}
				fault(f, m)
				return true
			}
			f.run()
			if seen < 3 || f.entries > 500 {
				t.Errorf("100 batches took %d entries and %d sparse appends", f.entries, seen)
			}
		})
	}
}

func TestASparseAppendIsAcknowledgedOnlyWhenStored(t *testing.T) {
	f := newFilling(t, persistence.Always, 3, 10, 1000)
	follower := f.members[3]
	follower.watch = func(out *replica.Output) {
		stored, _ := follower.member.State().LastIndex()
		for _, m := range out.Messages {
			if m.GetType() == raftpb.MsgAppResp && !m.GetReject() && m.GetIndex() > stored {
				t.Errorf("entry %d is acknowledged, and the log ends at %d", m.GetIndex(), stored)
			}
		}
	}
	f.run()
}

func TestAnEarlierReleaseGetsEveryEntry(t *testing.T) {
	f := newFilling(t, persistence.Always, 3, 10, 100)
	f.intercept = func(m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgAppResp {
			m.Context = nil
		}
		if sparse(m) {
			t.Fatalf("got a sparse append after entry %d", m.GetIndex())
		}
		return false
	}
	f.run()
}

func TestOnlyACommittedBlankBatchMayFollowAGap(t *testing.T) {
	blank := record.Blank(9, 10, 0)
	for name, c := range map[string]struct {
		index, term, commit uint64
		data                []byte
		valid               bool
	}{
		"valid":       {10, 1, 10, blank, true},
		"uncommitted": {10, 1, 9, blank, false},
		"records":     {10, 1, 10, batch(9, "v"), false},
		"a new term":  {10, 2, 10, blank, false},
		"backwards":   {2, 1, 10, blank, false},
		"too far":     {1 << 40, 1, 1 << 40, blank, false},
	} {
		m := &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), Term: new(uint64(2)), LogTerm: new(uint64(1)), Index: new(uint64(3)), Commit: &c.commit,
			Entries: []*raftpb.Entry{{Index: &c.index, Term: &c.term, Data: c.data}},
		}
		if _, _, _, err := replica.ReadMessage(1, 2, replica.AppendMessage(nil, replica.Group{}, m)); (err == nil) != c.valid {
			t.Errorf("%s: got %v, want valid = %t", name, err, c.valid)
		}
	}
}
