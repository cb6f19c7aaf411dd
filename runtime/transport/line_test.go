package transport_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// lined says whether n brings others their records without NATS in between.
func lined(n *node) bool { return n.Figures().Peers[0].Line }

// directWorld is embeddedWorld with direct connections.
type directWorld struct{ embeddedWorld }

func (w *directWorld) start(o transport.Options) (*transport.Transport, error) {
	o.Lines = transport.AnyLines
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
	tier.Long(t)
	for name, secured := range map[string]*tls.Config{"plain": nil, "with TLS": newAuthority(t)} {
		t.Run(name, func(t *testing.T) {
			w := &directWorld{}
			change := func(o *transport.Options) { o.TLS = secured }
			a, b := join(t, w, 1, change), join(t, w, 2, change)
			a.see(t, 2, true)
			b.see(t, 1, true)
			until(t, "there is a line", func() bool { return lined(a) })
			for _, size := range []int{1, 70_000, 3 << 20} { // the last is more than NATS takes at once
				crosses(t, a, b, bytes.Repeat([]byte("x"), size))
			}
			b.BreakLines()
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

// A service manager may keep a process from asking for the machine's addresses.
func TestANodeThatCannotSayWhereItIsTellsWhatThatCosts(t *testing.T) {
	for name, say := range map[string]func() ([]net.Addr, error){
		"not told":      func() ([]net.Addr, error) { return nil, syscall.EAFNOSUPPORT },
		"loopback only": func() ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: net.IPv4(127, 0, 0, 1)}}, nil },
	} {
		t.Run(name, func(t *testing.T) {
			transport.Addresses(t, say)
			log := make(logged, 100)
			join(t, &directWorld{}, 1, func(o *transport.Options) { o.Listen, o.Log = "0.0.0.0:0", slog.New(slog.NewTextHandler(log, nil)) })
			for !strings.Contains(want(t, log, "a line about cluster-advertise"), "cluster-advertise") {
			}
		})
	}
}

// logged are lines of a log.
type logged chan string

func (l logged) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// Who found the port by chance has nothing of it.
func TestALineNeedsTheSecretOfTheCluster(t *testing.T) {
	w := &directWorld{}
	a, b := pair(t, w)
	conn, err := net.Dial("tcp", a.LinesAt())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	if got, _ := io.ReadAll(conn); len(got) != 16 {
		t.Errorf("a stranger is told %d bytes, want 16: what it would have to sign", len(got))
	}
	until(t, "it is counted", func() bool { return a.Figures().Refused[transport.WrongKey] == 1 })
	crosses(t, b, a, []byte("x"))
}

// A line whose path has gone dark is given up while the nodes hear each other by
// NATS; what is sent meanwhile is bounded.
func TestALineThatBringsNothingOverIsGivenUp(t *testing.T) {
	tier.Long(t)
	w := &directWorld{}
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
