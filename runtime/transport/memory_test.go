package transport_test

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// bubble runs test with a clock of its own. Protoactor's throttle of dead
// letters wants a second at its end.
func bubble(t *testing.T, test func(t *testing.T, net *transport.MemoryNet)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Second) })
		test(t, transport.NewMemory())
	})
}

// downs counts how often a node is told of another's end during d.
func (n *node) downs(d time.Duration) (downs int) {
	for over := time.After(d); ; {
		select {
		case p := <-n.peers:
			if !p.Up {
				downs++
			}
		case <-over:
			return downs
		}
	}
}

func TestAnEndIsNoticedWithinAMomentAfterASecond(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		a, b := pair(t, memoryWorld{net})
		start := time.Now()
		transport.Kill(b.Transport)
		a.see(t, 2, false)
		if took := time.Since(start); took > 1200*time.Millisecond {
			t.Errorf("down after %v, want at most 1.2s", took)
		}
	})
}

// Who hears the other but is not heard must not take questions to it for
// answerable.
func TestACutOneWayIsSeenOnBothSides(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		a, b := pair(t, memoryWorld{net})
		start := time.Now()
		net.Cut(1, 2)
		b.see(t, 1, false)
		a.see(t, 2, false)
		if took := time.Since(start); took > 1500*time.Millisecond {
			t.Errorf("both know after %v, want at most 1.5s", took)
		}
		if n := a.downs(time.Minute) + b.downs(0); n > 0 {
			t.Errorf("%d more ends while the cut lasts", n)
		}
		net.Heal()
		a.see(t, 2, true)
		b.see(t, 1, true)
		b.spawn(t, "echo", echo)
		if _, err := ask.For[transport.Probe](t.Context(), a.system, actor.NewPID("2", "echo"), question(nil)); err != nil {
			t.Errorf("ask after the cut: %v", err)
		}
	})
}

// An idle lane carries only hellos or pings. The losses begin at each place in their rhythm.
func TestASessionOutlastsThreeLostFramesAndALateOne(t *testing.T) {
	for _, lane := range []transport.Lane{transport.Control, transport.Bulk, transport.Actors} {
		bubble(t, func(t *testing.T, net *transport.MemoryNet) {
			fates := make(chan transport.Fate, 4)
			a, b := pair(t, memoryWorld{net}, func(o *transport.Options) {
				o.Fault = func(f transport.Frame) transport.Fate {
					if f.From == 2 && f.Lane == lane && len(fates) > 0 {
						return <-fates
					}
					return transport.Fate{}
				}
			})
			for round := range 10 {
				for range 3 {
					fates <- transport.Fate{Drop: true}
				}
				fates <- transport.Fate{Delay: 190 * time.Millisecond}
				if n := a.downs(10*time.Second) + b.downs(0); n > 0 || len(fates) > 0 {
					t.Fatalf("lane %v, round %d: %d ends, and %d of the four frames were never sent", lane, round, n, len(fates))
				}
			}
		})
	}
}

// Four hellos or pings in a row must be lost before a node counts as gone: with
// one in a hundred lost that is about once in a year.
func TestALossyNetworkTakesNobodyDown(t *testing.T) {
	tier.Slow(t)
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		a, b := pair(t, memoryWorld{net})
		net.Fail(transport.Faults{Drop: 0.01, Again: 0.05, Late: 1, Delay: 200 * time.Millisecond, Seed: 1})
		if n := a.downs(time.Hour) + b.downs(0); n > 0 {
			t.Errorf("%d ends in an hour in which a hundredth is lost and all is late by up to 200 ms", n)
		}
	})
}

func TestASeedRepeatsTheFaultsOfALaneWhateverTheOthersCarry(t *testing.T) {
	fates := func(seed uint64, between ...transport.Frame) (all []transport.Fate) {
		net := transport.NewMemory()
		net.Fail(transport.Faults{Drop: 0.3, Again: 0.3, Late: 0.3, Delay: time.Second, Seed: seed})
		for range 100 {
			all = append(all, net.Fate(transport.Frame{From: 1, To: 2, Lane: transport.Bulk}))
			for _, other := range between {
				net.Fate(other)
			}
		}
		return all
	}
	otherLane, otherWay := transport.Frame{From: 1, To: 2, Lane: transport.Control}, transport.Frame{From: 2, To: 1, Lane: transport.Bulk}
	if !slices.Equal(fates(1), fates(1, otherLane, otherWay)) {
		t.Error("the frames of other lanes and links changed the faults")
	}
	if slices.Equal(fates(1), fates(2)) {
		t.Error("two seeds gave the same faults")
	}
}

