package transport_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// until waits for what nobody tells.
func until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for late := time.After(patience); !holds(); {
		select {
		case <-late:
			t.Fatalf("not so: %s", what)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func TestEachNodeHearsOfEachThroughOne(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		nodes := []*node{join(t, w, 1), join(t, w, 2)}
		if e, ok := w.(*embeddedWorld); ok {
			e.routes = e.routes[:1] // the third is told of the first only
		}
		nodes = append(nodes, join(t, w, 3))
		for _, n := range nodes {
			until(t, "each is up for each", func() bool {
				up := 0
				for _, p := range n.Peers() {
					if p.Up {
						up++
					}
				}
				return up == 2
			})
		}
	})
}

func TestAQuestionToANodeThatDiesIsAnswered(t *testing.T) {
	tier.Long(t)
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		asked := make(chan struct{})
		b.spawn(t, "silent", func(c actor.Context) {
			if _, ok := c.Message().(transport.Probe); ok {
				close(asked)
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		failed := make(chan error)
		go func() {
			_, err := ask.For[transport.Probe](ctx, a.system, actor.NewPID("2", "silent"), question(nil))
			failed <- err
		}()
		want(t, asked, "the question")
		transport.Kill(b.Transport)
		if err := want(t, failed, "an answer"); !errors.Is(err, ask.ErrGone) {
			t.Errorf("ask a node that dies: got %v, want %v", err, ask.ErrGone)
		}
	})
}

func TestAnAnswerToANodesEarlierLifeReachesNobody(t *testing.T) {
	tier.Slow(t)
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		held, release := make(chan *actor.PID, 1), make(chan struct{})
		a.spawn(t, "slow", func(c actor.Context) {
			if _, ok := c.Message().(transport.Probe); ok {
				held <- c.Sender()
				<-release
				c.Respond(question([]byte("for the dead")))
			}
		})
		b.spawn(t, "asker", func(c actor.Context) {
			if _, ok := c.Message().(*actor.Started); ok {
				c.Request(actor.NewPID("1", "slow"), question(nil))
			}
		})
		sender := want(t, held, "the question")
		if sender.Address != "2" || sender.Id != "asker" {
			t.Errorf("asked by %v, want asker of node 2", sender)
		}
		before := a.Peers()[0].Incarnation
		transport.Kill(b.Transport)
		again := join(t, w, 2)
		for p := a.see(t, 2, true); p.Incarnation <= before; p = a.see(t, 2, true) {
		}
		heard := make(chan string, 10)
		again.see(t, 1, true)
		again.spawn(t, "asker", func(c actor.Context) {
			if m, ok := c.Message().(transport.Probe); ok {
				heard <- string(m.Text)
			}
		})
		dead := a.Figures().Undeliverable
		close(release)
		until(t, "the answer goes nowhere", func() bool { return a.Figures().Undeliverable > dead })
		a.system.Root.Send(actor.NewPID("2", "asker"), question([]byte("for the living")))
		if got := want(t, heard, "a message"); got != "for the living" {
			t.Errorf("the new asker hears %q", got)
		}
	})
}

func TestNodesOfTwoClustersRefuseEachOther(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a := join(t, w, 1)
		b := join(t, w, 2, func(o *transport.Options) { o.Cluster = func() string { return "another" } })
		until(t, "both refuse", func() bool {
			return a.Figures().Refused[transport.OtherCluster] > 0 && b.Figures().Refused[transport.OtherCluster] > 0
		})
		if len(a.Peers())+len(b.Peers()) > 0 {
			t.Errorf("they are peers: %v, %v", a.Peers(), b.Peers())
		}
	})
}

// A new node has no cluster yet, and asks one for it.
func TestANodeWithoutAClusterIsHeard(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a := join(t, w, 1)
		b := join(t, w, 2, func(o *transport.Options) { o.Cluster = func() string { return "" } })
		a.see(t, 2, true)
		b.see(t, 1, true)
	})
}

func TestAnEarlierLifeOfANodeIsRefused(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		life := func(n uint64) func(*transport.Options) {
			return func(o *transport.Options) { o.Incarnation = n }
		}
		a := join(t, w, 1)
		b := join(t, w, 2, life(7))
		a.see(t, 2, true)
		b.see(t, 1, true)
		old := join(t, w, 2, life(6))
		until(t, "it is refused by the other, and knows of its successor", func() bool {
			return a.Figures().Refused[transport.OldIncarnation] > 0 && old.Figures().Refused[transport.OldIncarnation] > 0
		})
		if p := a.Peers()[0]; !p.Up || p.Incarnation != 7 {
			t.Errorf("node 2 is %+v, want it up in its life 7", p)
		}
		b.spawn(t, "echo", echo)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if _, err := ask.For[transport.Probe](ctx, a.system, actor.NewPID("2", "echo"), question(nil)); err != nil {
			t.Error(err)
		}
	})
}

// A follower whose disk stands still must not keep votes and questions waiting,
// nor have NATS hold ever more for it.
func TestBulkThatStandsStillDelaysNothingElse(t *testing.T) {
	tier.Slow(t)
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		b.spawn(t, "echo", echo)
		stuck, release, control := make(chan struct{}, 1), make(chan struct{}), make(chan struct{}, 1)
		came := make(chan int, 1000)
		b.Deliver(func(_ uint64, lane replica.Lane, frame []byte) {
			if lane == replica.Control {
				control <- struct{}{}
				return
			}
			task.Notify(stuck)
			<-release
			came <- len(frame)
		}, nil)
		room := make(chan struct{}, 1000)
		a.Deliver(func(uint64, replica.Lane, []byte) {}, func(uint64) { room <- struct{}{} })
		const all, size, window = 100, 256 << 10, 8 << 20
		sent := 0
		for sent < all && a.Send(2, replica.Bulk, make([]byte, size)) {
			sent++
		}
		want(t, stuck, "bulk")
		a.Send(2, replica.Control, []byte("vote"))
		want(t, control, "a vote")
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if _, err := ask.For[transport.Probe](ctx, a.system, actor.NewPID("2", "echo"), question(nil)); err != nil {
			t.Errorf("ask beside bulk that waits: %v", err)
		}
		bulk := a.Figures().Peers[0].Lanes[transport.Bulk]
		if bulk.InFlight > window || sent == all || len(room) > 0 {
			t.Errorf("%d frames taken, %+v, told %d times of room; want at most %d bytes on their way", sent, bulk, len(room), window)
		}
		close(release)
		for sent < all {
			want(t, room, "room")
			for sent < all && a.Send(2, replica.Bulk, make([]byte, size)) {
				sent++
			}
		}
		for range all {
			if n := want(t, came, "what was taken"); n != size {
				t.Fatalf("a frame of %d bytes", n)
			}
		}
		until(t, "all is read", func() bool { return a.Figures().Peers[0].Lanes[transport.Bulk].InFlight == 0 })
		if p := a.Peers()[0]; !p.Up {
			t.Error("the node went down over it")
		}
	})
}

func TestANodeThatLeavesIsDownAtOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		start := time.Now()
		if err := b.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.see(t, 2, false)
		t.Logf("down after %v", time.Since(start))
	})
}

func TestAMessageWithoutANumberIsNotSent(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		b.spawn(t, "echo", echo)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		type unknown struct{}
		if _, err := ask.For[unknown](ctx, a.system, actor.NewPID("2", "echo"), unknown{}); !errors.Is(err, ask.ErrGone) {
			t.Errorf("got %v, want %v", err, ask.ErrGone)
		}
	})
}
