package replica_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// wires are a network that keeps the frames.
type wires struct {
	mu     sync.Mutex
	frames []frame
	most   int // frames of the bulk lane that wait to be taken; 0: any number
}

type frame struct {
	to   uint64
	lane replica.Lane
	data []byte
}

func (n *wires) Send(to uint64, lane replica.Lane, data []byte) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.most > 0 && lane == replica.Bulk && len(n.frames) >= n.most {
		return false
	}
	n.frames = append(n.frames, frame{to, lane, data})
	return true
}

// take takes all that was sent.
func (n *wires) take() []frame {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := n.frames
	n.frames = nil
	return out
}

func message(kind raftpb.MessageType, from, to uint64, sizes ...int) *raftpb.Message {
	term, index, commit := uint64(7), uint64(100), uint64(90)
	m := &raftpb.Message{Type: &kind, From: &from, To: &to, Term: &term, LogTerm: &term, Index: &index, Commit: &commit}
	for i, size := range sizes {
		at, normal := index+uint64(i)+1, raftpb.EntryNormal
		m.Entries = append(m.Entries, &raftpb.Entry{Term: &term, Index: &at, Type: &normal, Data: bytes.Repeat([]byte{byte(i + 1)}, size)})
	}
	return m
}

// Every group has heartbeats of its own; they share frames.
func TestMessagesOfManyGroupsShareAFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &wires{}
		x, y := replica.NewExchange(1, net, quiet), replica.NewExchange(2, &wires{}, quiet)
		defer x.Close()
		defer y.Close()
		var got []string
		net.mu.Lock() // nothing goes out while they are sent: how many wait together is not up to the scheduler
		for i := range int32(100) {
			g := replica.GroupOf([16]byte{1}, i)
			y.Join(g, func(m *raftpb.Message) { got = append(got, fmt.Sprint(i, " ", m.GetType())) })
			x.Send(g, []*raftpb.Message{message(raftpb.MsgHeartbeat, 1, 2)})
		}
		net.mu.Unlock()
		synctest.Wait()
		frames := net.take()
		if len(frames) > 10 {
			t.Errorf("%d frames for 100 heartbeats", len(frames))
		}
		for _, f := range frames {
			if f.to != 2 || f.lane != replica.Control {
				t.Errorf("a frame to %d in the %v lane", f.to, f.lane)
			}
			y.Receive(1, f.data)
		}
		if len(got) != 100 || got[99] != "99 MsgHeartbeat" {
			t.Errorf("%d messages came, the last %v", len(got), got[max(len(got)-1, 0):])
		}
	})
}

// One that only tells of a commit would be refused otherwise.
func TestAnAppendWithoutEntriesDoesNotOvertakeThoseWithSome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &wires{most: 1}
		x, y := replica.NewExchange(1, net, quiet), replica.NewExchange(2, &wires{}, quiet)
		defer x.Close()
		defer y.Close()
		var entries []int
		y.Join(replica.Group{}, func(m *raftpb.Message) { entries = append(entries, len(m.GetEntries())) })
		for _, sizes := range [][]int{{1 << 20}, {1 << 20, 1}, nil} {
			x.Send(replica.Group{}, []*raftpb.Message{message(raftpb.MsgApp, 1, 2, sizes...)})
		}
		for range 3 {
			synctest.Wait()
			for _, f := range net.take() {
				y.Receive(1, f.data)
			}
			x.Room(2)
		}
		if want := []int{1, 2, 0}; !slices.Equal(entries, want) {
			t.Errorf("appends came with %v entries, want %v", entries, want)
		}
	})
}

func TestWhatTheNextMessageTellsTooIsNotSent(t *testing.T) {
	answer := func(term, index uint64, reject bool) *raftpb.Message {
		m := message(raftpb.MsgAppResp, 1, 2)
		m.Term, m.Index, m.Reject = &term, &index, &reject
		return m
	}
	notice, entries := message(raftpb.MsgApp, 1, 2), message(raftpb.MsgApp, 1, 2, 10)
	for name, c := range map[string]struct {
		first, next *raftpb.Message
		sent        int64
	}{
		"an answer for more":          {answer(7, 5, false), answer(7, 6, false), 1},
		"an answer for less":          {answer(7, 5, false), answer(7, 4, false), 2},
		"an answer of another term":   {answer(7, 5, false), answer(8, 6, false), 2},
		"a refusal first":             {answer(7, 5, true), answer(7, 6, false), 2},
		"a refusal next":              {answer(7, 5, false), answer(7, 6, true), 2},
		"entries behind a commit":     {notice, entries, 1},
		"a commit behind entries":     {entries, notice, 2},
		"a commit for another member": {notice, message(raftpb.MsgApp, 1, 3), 2},
		"a heartbeat behind a commit": {notice, message(raftpb.MsgHeartbeat, 1, 2), 2},
	} {
		x := replica.NewExchange(1, &wires{}, quiet)
		x.Send(replica.Group{}, []*raftpb.Message{c.first, c.next})
		x.Close()
		if sent := x.Figures().Messages; sent != c.sent {
			t.Errorf("%s: %d messages were sent, want %d", name, sent, c.sent)
		}
	}
}

