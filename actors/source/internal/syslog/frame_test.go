package syslog

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
)

// bodies is an api.Out.
type bodies struct {
	mu  sync.Mutex
	all []string
}

func (o *bodies) Emit(ctx context.Context, batch *record.Slab, _ api.Checkpoint) error {
	return o.Store(ctx, batch)
}

func (o *bodies) Store(_ context.Context, batch *record.Slab) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range batch.Len() {
		o.all = append(o.all, string(batch.Body(i)))
	}
	batch.Release()
	return nil
}

func (o *bodies) after(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.all)
}

// connect returns the sender's end of a connection with default settings.
func connect(t *testing.T, out api.Out) net.Conn {
	p := syslogParserOf(t, false, false)
	p.nul = nulAuto
	sender, conn := net.Pipe()
	t.Cleanup(func() { _ = sender.Close() })
	go newSyslogConn(p.syslogOptions, p.counters, out).run(t.Context(), conn)
	return sender
}

func TestAStreamIsSplitWhereItsSenderEndsMessages(t *testing.T) {
	const trace = "<11>failed\nTraceback:\n  File x\n\nKeyError"
	long := "<13>" + strings.Repeat("x", 300_000)
	for name, c := range map[string]struct{ writes, want []string }{
		"a traceback up to its NUL":   {[]string{trace + "\x00<13>b\x00"}, []string{trace, "<13>b"}},
		"in pieces":                   {[]string{trace[:15], trace[15:30], trace[30:], "\x00"}, []string{trace}},
		"after another, at a newline": {[]string{"<13>a\x00", trace[:11], trace[11:] + "\x00"}, []string{"<13>a", trace}},
		"lines without a NUL":         {[]string{"<13>a\nb\nc\n"}, []string{"<13>a", "b", "c"}},
		"a priority in pieces":        {[]string{"<13>a\n<1", "3>b\x00"}, []string{"<13>a", "<13>b"}},
		"a NUL within a line":         {[]string{"<13>a\x00\x00b\n<13>c\n"}, []string{"<13>a\x00\x00b", "<13>c"}},
		"a long line":                 {[]string{long + "\n"}, []string{long}},
		"a long frame with newlines":  {[]string{"300006 " + long + "\ny"}, []string{long + "\ny"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out bodies
			sender := connect(t, &out)
			for _, text := range c.writes {
				if _, err := io.WriteString(sender, text); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Millisecond)
			}
			if got := out.after(nulPatience); !slices.Equal(got, c.want) {
				t.Errorf("%s: got %.80q, want %.80q", name, got, c.want)
			}
		})
	}
}

func TestALongLineWaitsForMemoryUntilAStalledOneGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bodies
		const stalledBytes = 17 << 20 // too much for the pool, but for its one overdraft
		if _, err := connect(t, &out).Write([]byte(strings.Repeat("s", stalledBytes))); err != nil {
			t.Fatal(err)
		}
		long := strings.Repeat("x", stalledBytes)
		for _, line := range []string{long, "short"} {
			sender := connect(t, &out)
			go func() { _, _ = io.WriteString(sender, line+"\n") }()
		}
		if got := out.after(time.Second); !slices.Equal(got, []string{"short"}) {
			t.Fatalf("while memory is short: got %.10q, want only the short line", got)
		}
		if got := out.after(time.Minute); len(got) != 3 || len(got[1]) != stalledBytes || got[2] != long {
			t.Errorf("got %.10q, want all that the stalled sender has sent, and then the long line whole", got)
		}
	})
}

func TestACustomFormatKeepsTheFurtherLinesOfAMessage(t *testing.T) {
	p := syslogParserOf(t, false, false, "format.regex", `<(\d+)>()()(\w+): (.*)`)
	headers, bodies := parsed(p, "<13>web: failed\n\tat here")
	if !strings.Contains(headers[0], "host=web") || bodies[0] != "failed\n\tat here" {
		t.Errorf("got %s %q", headers, bodies)
	}
}