// What the network loses is lost, but what comes to an actor comes once and in
// order.
func TestActorsAreToldOnceAndInOrder(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		a, b := pair(t, memoryWorld{net})
		const sent = 5000
		var last, came, wrong uint32
		b.spawn(t, "counts", func(c actor.Context) {
			if m, ok := c.Message().(transport.Probe); ok {
				n := binary.BigEndian.Uint32(m.Text)
				if n <= last {
					wrong++
				}
				last, came = n, came+1
			}
		})
		net.Fail(transport.Faults{Drop: 0.02, Again: 0.1, Late: 0.2, Delay: 3 * time.Millisecond, Seed: 2})
		for n := uint32(1); n <= sent; n++ {
			a.system.Root.Send(actor.NewPID("2", "counts"), question(binary.BigEndian.AppendUint32(nil, n)))
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if wrong > 0 || came < sent/2 || came == sent {
			t.Errorf("of %d messages %d came, %d of them twice or overtaken", sent, came, wrong)
		}
	})
}

// A watch is a promise: neither its beginning nor its end may get lost with a
// message.
func TestAWatchOutlivesMessagesThatAreLost(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		var lose atomic.Bool
		filter := func(o *transport.Options) {
			o.Fault = func(f transport.Frame) transport.Fate {
				return transport.Fate{Drop: lose.Load() && f.Lane == transport.Actors}
			}
		}
		w := memoryWorld{net}
		a, b := pair(t, w, filter)
		b.spawn(t, "first", func(actor.Context) {})
		b.spawn(t, "second", func(actor.Context) {})
		told := make(chan string, 10)
		watching := func(id string) {
			a.spawn(t, "watches "+id, func(c actor.Context) {
				switch m := c.Message().(type) {
				case *actor.Started:
					c.Watch(actor.NewPID("2", id))
				case *actor.Terminated:
					told <- m.Who.Id
				}
			})
			synctest.Wait()
		}
		lose.Store(true)
		watching("first") // is not told that it is watched
		lose.Store(false)
		time.Sleep(10 * time.Second)
		b.system.Root.Stop(actor.NewPID("2", "first"))
		if got := want(t, told, "an end"); got != "first" {
			t.Errorf("told of %s, want first", got)
		}
		watching("second")
		lose.Store(true)
		b.system.Root.Stop(actor.NewPID("2", "second")) // its end is not told
		synctest.Wait()
		lose.Store(false)
		if got := want(t, told, "an end"); got != "second" {
			t.Errorf("told of %s, want second", got)
		}
		time.Sleep(time.Minute)
		if len(told) > 0 {
			t.Errorf("told again: %s", <-told)
		}
	})
}

// What nobody reads must not pile up: beyond the window a question is refused
// at once.
func TestAQuestionThatDoesNotFitIsRefusedAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		a, b := pair(t, memoryWorld{net})
		b.spawn(t, "echo", echo)
		net.Cut(1, 2)
		start := time.Now()
		big := question(make([]byte, 1<<20))
		for range 8 {
			a.system.Root.Send(actor.NewPID("2", "echo"), big)
		}
		_, err := ask.For[transport.Probe](t.Context(), a.system, actor.NewPID("2", "echo"), big)
		if !errors.Is(err, ask.ErrGone) || time.Since(start) > 0 {
			t.Errorf("after %v: %v; want %v at once", time.Since(start), err, ask.ErrGone)
		}
		if n := a.Figures().Peers[0].Lanes[transport.Actors].Dropped; n < 2 {
			t.Errorf("%d messages dropped, want the eighth and the question at least", n)
		}
	})
}

// allUp reports whether each node has a session with each other one.
func allUp(nodes []*node) bool {
	up := 0
	for _, n := range nodes {
		for _, p := range n.Peers() {
			if p.Up {
				up++
			}
		}
	}
	return up == len(nodes)*(len(nodes)-1)
}

