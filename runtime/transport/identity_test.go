package transport_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// Somebody starts a second node and forgets to give it a number of its own.
func TestANumberBelongsToTheNodeThatHasIt(t *testing.T) {
	tier.Long(t)
	everywhere(t, func(t *testing.T, w world) {
		with := func(store string, taken chan error) func(*transport.Options) {
			return func(o *transport.Options) { o.Store, o.Taken = store, func(err error) { taken <- err } }
		}
		never, taken := make(chan error, 1), make(chan error, 1)
		a, b := join(t, w, 1), join(t, w, 2, with("first", never))
		first := a.see(t, 2, true)
		b.see(t, 1, true)
		second := join(t, w, 2, with("second", taken))
		if err := want(t, taken, "the second to end"); !strings.Contains(err.Error(), "a different data directory") {
			t.Errorf("it ends with %v", err)
		}
		if p := a.Peers()[0]; p != first {
			t.Errorf("node 2 is %+v, want %+v as before", p, first)
		}
		transport.Kill(second.Transport)
		transport.Kill(b.Transport)
		join(t, w, 2, with("third", never)) // its disk was lost
		for p := a.see(t, 2, true); p == first; p = a.see(t, 2, true) {
		}
		select {
		case err := <-never:
			t.Errorf("a node that was alone with its number has to end: %v", err)
		default:
		}
	})
}

func TestACopyNeverDisplacesTheRunningNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := memoryWorld{transport.NewMemory()}
		var registered atomic.Uint64
		a := join(t, w, 1, func(o *transport.Options) { o.Registered = func(int32) uint64 { return registered.Load() } })
		start := func(incarnation uint64, known bool) (*node, chan error) {
			ended := make(chan error, 1)
			return join(t, w, 2, func(o *transport.Options) {
				o.Store, o.Incarnation, o.Copy, o.Taken = "same", incarnation, known, func(err error) { ended <- err }
			}), ended
		}
		_, originalEnded := start(1, false)
		original := a.see(t, 2, true)
		registered.Store(1)
		for i, known := range []bool{false, true} {
			refused := a.Figures().Refused[transport.SameNumber]
			second, ended := start(uint64(2+i), known)
			if err := want(t, ended, "the copy to end"); !strings.Contains(err.Error(), "already running") {
				t.Errorf("the copy ends with %v", err)
			}
			transport.Kill(second.Transport)
			time.Sleep(2 * time.Second)
			if p := a.Peers()[0]; p != original || len(a.peers)+len(originalEnded) > 0 {
				t.Fatalf("node 2 is %+v, want %+v without a break", p, original)
			}
			if known && a.Figures().Refused[transport.SameNumber] != refused {
				t.Error("a process that knows itself for a copy sent hellos, which an older release would accept")
			}
		}

		registered.Store(4) // while the original was cut off
		if err := want(t, originalEnded, "the replaced process to end"); !strings.Contains(err.Error(), "a newer process") {
			t.Errorf("the replaced process ends with %v", err)
		}
	})
}

// A peer that restarts may hear the copy first.
func TestTheOriginalIsHeardAgainWhenACopyHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := memoryWorld{transport.NewMemory()}
		a := join(t, w, 1)
		second := join(t, w, 2, func(o *transport.Options) { o.Incarnation = 2 })
		a.see(t, 2, true)
		join(t, w, 2, func(o *transport.Options) { o.Incarnation = 1 })
		transport.Kill(second.Transport)
		if p := a.see(t, 2, true); p.Incarnation != 1 {
			t.Errorf("node 2 is %+v, want the original", p)
		}
	})
}

// A server proves that it has the key to those that it calls, and not to those
// that call it.
func TestANodeWithoutTheKeyIsRefusedAlsoByThoseWhoCallIt(t *testing.T) {
	w := &embeddedWorld{}
	a := join(t, w, 1)
	b := join(t, w, 2, keyed("a secret"))
	until(t, "both refuse", func() bool {
		return a.Figures().Refused[transport.WrongKey] > 0 && b.Figures().Refused[transport.WrongKey] > 0
	})
	if len(a.Peers())+len(b.Peers()) > 0 {
		t.Errorf("they are peers: %v, %v", a.Peers(), b.Peers())
	}
}
