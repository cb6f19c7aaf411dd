// Package verdict decides whether a fault test passed. It compares what was sent with what arrived, and
// explains each violation from the topology and from what the nodes held at each fault.
package verdict

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// History is what a fault test did. Durations count from Start.
type History struct {
	Start time.Time
	Route *Route
	// Acknowledges is false for a protocol such as syslog, whose sender sends each event once.
	Acknowledges bool
	Keys         int
	// Classes are what is expected of the events: event n has class n % len(Classes).
	Classes []Class
	Events  []Event
	Faults  []Fault
	// Discarded is how many events the sources counted as lost.
	Discarded int64
}

// Event is one event of the load, as its sender knows it. Event n has key n % Keys.
type Event struct {
	Created time.Duration
	Done    time.Duration // when its last attempt ended
	Outcome standin.Outcome
	Resent  bool // after an attempt that got no answer
}

// Fault is a fault as it happened.
type Fault struct {
	chaos.Fault
	Start, End time.Duration
	// Up is when all sources and channels ran again; never before End.
	Up time.Duration
	// Killed has the actors that a kill ended, by path, with the events that each held.
	Killed map[string]int64
	Full   bool // one of them was a full channel
}

func (f *Fault) String() string { return fmt.Sprintf("%s at %s", f.Fault, seconds(f.Start)) }

func seconds(d time.Duration) string { return fmt.Sprintf("%.2fs", d.Seconds()) }

// Observed is what reached the ends of the route.
type Observed struct {
	Arrivals map[testfile.Endpoint][]standin.Arrival
	// DeadLetters are by queue: "a1/k1" or "a1/r1.source".
	DeadLetters map[string][]standin.Arrival
}

// Class says what each destination must get of an event.
type Class []Share

// Share is the copies of an event that one destination gets when nothing fails.
type Share struct {
	Copies   int32
	Optional bool
}

// tally is what one destination got of each event.
type tally struct {
	// Copies include dead letters. First is zero if it reached no sink.
	*checker.Tally[time.Time]
	late []bool // it first arrived after a later event of its key
	// taken: a null sink took it in the place of a real one. dropped: a selector sent it to one.
	taken, dropped []bool
}

// stream is a sequence of arrivals whose order means something.
type stream struct {
	end                      testfile.Endpoint
	directory, topic, target string
	key                      int
}

func (o *Observed) tally(d *Destination, series Series, events, keys int) tally {
	t := tally{checker.NewTally(events, time.Time{}), make([]bool, events), make([]bool, events), make([]bool, events)}
	order := checker.Order[stream]{}
	for _, end := range d.Ends {
		way, discards := d.nullSink(end)
		competes := discards && d.competes(way)
		for _, a := range o.Arrivals[end] {
			for _, n := range series.In(a.Body, a.Headers) {
				if n >= events {
					continue
				}
				if discards {
					t.taken[n], t.dropped[n] = t.taken[n] || competes, t.dropped[n] || !competes
					continue
				}
				if t.Add(n, a.Time) == 1 {
					_, t.late[n] = order.Add(stream{end, path.Dir(a.Path), a.Topic, a.Index + a.Table, n % keys}, n)
				} else if a.Time.Before(t.First[n]) {
					t.First[n] = a.Time
				}
			}
		}
	}
	for _, stage := range d.stages() {
		if stage.is(kinds.Channel) {
			continue
		}
		for _, letter := range o.DeadLetters[stage.queue()] {
			for _, n := range series.In(letter.Body, letter.Headers) {
				if n < events {
					t.Add(n, time.Time{})
				}
			}
		}
	}
	return t
}