// However sessions end and begin, in the end both sides agree.
func TestSessionsAgreeAfterAnything(t *testing.T) {
	seeds := uint64(20)
	if tier.Sample() {
		seeds = 5
	}
	for seed := range seeds {
		bubble(t, func(t *testing.T, net *transport.MemoryNet) {
			w := memoryWorld{net}
			a, b := pair(t, w)
			c := join(t, w, 3)
			nodes := []*node{a, b, c}
			for _, n := range nodes {
				done := make(chan struct{})
				t.Cleanup(func() { close(done) })
				go func() { // who is not interested must not keep others waiting
					for {
						select {
						case <-n.peers:
						case <-done:
							return
						}
					}
				}()
				n.spawn(t, "echo", echo)
			}
			net.Fail(transport.Faults{Drop: 0.6, Again: 0.2, Late: 0.5, Delay: 2 * time.Second, Seed: seed})
			time.Sleep(2 * time.Minute)
			net.Heal()
			healed := time.Now()
			for !allUp(nodes) {
				if time.Since(healed) > 5*time.Second {
					t.Fatalf("seed %d: not all sessions are up 5s after the network healed", seed)
				}
				elapse(50 * time.Millisecond)
			}
			// A relay is left once the direct link has worked for 5s, and that restarts the session.
			elapse(10*time.Second - time.Since(healed))
			for _, n := range nodes {
				wantBrokenLinks(t, n)
				for _, p := range n.Peers() {
					if !p.Up {
						t.Errorf("seed %d: node %d does not hold node %d for up", seed, n.number, p.Node)
						continue
					}
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					to := actor.NewPID(map[int32]string{1: "1", 2: "2", 3: "3"}[p.Node], "echo")
					if _, err := ask.For[transport.Probe](ctx, n.system, to, question(nil)); err != nil {
						t.Errorf("seed %d: node %d asks node %d: %v", seed, n.number, p.Node, err)
					}
					cancel()
				}
			}
		})
	}
}

// Both sides count what was read in a session. One that begins another one counts anew,
// and so must the other, also when neither had called the first one up.
func TestANewSessionIsNotHeldUpByWhatWasReadInTheLast(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		var lose atomic.Bool
		lose.Store(true)
		w := memoryWorld{net}
		a := join(t, w, 1, func(o *transport.Options) {
			o.Fault = func(f transport.Frame) transport.Fate {
				return transport.Fate{Drop: lose.Load() && f.From == 2 && f.Lane == transport.Actors}
			}
		})
		b := join(t, w, 2)
		time.Sleep(3 * time.Second) // they hear each other, and neither is up
		send := func() {
			for range 20 {
				a.Send(2, replica.Bulk, make([]byte, 1<<20))
				time.Sleep(50 * time.Millisecond)
			}
		}
		send()
		if len(b.frames) == 0 {
			t.Fatal("nothing came before the nodes were up")
		}
		for len(b.frames) > 0 {
			<-b.frames
		}
		net.Cut(2, 1)
		time.Sleep(1500 * time.Millisecond)
		net.Heal()
		lose.Store(false)
		a.see(t, 2, true)
		b.see(t, 1, true)
		send()
		time.Sleep(time.Second)
		if n := len(b.frames); n != 20 {
			t.Errorf("%d frames came, want 20: %+v", n, a.Figures().Peers[0].Lanes[transport.Bulk])
		}
	})
}

// Among many nodes the window is so narrow that a large frame fits behind nothing else.
func TestALargeFrameDoesNotWaitForAnAckThatIsNotDue(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		w := memoryWorld{net}
		a, _ := pair(t, w)
		for n := range int32(31) {
			join(t, w, n+3)
		}
		time.Sleep(time.Second)
		a.Send(2, replica.Bulk, make([]byte, 100)) // the first after a pause is acknowledged at once
		synctest.Wait()
		a.Send(2, replica.Bulk, make([]byte, 100))
		synctest.Wait()
		if a.Send(2, replica.Bulk, make([]byte, 1<<20)) {
			t.Fatal("the large frame fits at once: the window is wider than this test needs")
		}
		synctest.Wait()
		if !a.Send(2, replica.Bulk, make([]byte, 1<<20)) {
			t.Error("no room for the large frame, though the small one has arrived")
		}
	})
}
