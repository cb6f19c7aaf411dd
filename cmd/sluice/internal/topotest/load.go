package topotest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/verdict"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// loadTick is the pause of a sender that has nothing to send.
const loadTick = 5 * time.Millisecond

// sender generates the load. Like a real client, it sends an event until it is acknowledged,
// or once if the protocol has no acknowledgements.
type sender struct {
	load  *testfile.Load
	entry *harness.Entry
	start time.Time
	// total is how many events to send; 0 until that is known.
	total atomic.Int64
	sent  atomic.Int64 // for the progress line

	// These belong to run until it has returned.
	events  []verdict.Event
	refusal error // the latest
}

// planned is how many events the load has if no fault outlasts it.
func planned(l *testfile.Load) int { return max(int(float64(l.Rate)*l.Duration.Seconds()), 1) }

// generate makes event n. Beyond period, {{seq}} starts again.
func generate(l *testfile.Load, series verdict.Series, n, period int, now time.Time) testfile.Event {
	key := n % l.Keys
	e := testfile.Event{Pos: l.Pos, Subjects: l.Subjects}
	if e.Body, e.Headers = l.Event(series.Stamp(n), n%period, key, now); l.To.Kind == testfile.Topic {
		e.Key = new(strconv.Itoa(key))
	}
	return e
}

// period is the planned events, rounded up so that an event's key follows from its {{seq}}.
func period(l *testfile.Load) int { return (planned(l) + l.Keys - 1) / l.Keys * l.Keys }

// due is how many events have been created by now.
func (s *sender) due() int {
	n := min(int(time.Since(s.start).Seconds()*float64(s.load.Rate))+1, verdict.EventsMax)
	if total := int(s.total.Load()); total > 0 {
		return min(n, total)
	}
	return n
}

// finish ends the load with the planned events, or with one of each key after extra if that is later.
func (s *sender) finish(extra time.Duration) {
	n := s.due() + max(int(extra.Seconds()*float64(s.load.Rate)), min(s.load.Keys, s.load.Rate))
	s.total.Store(int64(min(max(n, planned(s.load)), verdict.EventsMax)))
}

// run returns when all events are sent, or ctx has ended.
func (s *sender) run(ctx context.Context) {
	var pending []int
	for ctx.Err() == nil {
		for due := s.due(); len(s.events) < due && len(pending) < s.entry.Batch; {
			n := len(s.events)
			pending = append(pending, n)
			s.events = append(s.events, verdict.Event{Created: time.Duration(float64(n) / float64(s.load.Rate) * float64(time.Second))})
		}
		if total := int(s.total.Load()); len(pending) == 0 && total > 0 && len(s.events) >= total {
			return
		}
		if len(pending) == 0 {
			backoff.Sleep(ctx, loadTick)
		} else if pending = s.send(ctx, pending); len(pending) > 0 {
			backoff.Sleep(ctx, harness.RetryInterval)
		}
	}
}

// send returns those of the events that must be sent again.
func (s *sender) send(ctx context.Context, numbers []int) (again []int) {
	batch := make([]testfile.Event, len(numbers))
	for i, n := range numbers {
		batch[i] = generate(s.load, verdict.Load, n, period(s.load), s.start.Add(s.events[n].Created))
	}
	outcomes, err := s.entry.Send(ctx, batch)
	if err != nil && ctx.Err() == nil {
		s.refusal = err
	}
	done := time.Since(s.start)
	for i, n := range numbers {
		e := &s.events[n]
		e.Resent = e.Resent || e.Outcome == standin.Unknown
		if e.Outcome, e.Done = outcomes[i], done; s.entry.Acknowledges && e.Outcome != standin.Acknowledged {
			again = append(again, n)
		}
	}
	s.sent.Add(int64(len(numbers) - len(again)))
	return again
}

// How often progress is shown: on a terminal in place, and in a log as a new line.
const (
	progressTerminal = 200 * time.Millisecond
	progressLog      = 10 * time.Second
)

// progress shows what one test is doing.
type progress struct {
	w    io.Writer
	name string
	end  func()

	mu     sync.Mutex
	text   string
	faults map[string]int // in effect
}

func startProgress(w io.Writer, name string) *progress {
	p := &progress{w: w, name: name, text: "starting", faults: map[string]int{}}
	p.end = task.Background(context.Background(), p.show)
	return p
}

func (p *progress) set(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.text = text
}

func (p *progress) fault(name string, change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.faults[name] += change; p.faults[name] == 0 {
		delete(p.faults, name)
	}
}

func (p *progress) line() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	parts := append([]string{p.text}, slices.Sorted(maps.Keys(p.faults))...)
	return terminal.Escape(fmt.Sprintf("  ...    %.40s: %s", p.name, strings.Join(parts, ", ")))
}

func (p *progress) show(ctx context.Context) {
	interval, inPlace := progressLog, terminal.IsTerminal(p.w)
	if inPlace {
		interval = progressTerminal
		defer func() { _, _ = io.WriteString(p.w, "\r\x1b[K") }()
	}
	for range task.Ticks(ctx.Done(), interval) {
		if inPlace {
			_, _ = fmt.Fprintf(p.w, "\r\x1b[K%.*s", terminal.Columns(p.w, 80)-1, p.line())
		} else {
			_, _ = fmt.Fprintln(p.w, p.line())
		}
	}
}
