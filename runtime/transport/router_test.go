package transport_test

import (
	"bytes"
	"fmt"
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

// faultyTrio is three nodes that drop the frames that lost selects while broken is set.
func faultyTrio(t *testing.T, w world, broken *atomic.Bool, lost func(transport.Frame) bool) (a, b, c *node) {
	filter := func(o *transport.Options) {
		o.Key = "key"
		o.Fault = func(f transport.Frame) transport.Fate { return transport.Fate{Drop: broken.Load() && lost(f)} }
	}
	return join(t, w, 1, filter), join(t, w, 2, filter), join(t, w, 3, filter)
}

// elapse advances the clock of the bubble, and lets the nodes react.
func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func betweenOneAndTwo(f transport.Frame) bool { return f.From+f.To == 3 }

func wantBrokenLinks(t *testing.T, n *node, want ...string) {
	t.Helper()
	if got := n.BrokenLinks(); !slices.Equal(got, want) {
		t.Errorf("node %d names %q, want %q", n.number, got, want)
	}
}

func TestAThirdNodeRelaysWhileALinkIsBroken(t *testing.T) {
	tier.Medium(t)
	for _, fault := range []struct {
		name, named string
		lost        func(transport.Frame) bool
	}{
		{"both ways", "is down", betweenOneAndTwo},
		{"one way", "is down", func(f transport.Frame) bool { return f.From == 1 && f.To == 2 }},
		{"one lane", "is down", func(f transport.Frame) bool { return betweenOneAndTwo(f) && f.Lane == transport.Actors }},
		{"large frames", "drops large packets (check the MTU)", func(f transport.Frame) bool { return f.From == 1 && f.To == 2 && f.Bytes > 1400 }},
	} {
		for _, fromStart := range []bool{false, true} {
			t.Run(fmt.Sprint(fault.name, ", from the start: ", fromStart), func(t *testing.T) {
				bubble(t, func(t *testing.T, net *transport.MemoryNet) {
					var broken atomic.Bool
					broken.Store(fromStart)
					a, b, c := faultyTrio(t, memoryWorld{net}, &broken, fault.lost)
					b.spawn(t, "echo", echo)
					connected := func() {
						a.downs(7 * time.Second)
						large := bytes.Repeat([]byte("x"), 2<<20)
						crosses(t, a, b, large)
						crosses(t, b, a, large)
						if _, err := ask.For[transport.Probe](t.Context(), a.system, actor.NewPID("2", "echo"), question(large)); err != nil {
							t.Error(err)
						}
						if n := a.downs(20*time.Second) + c.downs(time.Second); n > 0 {
							t.Errorf("%d sessions ended, want a stable path", n)
						}
					}
					elapse(time.Second)
					broken.Store(true)
					connected()
					wantBrokenLinks(t, a, "the network link to n2 "+fault.named+"; n3 relays its traffic")
					wantBrokenLinks(t, c)
					broken.Store(false)
					connected()
					wantBrokenLinks(t, a)
					wantBrokenLinks(t, b)
				})
			})
		}
	}
}

func TestANodeWhoseLargeFramesReachNobodyIsDownUntilTheyDo(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		var broken atomic.Bool
		a, b, _ := faultyTrio(t, memoryWorld{net}, &broken, func(f transport.Frame) bool { return f.From == 1 && f.Bytes > 1400 })
		elapse(time.Second)
		broken.Store(true)
		b.see(t, 1, false)
		elapse(time.Second)
		a.Send(2, replica.Control, []byte("a Raft heartbeat"))
		elapse(20 * time.Second)
		if len(b.peers) > 0 || len(b.frames) > 0 {
			t.Errorf("%d changes of peers and %d frames while the fault lasts, want none", len(b.peers), len(b.frames))
		}
		wantBrokenLinks(t, b, "the network link to n1 drops large packets (check the MTU)")
		broken.Store(false)
		b.see(t, 1, true)
		wantBrokenLinks(t, b)
	})
}

func TestAnotherNodeRelaysWhenTheRelayDies(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		w := memoryWorld{net}
		net.Cut(1, 2)
		a, b, c := join(t, w, 1), join(t, w, 2), join(t, w, 3)
		join(t, w, 4)
		a.see(t, 2, true)
		transport.Kill(c.Transport)
		elapse(3 * time.Second)
		crosses(t, a, b, []byte("records"))
		wantBrokenLinks(t, a, "the network link to n2 is down; n4 relays its traffic")
	})
}

func TestARelayedFrameFitsIntoANATSMessage(t *testing.T) {
	tier.Slow(t)
	var broken atomic.Bool
	broken.Store(true)
	a, b, _ := faultyTrio(t, &embeddedWorld{}, &broken, betweenOneAndTwo)
	a.see(t, 2, true)
	b.see(t, 1, true)
	crosses(t, a, b, make([]byte, 3<<20))
}
