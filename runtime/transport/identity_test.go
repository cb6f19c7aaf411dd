package transport_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/tier"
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
