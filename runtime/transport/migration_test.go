package transport_test

import (
	"testing"

	"github.com/sluicehq/sluice/runtime/transport"
)

func TestAMigratingNodeReachesBothKindsOfPeers(t *testing.T) {
	for name, previousKey := range map[string]string{"from open": "", "from a key": "old"} {
		t.Run(name, func(t *testing.T) {
			before, after, authority := &embeddedWorld{}, &embeddedWorld{}, newAuthority(t)
			secured := func(o *transport.Options) { o.Key, o.TLS = "new", authority }
			both := func(o *transport.Options) {
				o.Previous = &transport.Previous{Listen: "127.0.0.1:0", Routes: before.routes, Key: previousKey}
			}
			old := join(t, before, 1, keyed(previousKey))
			a, b := join(t, after, 2, secured, both), join(t, after, 3, secured, both)
			done := join(t, after, 4, secured)
			// A peer is up only when every lane has carried a frame in each direction.
			until(t, "the migrating nodes reach three peers, and the others two", func() bool {
				return up(old.Peers()) == 2 && up(a.Peers()) == 3 && up(b.Peers()) == 3 && up(done.Peers()) == 2
			})
			if n := a.Figures().Refused[transport.WrongKey] + b.Figures().Refused[transport.WrongKey]; n > 0 || len(done.Peers()) != 2 {
				t.Errorf("%d refusals, and the secured node has the peers %v; want none, and only the migrating nodes", n, done.Peers())
			}
		})
	}
}

func up(peers []transport.Peer) (n int) {
	for _, p := range peers {
		if p.Up {
			n++
		}
	}
	return n
}
