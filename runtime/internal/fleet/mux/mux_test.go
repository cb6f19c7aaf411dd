package mux

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// wire is one direction of a link with an endless queue, which any number of ends share.
type wire struct {
	rate  int // bytes a second
	delay time.Duration
	free  time.Time
	bytes int
	queue chan packet
}

type packet struct {
	due     time.Time
	deliver func()
}

func newWire(t *testing.T, rate int, delay time.Duration) *wire {
	w := &wire{rate: rate, delay: delay, queue: make(chan packet, 1<<16)}
	go func() {
		for {
			select {
			case p := <-w.queue:
				if backoff.Sleep(t.Context(), time.Until(p.due)) {
					p.deliver()
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
	return w
}

func (w *wire) send(b []byte, deliver func([]byte)) {
	wires.Lock()
	defer wires.Unlock()
	b = bytes.Clone(b)
	w.bytes += len(b) + overheadBytes
	w.free = later(w.free, time.Now()).Add(time.Duration(len(b)+overheadBytes) * time.Second / time.Duration(w.rate))
	w.queue <- packet{w.free.Add(w.delay), func() { deliver(b) }}
}

var wires sync.Mutex

func (w *wire) sent() int {
	wires.Lock()
	defer wires.Unlock()
	return w.bytes
}

// pair is a sender, and what arrives from it. Urgent messages in tests are shorter than the others.
type pair struct {
	*Mux
	t            *testing.T
	peer         *Mux
	bulk, urgent chan []byte
}

const reportBytes = 1500

func connect(t *testing.T, up *wire, rate int64, compress bool) *pair {
	p := &pair{t: t, bulk: make(chan []byte, 100), urgent: make(chan []byte, 100)}
	arrive := func(message []byte) {
		if len(message) <= reportBytes {
			p.urgent <- message
		} else {
			p.bulk <- message
		}
	}
	receive := func(m *Mux, part []byte) {
		message, err := m.Receive(part)
		if err != nil {
			t.Error(err)
		} else if message != nil {
			arrive(message)
		}
	}
	down := newWire(t, 1<<30, up.delay)
	p.peer = New(Options{SendPart: func(h, data []byte) { down.send(slices.Concat(h, data), func(b []byte) { receive(p.Mux, b) }) }})
	p.Mux = New(Options{
		Rate:      rate,
		SendWhole: func(b []byte) { up.send(b, arrive) },
		SendPart:  func(h, data []byte) { up.send(slices.Concat(h, data), func(b []byte) { receive(p.peer, b) }) },
	})
	p.Split(compress)
	t.Cleanup(p.Close)
	return p
}

func (p *pair) send(message []byte, urgent bool) *Transfer {
	sent, err := p.Send(message, urgent)
	if err != nil {
		p.t.Error(err)
	}
	return sent
}

// report sends a report each second until a bulk message has arrived, and returns the longest that one took.
func (p *pair) report() (slowest time.Duration) {
	for len(p.bulk) == 0 {
		began := time.Now()
		p.send(noise(reportBytes), true)
		<-p.urgent
		slowest = max(slowest, time.Since(began))
		time.Sleep(time.Second)
	}
	return slowest
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

func TestReportsOvertakeTheLargestMessageAtAnyRate(t *testing.T) {
	tier.Medium(t)
	for rate, want := range map[int]time.Duration{2_000: 7 * time.Second, 16_000: 3 * time.Second, 1 << 20: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			p, message := connect(t, newWire(t, rate, 20*time.Millisecond), 0, false), noise(MaxMessageBytes)
			p.send(message, false)
			if slowest := p.report(); slowest > want {
				t.Errorf("at %d bytes a second a report took %v, want at most %v", rate, slowest, want)
			}
			if !bytes.Equal(<-p.bulk, message) {
				t.Error("another message has arrived")
			}
		})
	}
}

func TestTheWindowFillsALink(t *testing.T) {
	tier.Medium(t)
	for _, c := range []struct {
		rate  int
		delay time.Duration
	}{{16_000, time.Millisecond}, {16_000, 400 * time.Millisecond}, {1 << 20, 50 * time.Millisecond}, {100 << 20, 100 * time.Microsecond}} {
		synctest.Test(t, func(t *testing.T) {
			p, began := connect(t, newWire(t, c.rate, c.delay), 0, false), time.Now()
			p.send(noise(8<<20), false)
			<-p.bulk
			if share := 8 << 20 / time.Since(began).Seconds() / float64(c.rate); share < 0.9 {
				t.Errorf("%+v: the message had %.2f of the link, want 0.9", c, share)
			}
		})
	}
}

func TestHostsThatShareAThinLinkAllReportAndFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := newWire(t, 16_000, 20*time.Millisecond)
		var all sync.WaitGroup
		for range 20 {
			p := connect(t, up, 0, false)
			all.Go(func() {
				p.send(noise(256<<10), false)
				if slowest := p.report(); slowest > 15*time.Second {
					t.Errorf("a report took %v, want at most 15 s", slowest)
				}
			})
		}
		all.Wait()
	})
}

func TestALinkThatTurnsThinHoldsUpAReportOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := newWire(t, 100<<20, 100*time.Microsecond)
		p := connect(t, up, 0, false)
		p.send(noise(8<<20), false)
		<-p.bulk
		synctest.Wait()
		up.rate = 16_000
		p.send(noise(1<<20), false)
		if slowest := p.report(); slowest > 12*time.Second {
			t.Errorf("a report took %v, want at most 12 s", slowest)
		}
	})
}