// Learn derives the classes from a trial run without faults, in which event n had class
// n % classes. So filters, selectors and dead letters are checked by what they really do.
// With everywhere, each destination must get every event.
func Learn(r *Route, o *Observed, trial []testfile.Event, classes int, everywhere bool) ([]Class, error) {
	all := make([]Class, classes)
	delivered := false
	for _, d := range r.Destinations {
		t := o.tally(d, Trial, len(trial), 1)
		for n := range trial {
			copies := max(t.Copies(n), int32(one(t.taken[n]))) // the real sink is owed it
			share := Share{copies, !everywhere && d.optional(trial[n].Headers)}
			delivered = delivered || !share.Optional && (!t.First[n].IsZero() || t.taken[n])
			if everywhere && copies == 0 {
				return nil, fmt.Errorf("even without faults, %s %w %.200q", d, ErrMissed, trial[n].Body)
			}
			if n < classes {
				all[n] = append(all[n], share)
				continue
			}
			known := &all[n%classes][len(all[n%classes])-1]
			if !share.Optional && (copies == 0) != (known.Copies == 0) {
				return nil, fmt.Errorf("without faults, %s gets only one of the events %.200q and %.200q, so a missing event cannot be told from a lost one",
					d, trial[n%classes].Body, trial[n].Body)
			}
			known.Copies = max(known.Copies, copies)
		}
	}
	if !delivered {
		return nil, ErrNothingArrives
	}
	return all, nil
}

// ErrNothingArrives is Learn's error for a trial run of which no event reached a required sink.
var ErrNothingArrives = errors.New("even without faults, no generated event reaches a sink")

// ErrMissed is part of Learn's error for an event that misses a destination which the test names.
var ErrMissed = errors.New("does not get the event")

// owed reports whether the topology must deliver event n to destination d.
func (h *History) owed(n, d int) bool {
	share := h.Classes[n%len(h.Classes)][d]
	return share.Copies > 0 && !share.Optional && (!h.Acknowledges || h.Events[n].Outcome == standin.Acknowledged)
}

// Complete reports whether every event that is owed has arrived, or was discarded.
func (h *History) Complete(o *Observed) bool {
	for i, d := range h.Route.Destinations {
		if len(h.missing(i, o.tally(d, Load, len(h.Events), h.Keys))) > 0 {
			return false
		}
	}
	return true
}

// ReadToTheEnd reports whether each destination got the last event that it is owed. If not,
// a source that rereads may just be behind.
func (h *History) ReadToTheEnd(o *Observed) bool {
	for i, d := range h.Route.Destinations {
		t := o.tally(d, Load, len(h.Events), h.Keys)
		for n := range slices.Backward(h.Events) {
			if !h.owed(n, i) {
				continue
			}
			if t.Copies(n) == 0 && !t.taken[n] {
				return false
			}
			break
		}
	}
	return true
}

func (h *History) missing(d int, t tally) []int {
	return t.Lost(len(h.Events), func(n int) bool { return !t.taken[n] && h.owed(n, d) })
}

// Series tells the events of the load from those of the trial run before it.
type Series byte

// The series.
const (
	Trial Series = 'w'
	Load  Series = 'x'
)

// A stamp has only consonants. So it needs no escaping in any format, spells no word that
// a filter looks for, and is left alone by rules that mask numbers, addresses or names.
const (
	stampPrefix = "zq"
	stampDigits = "bcdfghjkmnprstvw"
	stampWidth  = 6
	// EventsMax is how many events of a series stamps can tell apart.
	EventsMax = 1 << (4 * stampWidth)
)

// Stamp is the {{id}} of event n of the series.
func (s Series) Stamp(n int) string {
	stamp := append([]byte(stampPrefix), byte(s))
	for shift := 4 * (stampWidth - 1); shift >= 0; shift -= 4 {
		stamp = append(stamp, stampDigits[n>>shift&15])
	}
	return string(stamp)
}

// find appends the numbers of the stamps in text, in either case, that are not yet in found.
func (s Series) find(found []int, text string) []int {
	prefix := stampPrefix + string(rune(s))
	for text = strings.ToLower(text); ; {
		_, rest, ok := strings.Cut(text, prefix)
		if !ok || len(rest) < stampWidth {
			return found
		}
		if n, ok := decode(rest[:stampWidth]); ok && !slices.Contains(found, n) {
			found = append(found, n)
		}
		text = rest
	}
}

func decode(digits string) (n int, ok bool) {
	for i := range len(digits) {
		digit := strings.IndexByte(stampDigits, digits[i])
		if digit < 0 {
			return 0, false
		}
		n = n<<4 | digit
	}
	return n, true
}

// In returns the events that one arrival holds: several if a source joined lines. Headers
// count only if the body has no stamp, as when an interceptor has moved it.
func (s Series) In(body string, headers map[string]string) []int {
	found := s.find(nil, body)
	if len(found) == 0 {
		for _, value := range headers {
			found = s.find(found, value)
		}
	}
	return found
}
