package transport_test

import (
	"bytes"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// routedBytes is what a node's NATS server has received from other servers.
func routedBytes(t *testing.T, n *node) (sum int64) {
	t.Helper()
	routes, err := n.Server().Routez(&server.RoutezOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range routes.Routes {
		sum += r.InBytes
	}
	return sum
}

func withDirect(value string) func(*transport.Options) {
	return func(o *transport.Options) { o.Lines = value }
}

func TestRecordsTravelDirectlyUnlessANodeOptsOut(t *testing.T) {
	tier.Slow(t)
	for name, c := range map[string]struct {
		a, b   string
		direct bool
	}{
		"defaults":        {"", "", true},
		"off and default": {transport.DirectOff, "", false},
		"any and a port":  {transport.DirectAny, "6223", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &embeddedWorld{}
			announced := make(chan struct{}, 16)
			listens := func(o *transport.Options) { o.Remember = func(map[int32]string) { announced <- struct{}{} } }
			a, b := join(t, w, 1, withDirect(c.a), listens), join(t, w, 2, withDirect(c.b), listens)
			a.see(t, 2, true)
			b.see(t, 1, true)
			want(t, announced, "an announcement")
			want(t, announced, "the other node's announcement")
			until(t, "the connections are as configured", func() bool { return lined(a) == c.direct && lined(b) == c.direct })
			frame := bytes.Repeat([]byte("x"), 2<<20) // more than one NATS message
			crosses(t, a, b, frame)
			crosses(t, b, a, frame)
			for _, n := range []*node{a, b} {
				if routed := routedBytes(t, n); (routed < int64(len(frame))) != c.direct || lined(n) != c.direct {
					t.Errorf("node %d got %d bytes, %d of them over NATS; direct: %v, want %v", n.number, len(frame), routed, lined(n), c.direct)
				}
			}
		})
	}
}

// The windows hold senders back, so that NATS never has to drop a slow consumer.
func TestAStalledReceiverOfLargeFramesIsNotCutOff(t *testing.T) {
	tier.Long(t)
	const frames, size = 12, 24 << 20 // in all more than the server buffers for a connection
	a, b := pair(t, &routedWorld{})
	stalled, got := make(chan struct{}), make(chan int, frames)
	b.Deliver(func(_ uint64, _ replica.Lane, data []byte) {
		<-stalled
		got <- len(data)
	}, nil)
	frame, sent := make([]byte, size), 0
	for sent < frames && a.Send(2, replica.Bulk, bytes.Clone(frame)) {
		sent++
	}
	close(stalled)
	if sent > 2 {
		t.Errorf("%d frames of %d MiB were accepted for a stalled receiver", sent, size>>20)
	}
	for ; sent < frames; sent++ {
		next := bytes.Clone(frame)
		until(t, "there is room", func() bool { return a.Send(2, replica.Bulk, next) })
	}
	for range frames {
		if n := want(t, got, "a frame"); n != size {
			t.Fatalf("%d bytes came, want %d", n, size)
		}
	}
	if dropped := a.Server().NumSlowConsumers() + b.Server().NumSlowConsumers(); dropped > 0 {
		t.Errorf("%d slow consumers", dropped)
	}
}
