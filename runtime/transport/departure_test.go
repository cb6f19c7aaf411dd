package transport_test

import (
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

func TestAPeerThatExitsIsToldFromOneThatFallsSilent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var deaf atomic.Bool
	w := &embeddedWorld{}
	watcher := join(t, w, 1, func(o *transport.Options) {
		o.Fault = func(f transport.Frame) transport.Fate { return transport.Fate{Drop: f.From == 4 && deaf.Load()} }
	})
	for _, c := range []struct {
		peer int32
		end  func(*node)
		want transport.Departure
	}{
		{2, func(n *node) { _ = n.Close(t.Context()) }, transport.Exited},
		{3, func(n *node) { transport.Kill(n.Transport) }, transport.Exited},
		{4, func(*node) { deaf.Store(true) }, transport.TimedOut},
	} {
		n := join(t, w, c.peer)
		watcher.see(t, c.peer, true)
		c.end(n)
		watcher.see(t, c.peer, false)
		if got := watcher.Departure(c.peer); got != c.want {
			t.Errorf("node %d: got departure %d, want %d", c.peer, got, c.want)
		}
	}
	deaf.Store(false)
	watcher.see(t, 4, true)
	if got := watcher.Departure(4); got != transport.UnknownDeparture {
		t.Errorf("a peer that is back has departure %d", got)
	}
}
