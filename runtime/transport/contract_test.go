package transport_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// patience is how long a test waits for what must come.
const patience = 30 * time.Second

// node is one of a test's.
type node struct {
	*transport.Transport
	system *actor.ActorSystem
	number int32
	peers  chan transport.Peer // as Watch tells
	frames chan frame
}

type frame struct {
	from uint64
	lane replica.Lane
	data []byte
}

// world is where a test's nodes run.
type world interface {
	start(o transport.Options) (*transport.Transport, error)
}

type memoryWorld struct{ *transport.MemoryNet }

func (w memoryWorld) start(o transport.Options) (*transport.Transport, error) { return w.Start(o) }

// everywhere runs a test of the contract over each carrier.
func everywhere(t *testing.T, test func(t *testing.T, w world)) {
	t.Run("memory", func(t *testing.T) { test(t, memoryWorld{transport.NewMemory()}) })
	t.Run("embedded", func(t *testing.T) { test(t, &embeddedWorld{}) })
	t.Run("external", func(t *testing.T) { test(t, &externalWorld{url: natsServer(t, nil).ClientURL()}) })
}

func quietly() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithDeadLetterRequestLogging(false), actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}))
}

// join starts a node; its end is the test's.
func join(t testing.TB, w world, number int32, change ...func(*transport.Options)) *node {
	t.Helper()
	n := &node{system: quietly(), number: number, peers: make(chan transport.Peer, 100), frames: make(chan frame, 1000)}
	o := transport.Options{Node: number, Name: fmt.Sprintf("n%d", number), System: n.system, Cluster: func() string { return "c" }}
	for _, c := range change {
		c(&o)
	}
	var err error
	if n.Transport, err = w.start(o); err != nil {
		t.Fatalf("start node %d: %v", number, err)
	}
	n.Watch(func(p transport.Peer) { n.peers <- p })
	n.Deliver(func(from uint64, lane replica.Lane, b []byte) { n.frames <- frame{from, lane, b} }, nil)
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Errorf("close node %d: %v", number, err)
		}
		n.system.Shutdown()
	})
	return n
}

// see waits until a node is told that another went up or down.
func (n *node) see(t testing.TB, other int32, up bool) transport.Peer {
	t.Helper()
	late := time.After(patience)
	for {
		select {
		case p := <-n.peers:
			if p.Node == other && p.Up == up {
				return p
			}
		case <-late:
			t.Fatalf("node %d is not told that node %d is up: %v; it knows %+v", n.number, other, up, n.Figures())
		}
	}
}

func pair(t testing.TB, w world, change ...func(*transport.Options)) (*node, *node) {
	t.Helper()
	a, b := join(t, w, 1, change...), join(t, w, 2, change...)
	a.see(t, 2, true)
	b.see(t, 1, true)
	return a, b
}

func want[T any](t testing.TB, c <-chan T, what string) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(patience):
		t.Fatalf("%s: nothing came", what)
	}
	return v
}

func (n *node) spawn(t testing.TB, id string, receive func(actor.Context)) {
	t.Helper()
	if _, err := n.system.Root.SpawnNamed(actor.PropsFromFunc(receive), id); err != nil {
		t.Fatal(err)
	}
}

// question and answer stand for messages of the actors. They are the only ones
// in these tests that say what is in them.
func question(b []byte) transport.Probe { return transport.Probe{Text: b} }

func echo(c actor.Context) {
	if q, ok := c.Message().(transport.Probe); ok {
		c.Respond(q)
	}
}

func TestAnActorOfAnotherNodeAnswersAQuestion(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		b.spawn(t, "echo", echo)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		got, err := ask.For[transport.Probe](ctx, a.system, actor.NewPID("2", "echo"), question([]byte("hi")))
		if err != nil || string(got.Text) != "hi" {
			t.Errorf("asked hi: got %q, %v", got.Text, err)
		}
	})
}

func TestAQuestionToNobodyIsAnsweredAtOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a, _ := pair(t, w)
		for _, pid := range []*actor.PID{actor.NewPID("2", "nobody"), actor.NewPID("9", "echo"), actor.NewPID("x", "echo")} {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if _, err := ask.For[transport.Probe](ctx, a.system, pid, question(nil)); !errors.Is(err, ask.ErrGone) {
				t.Errorf("ask %s of node %s: got %v, want %v", pid.Id, pid.Address, err, ask.ErrGone)
			}
		}
	})
}

func TestFramesComeInOrderAndWhole(t *testing.T) {
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		big := bytes.Repeat([]byte("sluice"), 5<<20/6)
		for i := range 200 {
			a.Send(2, replica.Control, binary.BigEndian.AppendUint32(nil, uint32(i)))
		}
		a.Send(2, replica.Bulk, bytes.Clone(big))
		control, bulk := uint32(0), false
		for control < 200 || !bulk {
			f := want(t, b.frames, "frames")
			switch {
			case f.from != 1:
				t.Fatalf("a frame of node %d, want 1", f.from)
			case f.lane == replica.Bulk:
				if bulk = bytes.Equal(f.data, big); !bulk {
					t.Fatalf("%d bytes were sent, %d others came", len(big), len(f.data))
				}
			case binary.BigEndian.Uint32(f.data) != control:
				t.Fatalf("frame %d came for frame %d", binary.BigEndian.Uint32(f.data), control)
			default:
				control++
			}
		}
	})
}

func TestThoseWhoWatchAreToldOfAnEndElsewhere(t *testing.T) {
	tier.Long(t)
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		b.spawn(t, "stops", func(actor.Context) {})
		b.spawn(t, "stays", func(actor.Context) {})
		told := make(chan *actor.Terminated, 10)
		watched := make(chan struct{})
		a.spawn(t, "watcher", func(c actor.Context) {
			switch m := c.Message().(type) {
			case *actor.Started:
				for _, id := range []string{"nobody", "stops", "stays"} {
					c.Watch(actor.NewPID("2", id))
				}
				close(watched)
			case *actor.Terminated:
				told <- m
			}
		})
		want(t, watched, "watching")
		if m := want(t, told, "an end"); m.Who.Id != "nobody" || m.Who.Address != "2" || m.Why != actor.TerminatedReason_NotFound {
			t.Errorf("watching nobody: told of %v, %v", m.Who, m.Why)
		}
		a.system.Root.Stop(actor.NewPID("2", "stops"))
		if m := want(t, told, "an end"); m.Who.Id != "stops" || m.Why != actor.TerminatedReason_Stopped {
			t.Errorf("after stops was stopped: told of %v, %v", m.Who, m.Why)
		}
		transport.Kill(b.Transport)
		start := time.Now()
		if m := want(t, told, "an end"); m.Who.Id != "stays" || m.Why != actor.TerminatedReason_AddressTerminated {
			t.Errorf("after the node's end: told of %v, %v", m.Who, m.Why)
		}
		t.Logf("told of the node's end after %v", time.Since(start))
		a.see(t, 2, false)
	})
}