// What raft gets is what raft sent.
func TestMessagesComeAsTheyWere(t *testing.T) {
	full := message(raftpb.MsgAppResp, 1, 2)
	full.Reject, full.RejectHint, full.Context = new(true), new(uint64(99)), []byte("context")
	snap := message(raftpb.MsgSnap, 1, 2)
	snap.Snapshot = &raftpb.Snapshot{Data: []byte("state"), Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(5)), Term: new(uint64(2)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}}}
	for _, m := range []*raftpb.Message{full, snap, message(raftpb.MsgApp, 1, 2, 0, 10, 100_000), message(raftpb.MsgVote, 1, 2)} {
		g := replica.GroupOf([16]byte{9}, 3)
		b := replica.AppendMessage(nil, g, m)
		to, got, rest, err := replica.ReadMessage(1, 2, append(b, "next"...))
		if err != nil || to != g || string(rest) != "next" {
			t.Errorf("%v: %v, of %v, and %q behind it", m.GetType(), err, to, rest)
			continue
		}
		want := replica.AppendMessage(nil, g, got)
		if !bytes.Equal(want, b) || got.GetType() != m.GetType() || got.GetRejectHint() != m.GetRejectHint() || len(got.GetEntries()) != len(m.GetEntries()) || !proto.Equal(got.GetSnapshot(), m.GetSnapshot()) {
			t.Errorf("%v came as %v", m, got)
		}
	}
}

// A follower that takes nothing must not fill the memory of its leader; one that
// takes, takes all.
func TestBytesThatWaitAreBounded(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		net := &wires{most: 8}
		x, y := replica.NewExchange(1, net, quiet), replica.NewExchange(2, &wires{}, quiet)
		defer x.Close()
		defer y.Close()
		const size, count = 1 << 20, 200
		for range count {
			x.Send(replica.Group{}, []*raftpb.Message{message(raftpb.MsgApp, 1, 2, size)})
		}
		synctest.Wait()
		frames := net.take()
		if len(frames) != 8 {
			t.Errorf("%d frames are on their way, and the network has room for 8", len(frames))
		}
		dropped := x.Figures().Dropped
		if dropped == 0 || dropped > count-64 {
			t.Errorf("%d messages of 1 MiB dropped of %d, and 64 MiB may wait", dropped, count)
		}
		x.Send(replica.Group{}, []*raftpb.Message{message(raftpb.MsgHeartbeat, 1, 2)})
		synctest.Wait()
		if f := net.take(); len(f) != 1 || f[0].lane != replica.Control {
			t.Errorf("%d frames: a heartbeat does not wait for what is large", len(f))
		}
		came := 0
		y.Join(replica.Group{}, func(*raftpb.Message) { came++ })
		for len(frames) > 0 {
			for _, f := range frames {
				y.Receive(1, f.data)
			}
			x.Room(2)
			synctest.Wait()
			frames = net.take()
		}
		if came != count-int(dropped) {
			t.Errorf("%d messages came of %d", came, count-int(dropped))
		}
	})
}

