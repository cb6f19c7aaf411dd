package transport_test

import (
	"bytes"
	"crypto/tls"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

// lined says whether n brings others their records without NATS in between.
func lined(n *node) bool { return n.Figures().Peers[0].Line }

// routedWorld is embeddedWorld without direct connections.
type routedWorld struct{ embeddedWorld }

func (w *routedWorld) start(o transport.Options) (*transport.Transport, error) {
	o.Lines = transport.DirectOff
	return w.embeddedWorld.start(o)
}

// crosses has a frame of bulk go from a to b.
func crosses(t *testing.T, a, b *node, frame []byte) {
	t.Helper()
	a.Send(uint64(b.number), replica.Bulk, bytes.Clone(frame))
	if f := want(t, b.frames, "a frame"); f.lane != replica.Bulk || !bytes.Equal(f.data, frame) {
		t.Fatalf("%d bytes were sent, %d came on lane %v", len(frame), len(f.data), f.lane)
	}
}

func TestRecordsPassNATSByAsLongAsALineHolds(t *testing.T) {
	tier.Slow(t)
	for name, secured := range map[string]*tls.Config{"plain": nil, "with TLS": newAuthority(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &embeddedWorld{}
			change := func(o *transport.Options) { o.TLS, o.Key = secured, "key" }
			a, b := pair(t, w, change)
			until(t, "there is a line", func() bool { return lined(a) })
			for _, size := range []int{1, 70_000, 3 << 20} { // the last is more than NATS takes at once
				crosses(t, a, b, bytes.Repeat([]byte("x"), size))
			}
			if refused := b.Figures().Refused[transport.WrongKey]; refused > 0 {
				t.Errorf("%d refusals are counted, want none", refused)
			}
			a.BreakDirect(2)
			crosses(t, b, a, []byte("the other way"))
			until(t, "the break is noticed", func() bool { // by who writes
				a.Send(2, replica.Bulk, []byte("lost, perhaps"))
				return !lined(a)
			})
			for len(b.frames) > 0 {
				<-b.frames
			}
			a.Send(2, replica.Bulk, []byte("by NATS"))
			for string(want(t, b.frames, "a frame").data) != "by NATS" {
			}
			until(t, "there is a line again", func() bool { return lined(a) })
		})
	}
}

func TestADirectConnectionNeedsTheKeyOfTheCluster(t *testing.T) {
	a := join(t, &embeddedWorld{}, 1, keyed("key"))
	for _, password := range []string{"", "key"} { // the password is derived from the key
		_, err := direct.Dial(t.Context(), direct.Target{Addresses: []string{a.Addr()}, ServerID: a.Server().ID(), Password: password})
		if err == nil || !strings.Contains(err.Error(), "Authorization Violation") {
			t.Errorf("with the password %q: got %v, want a refusal", password, err)
		}
	}
	if n := a.Figures().Refused[transport.WrongKey]; n != 2 {
		t.Errorf("%d refusals are counted, want 2", n)
	}
}

func TestADirectConnectionIsMadeOnlyToTheAnnouncedServer(t *testing.T) {
	a := join(t, &embeddedWorld{}, 1)
	if _, err := direct.Dial(t.Context(), direct.Target{Addresses: []string{a.Addr()}, ServerID: "another"}); err == nil || !strings.Contains(err.Error(), "not the peer") {
		t.Errorf("got %v, want an error about the listener", err)
	}
	// This fails if a new version of the NATS server does not let go of the connection.
	other := join(t, &embeddedWorld{}, 2)
	sender, err := direct.Dial(t.Context(), direct.Target{Addresses: []string{other.Addr(), a.Addr()}, ServerID: a.Server().ID()})
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	if err := sender.Write([]wirebuf.Vector{{Own: []byte("no frame")}}); err != nil {
		t.Fatal(err)
	}
	until(t, "the frame is refused", func() bool { return a.Figures().Refused[transport.Malformed] == 1 })
}

// A line whose path has gone dark is given up while the nodes hear each other by
// NATS; what is sent meanwhile is bounded.
func TestALineThatBringsNothingOverIsGivenUp(t *testing.T) {
	tier.Long(t)
	w := &embeddedWorld{}
	a, b := pair(t, w)
	until(t, "there is a line", func() bool { return lined(a) })
	dark := make(chan struct{})
	b.Deliver(func(from uint64, lane replica.Lane, data []byte) {
		if lane == replica.Bulk {
			<-dark
		}
		b.frames <- frame{from, lane, data}
	}, nil)
	refused := false
	until(t, "the line is given up", func() bool {
		refused = !a.Send(2, replica.Bulk, make([]byte, 1<<20)) || refused
		return !lined(a)
	})
	f := a.Figures().Peers[0]
	if !f.Up {
		t.Error("the node is down")
	}
	if bulk := f.Lanes[transport.Bulk]; bulk.InFlight > 9<<20 || !refused {
		t.Errorf("%d MiB on their way, one refused: %v", bulk.InFlight>>20, refused)
	}
	close(dark)
	for {
		a.Send(2, replica.Bulk, []byte("by NATS"))
		if string(want(t, b.frames, "a frame").data) == "by NATS" {
			return
		}
	}
}
