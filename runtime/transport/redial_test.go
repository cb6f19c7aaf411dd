package transport_test

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// relay stands between a node and those who dial its advertised address.
type relay struct {
	net.Listener
	mu    sync.Mutex
	to    string
	conns []net.Conn
}

func listenAt(t *testing.T, address string) *relay {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{Listener: l}
	t.Cleanup(r.cut)
	return r
}

func (r *relay) forwardTo(n *node) {
	r.to = n.Addr()
	go func() {
		for {
			in, err := r.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", r.to)
			if err != nil {
				_ = in.Close()
				continue
			}
			r.mu.Lock()
			r.conns = append(r.conns, in, out)
			r.mu.Unlock()
			go func() { _, _ = io.Copy(in, out); _ = in.Close() }()
			go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
		}
	}()
}

func (r *relay) cut() {
	_ = r.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		_ = c.Close()
	}
}

// addressBook is what a node keeps over a restart.
type addressBook struct {
	atomic.Pointer[map[int32]string]
}

func (b *addressBook) keep(o *transport.Options) {
	o.Addresses, o.Remember = b.all(), func(m map[int32]string) { b.Store(&m) }
}

func (b *addressBook) all() map[int32]string {
	if m := b.Load(); m != nil {
		return *m
	}
	return nil
}

func TestDiscoveredNodesConnectAfterAnOutage(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	secured := newAuthority(t)
	secure := func(o *transport.Options) { o.Key, o.TLS = "a secret", secured }
	seed := "nats://" + join(t, &embeddedWorld{}, 1, secure).Addr()
	nodes, addresses := map[int32]*node{}, map[int32]string{}
	for _, id := range []int32{2, 3} {
		closed := listenAt(t, "127.0.0.1:0")
		closed.cut() // NATS's only attempt fails
		addresses[id] = closed.Addr().String()
		nodes[id] = join(t, &embeddedWorld{[]string{seed}}, id, secure, func(o *transport.Options) { o.Advertise = addresses[id] })
		nodes[id].see(t, 1, true)
	}
	for range 2 { // they have never met; then they have
		until(t, "both dial the other", func() bool { return nodes[2].Dials(addresses[3]) && nodes[3].Dials(addresses[2]) })
		var relays []*relay
		for id, n := range nodes {
			relays = append(relays, listenAt(t, addresses[id]))
			relays[len(relays)-1].forwardTo(n)
		}
		until(t, "they are connected without node 1", func() bool {
			peers := nodes[2].Figures().Peers
			return len(peers) == 2 && peers[1].Line
		})
		for _, r := range relays {
			r.cut()
		}
		until(t, "node 1 relays", func() bool { return nodes[2].Relayed(3) })
	}
}

func TestANodeReturnsOnAnotherAddressAfterItsSeedWasRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	seed := join(t, &embeddedWorld{}, 1)
	seedAddress := seed.Addr()
	routes := []string{"nats://" + seedAddress}
	var staying, moving addressBook
	var removed atomic.Int32
	a := join(t, &embeddedWorld{routes}, 2, staying.keep, func(o *transport.Options) {
		o.Removed = func(node int32) bool { return node == removed.Load() }
	})
	b := join(t, &embeddedWorld{routes}, 3, moving.keep)
	a.see(t, 3, true)
	until(t, "each knows the other's address", func() bool { return staying.all()[3] == b.Addr() && moving.all()[2] == a.Addr() })
	old := b.Addr()
	transport.Kill(seed.Transport)
	transport.Kill(b.Transport)
	until(t, "the missing node is dialed", func() bool { return a.Dials(old) })

	b = join(t, &embeddedWorld{routes}, 3, moving.keep)
	address := b.Addr()
	a.see(t, 3, true)
	until(t, "its old address is dropped", func() bool { return staying.all()[3] == address && !a.Dials(old) })

	transport.Kill(b.Transport)
	until(t, "its new address is dialed", func() bool { return a.Dials(address) })
	removed.Store(3)
	until(t, "a removed node is forgotten", func() bool { return staying.all()[3] == "" && !a.Dials(address) })
}