func TestForeignFramesAreRefused(t *testing.T) {
	good := func(m *raftpb.Message) []byte {
		net := &wires{}
		x := replica.NewExchange(m.GetFrom(), net, quiet)
		defer x.Close()
		x.Send(replica.Group{}, []*raftpb.Message{m})
		for {
			if f := net.take(); len(f) > 0 {
				return f[0].data
			}
			time.Sleep(time.Millisecond)
		}
	}
	version := good(message(raftpb.MsgHeartbeat, 1, 2))
	version[2] = 200
	noTerm := message(raftpb.MsgVote, 1, 2)
	noTerm.Term = nil
	gap := message(raftpb.MsgApp, 1, 2, 5, 5)
	gap.Entries[1].Index = new(uint64(777))
	for name, data := range map[string][]byte{
		"nothing":            {},
		"words":              []byte("GET / HTTP/1.1\r\n\r\nwhat is longer than the head of a frame is, by far"),
		"another version":    version,
		"cut off":            good(message(raftpb.MsgApp, 1, 2, 100))[:120],
		"local to raft":      good(message(raftpb.MsgHup, 1, 2)),
		"storage":            good(message(raftpb.MsgStorageAppendResp, 1, 2)),
		"of our own":         good(message(replica.MsgStale, 1, 2)),
		"a vote of no term":  good(noTerm),
		"entries with a gap": good(gap),
	} {
		y := replica.NewExchange(2, &wires{}, quiet)
		y.Join(replica.Group{}, func(m *raftpb.Message) { t.Errorf("%s: %v was delivered", name, m) })
		y.Receive(1, slices.Clone(data))
		if n := y.Figures().Refused; n != 1 {
			t.Errorf("%s: %d refused, want 1", name, n)
		}
		y.Close()
	}
}

// A store that was put back from a copy does not know it, nor does a new one; the
// others do.
func TestAStoreThatHasLessThanItHadIsNoticed(t *testing.T) {
	first, other := replica.GroupOf([16]byte{15: 1}, 0), replica.GroupOf([16]byte{1}, 0)
	stale := []raftpb.MessageType{replica.MsgStale}
	for name, c := range map[string]struct {
		heard       byte // the store that was there once
		settled     bool
		first, rest []raftpb.MessageType // what the members are told
		outdated    int
	}{
		"an old copy":             {7, true, stale, stale, 1},
		"another disk":            {9, false, stale, nil, 0},
		"another disk, long ago":  {9, true, nil, nil, 0},
		"a node that was not yet": {0, false, nil, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				toY, toX := &wires{}, &wires{}
				x, y := replica.NewExchange(1, toY, quiet), replica.NewExchange(2, toX, quiet)
				defer x.Close()
				defer y.Close()
				outdated := 0
				x.Identify(replica.Identity{
					Store: [16]byte{7}, Sequence: func() uint64 { return 5000 }, Opened: 50, Settled: func() bool { return c.settled }, First: first,
					Heard: func(uint64) replica.Heard { return replica.Heard{} }, Remember: func(uint64, replica.Heard) {},
					Outdated: func(by, sequence uint64) { outdated++ },
				})
				remembered := uint64(0)
				y.Identify(replica.Identity{
					Store: [16]byte{8}, Sequence: func() uint64 { return 1 }, Settled: func() bool { return true }, First: first,
					Heard: func(uint64) replica.Heard {
						if c.heard == 0 {
							return replica.Heard{}
						}
						return replica.Heard{Store: uint64(c.heard) << 56, Sequence: 1000, Session: 1}
					},
					Remember: func(_ uint64, h replica.Heard) { remembered = h.Store },
				})
				var heard []raftpb.MessageType
				told := map[replica.Group][]raftpb.MessageType{}
				for _, g := range []replica.Group{first, other} {
					x.Join(g, func(m *raftpb.Message) { told[g] = append(told[g], m.GetType()) })
				}
				y.Join(first, func(m *raftpb.Message) { heard = append(heard, m.GetType()) })
				exchange := func() {
					x.Send(first, []*raftpb.Message{message(raftpb.MsgVoteResp, 1, 2)})
					synctest.Wait()
					for _, f := range toY.take() {
						y.Receive(1, f.data)
					}
					for _, f := range toX.take() {
						x.Receive(2, f.data)
					}
				}
				exchange()
				if outdated != c.outdated || !slices.Equal(told[first], c.first) || !slices.Equal(told[other], c.rest) {
					t.Errorf("outdated %d times, the first member was told %v, the other %v", outdated, told[first], told[other])
				}
				if known := len(heard) == 0; known != (c.first != nil) {
					t.Errorf("before it knows: %v heard", heard)
				}
				exchange()
				if len(heard) == 0 {
					t.Error("once it knows, it may speak, and is not heard")
				}
				if want := uint64(7) << 56; (remembered == want) != (c.settled || c.heard == 0) {
					t.Errorf("store %x is remembered", remembered)
				}
				late := 0
				x.Join(first, func(*raftpb.Message) { late++ })
				if late != len(c.first) {
					t.Errorf("a member that comes later is told %d times, want %d", late, len(c.first))
				}
			})
		})
	}
}

