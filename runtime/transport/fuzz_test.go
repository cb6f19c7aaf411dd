package transport

import (
	"io"
	"log/slog"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/release"
)

// Frames come from whoever holds the key; what they say must not end a node,
// nor take memory that was not sent.
func FuzzNATSEnvelope(f *testing.F) {
	quiet := slog.New(slog.NewTextHandler(io.Discard, nil))
	system := actor.NewActorSystem(actor.WithDeadLetterRequestLogging(false), actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
	t, err := NewMemory().Start(Options{Node: 1, System: system, Log: quiet, Incarnation: 5})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		t.end()
		system.Shutdown()
	})
	t.Deliver(func(uint64, replica.Lane, []byte) {}, nil)
	if _, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), "echo"); err != nil {
		f.Fatal(err)
	}
	known := func() *peer { // node 2 in a session, whatever was said before
		t.mu.Lock()
		defer t.mu.Unlock()
		p := t.meet(2, 9, "n2", "", release.Current)
		p.theirs.Store(77)
		p.last.Store(t.now())
		return p
	}
	c := t.codecs
	for _, msg := range []any{watch{"w"}, unwatch{"w"}, terminated{"w", actor.TerminatedReason_NotFound}, stop{}, &actor.DeadLetterResponse{}, Probe{[]byte("p")}} {
		for _, system := range []bool{false, true} {
			b, err := c.seal(nil, "echo", "from", system, msg)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(uint8(Actors), uint8(whole), b)
		}
	}
	greet := greeting{name: "n2", hears: []heard{{1, 5, 3, 4, 7}}}
	f.Add(uint8(Control), uint8(hello), greet.append(nil))
	f.Add(uint8(Control), uint8(ack), make([]byte, 8*lanes))
	f.Add(uint8(Bulk), uint8(part), piece{1, frameMax, 0}.append([]byte("a")))
	f.Add(uint8(Bulk), uint8(part), piece{1, 2, 1}.append([]byte("b")))
	f.Add(uint8(Bulk), uint8(0), []byte("not a frame"))
	f.Fuzz(func(t2 *testing.T, lane, k uint8, payload []byte) {
		lane %= lanes
		p := known()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		start := time.Now()
		t.arrive(Lane(lane), append([]byte(nil), payload...)) // with a trailer of its own making
		r := trailer{incarnation: 9, to: 5, position: uint64(len(payload)) + trailerBytes, session: 77, echo: p.session, from: 2, kind: kind(k)}
		t.arrive(Lane(lane), r.append(append([]byte(nil), payload...)))
		took := time.Since(start)
		runtime.ReadMemStats(&after)
		if grown := after.TotalAlloc - before.TotalAlloc; grown > 16*uint64(len(payload))+1<<20 {
			t2.Errorf("%d bytes took %d of memory", len(payload), grown)
		}
		if took > 10*time.Second {
			t2.Errorf("%d bytes took %v", len(payload), took)
		}
		if e, msg, err := c.open(payload); err == nil {
			again, err := c.seal(nil, e.to, e.from, e.system, msg)
			if err != nil {
				t2.Fatalf("%T came and cannot be sent: %v", msg, err)
			}
			if _, same, err := c.open(again); err != nil || !reflect.DeepEqual(same, msg) {
				t2.Errorf("%#v came, %#v would go on: %v", msg, same, err)
			}
		}
	})
}
