package tap

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func newTestHub() (*Hub, *Point) {
	h := NewHub(func() []Component { return []Component{{"n1", "a1", kinds.Sink, "k1", []Side{In}}} })
	return h, h.Point("a1", kinds.Sink, "k1", In)
}

func open(t testing.TB, h *Hub, q Request) string {
	q.Component = "k1"
	opened, err := h.Open(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return opened.ID
}

// offer overwrites the batch afterwards, as its next user would.
func offer(p *Point, bodies ...string) {
	batch := record.NewSlab(0)
	defer batch.Release()
	batch.SetCommon("host", []byte("web1"))
	for _, body := range bodies {
		batch.Append([]byte(body))
	}
	p.Offer(batch)
	clear(batch.Buffer())
}

func numbers(from, n int) []string {
	bodies := make([]string, n)
	for i := range bodies {
		bodies[i] = fmt.Sprint(from + i)
	}
	return bodies
}

func settled(t *testing.T, h *Hub, id string, cursor int64) Page {
	time.Sleep(2 * tick)
	page, err := h.Read(t.Context(), id, cursor, 0)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func TestASampleCountsWhatItSkips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, p := newTestHub()
		id := open(t, h, Request{Rate: 10})
		var flows sync.WaitGroup
		offer(p, numbers(0, 100)...)
		for range 4 {
			flows.Go(func() { offer(p, numbers(0, 100)...) })
		}
		flows.Wait()
		page := settled(t, h, id, 0)
		if want := (Counts{Seen: 500, Shown: 10, Unexamined: 490}); page.Counts != want {
			t.Errorf("got %+v, want %+v", page.Counts, want)
		}
		if e := page.Events[3]; e.Body != "3" || e.Headers["host"] != "web1" || !page.Running {
			t.Errorf("got %+v", e)
		}
		if again, rest := settled(t, h, id, 0), settled(t, h, id, 8); len(again.Events) != 10 || len(rest.Events) != 2 {
			t.Errorf("the same cursor gave %d events, and a later one %d", len(again.Events), len(rest.Events))
		}
	})
}

func TestAFilterFindsARareEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, p := newTestHub()
		id := open(t, h, Request{Where: `int(body) == 59999`})
		for i := range 15 { // 40,000 a second, for longer than the burst lasts
			offer(p, numbers(i*4000, 4000)...)
			time.Sleep(100 * time.Millisecond)
		}
		offer(p, "no number")
		page := settled(t, h, id, 0)
		if want := (Counts{Seen: 60001, Shown: 1, Unmatched: 59999, Failed: 1}); page.Counts != want || !strings.Contains(page.FilterError, "no number") {
			t.Errorf("got %+v, want %+v", page, want)
		}
	})
}

func TestMatchesAboveTheRateAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, p := newTestHub()
		id := open(t, h, Request{Where: `true`, Rate: 5})
		offer(p, numbers(0, 20)...)
		if got, want := settled(t, h, id, 0).Counts, (Counts{Seen: 20, Shown: 5, Dropped: 15}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestATapLeavesTheFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, p := newTestHub()
		limited, costly := open(t, h, Request{Limit: 2}), open(t, h, Request{Where: `len(1..1000000000) > 0`})
		offer(p, numbers(0, 5)...)
		if page := settled(t, h, limited, 0); !page.Done || page.Error != "" || page.Counts != (Counts{Seen: 5, Shown: 2, Unexamined: 3}) {
			t.Errorf("at the limit: %+v", page)
		}
		if page := settled(t, h, costly, 0); !page.Done || !strings.Contains(page.Error, "too costly") || p.samplers.Load() != nil {
			t.Errorf("with a costly filter: %+v", page)
		}
		for range tapsMax - 2 {
			open(t, h, Request{})
		}
		if _, err := h.Open(t.Context(), Request{Component: "k1"}); !errors.Is(err, ErrTooMany) {
			t.Errorf("one too many: %v", err)
		}
		time.Sleep(idleMax + time.Second)
		if _, err := h.Read(t.Context(), limited, 0, 0); !errors.Is(err, ErrNotFound) || p.samplers.Load() != nil || len(h.taps) > 0 {
			t.Errorf("without clients: %v, %d taps", err, len(h.taps))
		}
	})
}

func TestLargeAndBinaryEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, p := newTestHub()
		for _, where := range []string{"", `body endsWith "end"`} {
			id := open(t, h, Request{Where: where})
			offer(p, strings.Repeat("€", 100_000)+"end", "\xff\x00end")
			page, _ := h.Read(t.Context(), id, 0, WaitMax)
			text, binary := page.Events[0], page.Events[1]
			if text.Body != strings.Repeat("€", bodyMax/3) || !text.Truncated || text.Size != 300_003 || string(binary.BodyBase64) != "\xff\x00end" {
				t.Errorf("where %q: %d of %d bytes, and %+v", where, len(text.Body), text.Size, binary)
			}
		}
	})
}

func TestAStalledTapBoundsItsQueue(t *testing.T) {
	p, s, body := new(Point), newSampler(examineRate, true), strings.Repeat("x", 1<<20)
	p.attach(s)
	for range 24 {
		offer(p, body)
		s.refill(time.Second)
	}
	if len(s.queue) != 16 || s.unexamined.Load() != 8 {
		t.Errorf("%d queued, %d skipped", len(s.queue), s.unexamined.Load())
	}
}

func TestFind(t *testing.T) {
	all := []Component{
		{Node: "n1", Agent: "a1", Category: kinds.Sink, Name: "k1"}, {Node: "n2", Agent: "a1", Category: kinds.Sink, Name: "k1"},
		{Node: "n1", Agent: "a1", Category: kinds.Sink, Name: "x"}, {Node: "n1", Agent: "a1", Category: kinds.Channel, Name: "x"},
	}
	for _, name := range []string{"k1", "a1.k1", "a1.sink.k1", "a1.sinks.k1", "sink/k1", "agent/a1/sink/k1"} {
		if found, err := Find(all, name); len(found) != 2 {
			t.Errorf("%s: %v, %v", name, found, err)
		}
	}
	for name, want := range map[string]string{"x": "one of:\n  a1/channel/x\n  a1/sink/x", "k2": "there are:\n  a1/channel/x\n  a1/sink/k1\n  a1/sink/x"} {
		if _, err := Find(all, name); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// BenchmarkOffer is what a tap point costs a flow for a batch of 100 events.
func BenchmarkOffer(b *testing.B) {
	batch := record.NewSlab(0)
	defer batch.Release()
	for range 100 {
		batch.Append(make([]byte, 200))
	}
	for _, c := range []struct {
		name string
		tap  *Request
	}{{"unused", nil}, {"tapped", &Request{}}, {"filtered", &Request{Where: `body contains "x"`}}} {
		b.Run(c.name, func(b *testing.B) {
			h, p := newTestHub()
			if c.tap != nil {
				defer h.Close(open(b, h, *c.tap))
			}
			b.ReportAllocs()
			for b.Loop() {
				p.Offer(batch)
			}
		})
	}
}