// The only member of a group has nothing to say to others, and what it would answer them
// may have been lost.
func TestAnOldCopyIsNoticedWhereNoMemberSpeaks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		toY, toX := &wires{}, &wires{}
		x, y := replica.NewExchange(1, toY, quiet), replica.NewExchange(2, toX, quiet)
		defer x.Close()
		defer y.Close()
		outdated := 0
		for i, e := range []*replica.Exchange{x, y} {
			e.Identify(replica.Identity{
				Store: [16]byte{byte(i + 1)}, Sequence: func() uint64 { return 5 }, Opened: 5, Settled: func() bool { return true },
				Heard:    func(uint64) replica.Heard { return replica.Heard{Store: 1 << 56, Sequence: 1000, Session: 1} },
				Remember: func(uint64, replica.Heard) {}, Outdated: func(uint64, uint64) { outdated++ },
			})
		}
		x.Up(2)
		for range 10 {
			x.Tick()
		}
		synctest.Wait()
		for _, f := range toY.take() {
			y.Receive(1, f.data)
		}
		for _, f := range toX.take() {
			x.Receive(2, f.data)
		}
		if outdated != 1 {
			t.Errorf("the node heard %d times within a second that its store is an old copy, want once", outdated)
		}
		x.Down(2)
		for range 10 {
			x.Tick()
		}
		if synctest.Wait(); len(toY.take()) > 0 {
			t.Error("who cannot be reached is spoken to")
		}
	})
}

// Frames of one life of a node overtake each other: that is no old copy.
func TestAFrameThatWasOvertakenIsHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := replica.GroupOf([16]byte{15: 1}, 0)
		toY, toX := &wires{}, &wires{}
		x, y := replica.NewExchange(1, toY, quiet), replica.NewExchange(2, toX, quiet)
		defer x.Close()
		defer y.Close()
		sequence := uint64(0)
		for i, e := range []*replica.Exchange{x, y} {
			e.Identify(replica.Identity{
				Store: [16]byte{byte(i + 1)}, Sequence: func() uint64 { sequence++; return sequence }, Settled: func() bool { return true }, First: g,
				Heard: func(uint64) replica.Heard { return replica.Heard{} }, Remember: func(uint64, replica.Heard) {},
			})
		}
		heard := 0
		y.Join(g, func(*raftpb.Message) { heard++ })
		for range 5 {
			x.Send(g, []*raftpb.Message{message(raftpb.MsgHeartbeat, 1, 2)})
			synctest.Wait()
		}
		frames := toY.take()
		slices.Reverse(frames)
		for _, f := range frames {
			y.Receive(1, f.data)
		}
		if heard != 5 || len(toX.take()) > 0 {
			t.Errorf("%d of 5 messages were heard, or the sender was told that its store is old", heard)
		}
	})
}

func FuzzFrame(f *testing.F) {
	b := make([]byte, 36)
	copy(b, "SX\x02")
	f.Add(b)
	f.Add(replica.AppendMessage(b, replica.Group{}, message(raftpb.MsgApp, 1, 2, 10, 20)))
	f.Add(replica.AppendMessage(b, replica.Group{}, message(replica.MsgHello, 1, 2)))
	f.Fuzz(func(t *testing.T, data []byte) {
		x := replica.NewExchange(2, &wires{}, quiet)
		defer x.Close()
		x.Join(replica.Group{}, func(m *raftpb.Message) {
			if m.GetFrom() != 1 || m.GetTo() != 2 {
				t.Errorf("a message of %d for %d", m.GetFrom(), m.GetTo())
			}
			replica.AppendMessage(nil, replica.Group{}, m)
		})
		x.Receive(1, data)
	})
}

// BenchmarkMessage is what a message costs on both sides.
func BenchmarkMessage(b *testing.B) {
	for name, m := range map[string]*raftpb.Message{"heartbeat": message(raftpb.MsgHeartbeat, 1, 2), "entry of 64 KiB": message(raftpb.MsgApp, 1, 2, 64<<10)} {
		b.Run(name, func(b *testing.B) {
			buf := make([]byte, 0, 1<<20)
			b.ReportAllocs()
			for b.Loop() {
				buf = replica.AppendMessage(buf[:0], replica.Group{}, m)
				if _, _, _, err := replica.ReadMessage(1, 2, buf); err != nil {
					b.Fatal(err)
				}
			}
			b.SetBytes(int64(len(buf)))
		})
	}
}