func TestACapCountsReportsAndDoesNotDelayThem(t *testing.T) {
	for _, rate := range []int64{4_000, 16_000, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			up := newWire(t, 100<<20, time.Millisecond)
			p, began := connect(t, up, rate, false), time.Now()
			p.send(noise(int(min(100*rate, 8<<20))), false)
			slowest := p.report()
			if used := float64(up.sent()) / time.Since(began).Seconds() / float64(rate); used > 1.02 || used < 0.85 || slowest > 10*time.Millisecond {
				t.Errorf("cap %d: %.2f of it is used and a report took %v, want about 1 and no delay", rate, used, slowest)
			}
		})
	}
}

func TestASmallMessageDoesNotWaitForLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, newWire(t, 1<<20, time.Millisecond), 0, false)
		sizes := append(slices.Repeat([]int{MaxMessageBytes}, 3), slices.Repeat([]int{smallBytes}, 2*maxBegun)...)
		for _, size := range sizes {
			p.send(make([]byte, size), false)
		}
		for i, want := range slices.Backward(sizes) {
			if got := len(<-p.bulk); got != want {
				t.Fatalf("with %d messages to go, one of %d bytes arrives, want %d", i, got, want)
			}
		}
	})
}

func TestCompressionSavesWhatItCan(t *testing.T) {
	const size = 1 << 20
	if _, err := unpack(pack(make([]byte, size))); err != nil { // the codecs make channels, which must be outside the bubbles
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		message []byte
		most    int
	}{"zeros": {make([]byte, size), size / 100}, "text": {[]byte(strings.Repeat("GET / 200\n", size/10)), size / 100}, "noise": {noise(size), size * 21 / 20}} {
		synctest.Test(t, func(t *testing.T) {
			up := newWire(t, 1<<20, time.Millisecond)
			p := connect(t, up, 0, true)
			p.send(c.message, false)
			if got := <-p.bulk; !bytes.Equal(got, c.message) || up.sent() > c.most {
				t.Errorf("%s: %d bytes arrive as %d, want the same %d as at most %d", name, len(got), up.sent(), len(c.message), c.most)
			}
		})
	}
}

func TestProgressEndsWithTheLinkOrTheArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := newWire(t, 16_000, time.Millisecond)
		p := connect(t, up, 0, false)
		small, large := p.send(noise(10_000), false), p.send(noise(8<<20), false)
		idle := func(seconds int) (ofSmall, ofLarge time.Duration) {
			for range seconds {
				time.Sleep(time.Second)
				ofSmall, ofLarge = time.Since(small.LastProgress()), time.Since(large.LastProgress())
			}
			return ofSmall, ofLarge
		}
		if ofSmall, ofLarge := idle(60); ofSmall < 55*time.Second || ofLarge > time.Second {
			t.Errorf("after a minute the message that has arrived is idle for %v, and the one under way for %v", ofSmall, ofLarge)
		}
		p.peer.Close()
		if _, ofLarge := idle(30); ofLarge < 29*time.Second {
			t.Errorf("30 s after its peer has gone, a message is idle for %v", ofLarge)
		}
	})
}

func TestOnlyAMessageThatIsNotAllSentCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, newWire(t, 16_000, time.Millisecond), 0, false)
		small, large := p.send(noise(2000), false), p.send(noise(1<<20), false)
		if small.Cancel() || !large.Cancel() {
			t.Error("want the large message cancelled, and not the small one")
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if len(p.bulk) != 1 || p.peer.incoming.bytes != 0 {
			t.Errorf("%d messages have arrived and %d bytes are kept, want 1 and 0", len(p.bulk), p.peer.incoming.bytes)
		}
	})
}

func part(h header, data []byte) []byte {
	h.Kind = kindPart
	return append(h.append(nil), data...)
}

func TestBadPartsAreRefused(t *testing.T) {
	bomb := compression.FleetZstd(nil, make([]byte, 1<<20))
	var many [][]byte
	for i := range uint32(maxIncomplete + 1) {
		many = append(many, part(header{Number: i, ID: i, Size: 2}, []byte{1}))
	}
	for want, parts := range map[string][][]byte{
		"malformed":                 {{kindPart, 0}},
		"acknowledged out of order": {header{Kind: kindAck}.append(nil)},
		"got part 1, want part 0":   {part(header{Number: 1, Size: 1}, []byte{1})},
		"the limit is 8454144":      {part(header{Size: MaxMessageBytes + 1}, []byte{1})},
		"does not fit":              {part(header{Size: 1}, []byte{1, 2})},
		"are incomplete":            many,
		"expand to 1048576":         {part(header{Size: uint32(len(bomb)), Expanded: 1 << 20}, bomb)},
		"decompress":                {part(header{Size: uint32(len(bomb)), Expanded: 1000}, bomb)},
	} {
		m := New(Options{SendPart: func(_, _ []byte) {}})
		var err error
		for _, p := range parts {
			_, err = m.Receive(p)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzReceive(f *testing.F) {
	packed, expanded := pack(make([]byte, 1000))
	f.Add(part(header{Size: uint32(len(packed)), Expanded: expanded}, packed[:5]), part(header{Number: 1, Size: uint32(len(packed)), Offset: 5, Expanded: expanded}, packed[5:]))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		m := New(Options{SendPart: func(_, _ []byte) {}})
		for _, p := range [][]byte{first, second} {
			if message, _ := m.Receive(p); len(message) > (len(first)+len(second))*maxRatio {
				t.Errorf("%d bytes became %d", len(first)+len(second), len(message))
			}
		}
	})
}
