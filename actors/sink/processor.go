package sink

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/java/javalib"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/topologies"
)

// processor says which sink of a group is tried next. It has no clock: whoever
// asks brings the time, and answers for the sinks that it tries.
type processor interface {
	// next is the sink to try, as an index of the group's list. When there is
	// none to try now, ok is false and retryAt says when to ask again. Asked
	// again before that, or before the answer for a sink, it says the same.
	next(now time.Time) (sink int, ok bool, retryAt time.Time)
	failed(sink int, now time.Time)
	succeeded(sink int, now time.Time)
	// pass gives the turn of a sink whose channel is empty to one whose channel may
	// not be; dry says of which that is known. When ok is false there is none: the
	// group waits for its channels, until retryAt at most where that is not zero.
	pass(dry func(sink int) bool, now time.Time) (ok bool, retryAt time.Time)
	// pause is how long a sink is left alone from now on; 0: until it is its turn.
	pause(sink int, now time.Time) time.Duration
	// unused are the sinks that are never tried.
	unused() []int
}

// runnerPause is how long Flume leaves a sink or group alone that failed.
const runnerPause = 5 * time.Second

// newProcessor makes the processor of a group of sinks. kind is its type as in
// topologies/kinds, settings are what stands below "processor.".
func newProcessor(kind string, settings topologies.Settings, sinks []string, compat bool) (processor, error) {
	if len(sinks) == 0 {
		return nil, fmt.Errorf("%s: the group has no sinks", settings.Name())
	}
	if java, err := newJavaProcessor(settings, len(sinks)); java != nil {
		return java, err
	}
	switch strings.ToLower(kind) {
	case "default":
		if len(sinks) != 1 {
			return nil, fmt.Errorf("%s: processor default runs one sink and the group has %d: use failover or load_balance", settings.Name(), len(sinks))
		}
		return &onlyOne{compat: compat}, nil
	case "failover":
		return newFailover(settings, sinks, compat)
	case "load_balance":
		return newLoadBalance(settings, sinks, compat)
	}
	return nil, fmt.Errorf("%s: unknown processor %q: use default, failover or load_balance", settings.Name(), kind)
}

// onlyOne is the default processor: one sink, tried again later and later. With
// Flume's defects it is tried every runnerPause.
type onlyOne struct {
	compat   bool
	failures int
	retryAt  time.Time
}

// firstPause is how long a sink is left alone after its first failure.
const firstPause = 250 * time.Millisecond

func (o *onlyOne) next(now time.Time) (int, bool, time.Time) {
	return 0, !now.Before(o.retryAt), o.retryAt
}

func (o *onlyOne) failed(_ int, now time.Time) {
	pause := runnerPause
	if !o.compat {
		pause = backoff.Policy{Min: firstPause, Max: runnerPause}.Delay(o.failures)
	}
	o.failures++
	o.retryAt = now.Add(pause)
}

func (o *onlyOne) succeeded(int, time.Time) { o.failures, o.retryAt = 0, time.Time{} }

func (o *onlyOne) pass(func(int) bool, time.Time) (bool, time.Time) { return false, time.Time{} }

func (o *onlyOne) pause(_ int, now time.Time) time.Duration { return max(0, o.retryAt.Sub(now)) }

func (o *onlyOne) unused() []int { return nil }

// failover runs the sink of the highest priority. One that fails is left alone
// for its penalty, which doubles with every failure in a row, and is tried
// before all others when that is over.
type failover struct {
	compat     bool
	penaltyMax time.Duration
	order      []int // sinks, the highest priority first
	idle       []int // sinks whose priority another one has
	dead       map[int]*deadSink
}

type deadSink struct {
	failures int
	refresh  time.Time
}

func newFailover(s topologies.Settings, sinks []string, compat bool) (processor, error) {
	f := &failover{compat: compat, penaltyMax: s.Duration("maxpenalty"), dead: map[int]*deadSink{}}
	priorities := make([]int, len(sinks))
	missing := 0
	seen := map[int]bool{}
	ranked := sinks
	if compat {
		ranked = javalib.MapKeys(sinks)
	}
	for _, name := range ranked {
		i := slices.Index(sinks, name)
		p, err := strconv.Atoi(strings.TrimSpace(s.String("priority." + name)))
		if err != nil {
			missing--
			p = missing
		}
		priorities[i] = p
		if seen[p] {
			f.idle = append(f.idle, i)
			continue
		}
		seen[p] = true
		f.order = append(f.order, i)
	}
	slices.SortFunc(f.order, func(a, b int) int { return priorities[b] - priorities[a] })
	return f, s.Err()
}

func (f *failover) next(now time.Time) (int, bool, time.Time) {
	if revived, ok := f.firstDead(); ok && !now.Before(f.dead[revived].refresh) {
		return revived, true, now
	}
	for _, sink := range f.order {
		if f.dead[sink] == nil {
			return sink, true, now
		}
	}
	if f.compat {
		return 0, false, now.Add(runnerPause)
	}
	soonest, _ := f.firstDead()
	return 0, false, f.dead[soonest].refresh
}

// firstDead is the dead sink whose penalty ends first.
func (f *failover) firstDead() (int, bool) {
	first, found := 0, false
	for _, sink := range f.order {
		if d := f.dead[sink]; d != nil && (!found || d.refresh.Before(f.dead[first].refresh)) {
			first, found = sink, true
		}
	}
	return first, found
}

func (f *failover) failed(sink int, now time.Time) {
	d := f.dead[sink]
	if d == nil {
		d = &deadSink{}
		f.dead[sink] = d
	}
	d.failures++
	d.refresh = now.Add(backoff.Policy{Min: time.Second, Max: f.penaltyMax}.Delay(d.failures))
}

func (f *failover) succeeded(sink int, _ time.Time) { delete(f.dead, sink) }

// pass leaves the turn to the best sink that works, as Flume does, also where
// another one has a channel of its own.
func (f *failover) pass(func(int) bool, time.Time) (bool, time.Time) { return false, time.Time{} }

func (f *failover) pause(sink int, now time.Time) time.Duration {
	if d := f.dead[sink]; d != nil {
		return max(0, d.refresh.Sub(now))
	}
	return 0
}

func (f *failover) unused() []int { return f.idle }

// loadBalance gives every batch to another sink, in turn or at random, and the
// batches of a sink that fails to the others.
type loadBalance struct {
	compat, backOff bool
	waitMax         time.Duration
	sinks           []restingSink
	shuffle         func([]int) // nil: in turn
	head            int         // where the next turn begins among the active
	turn            []int       // the sinks still to be tried with this batch
	tried           bool        // turn belongs to a batch
	until           time.Time   // of the pause after all have failed
}

type restingSink struct {
	failures int
	last     time.Time // of the last failure
	restored time.Time
}

const (
	// failuresMax bounds the growth of a pause.
	failuresMax = 16
	// defaultWaitMax holds where selector.maxTimeOut is 0.
	defaultWaitMax = 30 * time.Second
)

func newLoadBalance(s topologies.Settings, sinks []string, compat bool) (processor, error) {
	if compat && len(sinks) < 2 {
		return nil, fmt.Errorf("%s: processor load_balance needs at least two sinks", s.Name())
	}
	l := &loadBalance{
		compat: compat, backOff: s.Bool("backoff"), waitMax: s.Duration("selector.maxTimeOut"),
		sinks: make([]restingSink, len(sinks)),
	}
	if l.waitMax == 0 {
		l.waitMax = defaultWaitMax
	}
	switch selector := strings.ToLower(s.String("selector")); selector {
	case "round_robin":
	case "random":
		l.shuffle = func(turn []int) {
			rand.Shuffle(len(turn), func(i, j int) { turn[i], turn[j] = turn[j], turn[i] })
		}
	default:
		s.Fail("selector", fmt.Sprintf("%q is neither round_robin nor random", selector))
	}
	return l, s.Err()
}

func (l *loadBalance) next(now time.Time) (int, bool, time.Time) {
	if now.Before(l.until) {
		return 0, false, l.until
	}
	if !l.tried {
		l.begin(now)
	}
	if len(l.turn) > 0 {
		return l.turn[0], true, now
	}
	l.tried, l.until = false, l.again(now)
	return 0, false, l.until
}

// begin lists the sinks to be tried with the next batch.
func (l *loadBalance) begin(now time.Time) {
	l.tried, l.turn = true, l.turn[:0]
	for i := range l.sinks {
		if !l.backOff || !now.Before(l.sinks[i].restored) {
			l.turn = append(l.turn, i)
		}
	}
	if l.shuffle != nil {
		l.shuffle(l.turn)
		return
	}
	if l.head >= len(l.turn) {
		l.head = 0
	}
	rotate(l.turn, l.head)
	if l.head++; l.head == len(l.turn) {
		l.head = 0
	}
}

// rotate makes turn begin with its element at.
func rotate(turn []int, at int) {
	if at == 0 {
		return
	}
	slices.Reverse(turn[:at])
	slices.Reverse(turn[at:])
	slices.Reverse(turn)
}

// again is when to try again after all sinks have failed.
func (l *loadBalance) again(now time.Time) time.Time {
	if l.compat || !l.backOff {
		return now.Add(runnerPause)
	}
	first := l.sinks[0].restored
	for _, s := range l.sinks[1:] {
		if s.restored.Before(first) {
			first = s.restored
		}
	}
	return first
}

func (l *loadBalance) failed(sink int, now time.Time) {
	if at := slices.Index(l.turn, sink); at >= 0 {
		l.turn = slices.Delete(l.turn, at, at+1)
	}
	s := &l.sinks[sink]
	if !l.backOff {
		s.last = now
		return
	}
	if now.Sub(s.last) < l.penalty(s.failures)+period.SinkFailures.Duration() {
		s.failures = min(s.failures+1, failuresMax)
	} else {
		period.SinkFailures.FiredIf(s.failures > 0)
		s.failures = 1
	}
	s.last = now
	s.restored = now.Add(l.penalty(s.failures))
}

func (l *loadBalance) penalty(failures int) time.Duration {
	return backoff.Policy{Min: time.Second, Max: l.waitMax}.Delay(failures)
}

func (l *loadBalance) pass(dry func(int) bool, now time.Time) (bool, time.Time) {
	if at := slices.IndexFunc(l.turn, func(sink int) bool { return !dry(sink) }); at >= 0 {
		rotate(l.turn, at)
		return true, now
	}
	var first time.Time // when one that has failed may be tried again
	for sink := range l.sinks {
		if slices.Contains(l.turn, sink) || dry(sink) {
			continue
		}
		if at := l.back(sink); first.IsZero() || at.Before(first) {
			first = at
		}
	}
	if first.IsZero() || now.Before(first) {
		return false, first
	}
	l.tried = false
	return true, now
}

// back is when a sink that has failed is tried again though no other one has
// anything to deliver.
func (l *loadBalance) back(sink int) time.Time {
	if l.backOff {
		return l.sinks[sink].restored
	}
	return l.sinks[sink].last.Add(runnerPause)
}

func (l *loadBalance) pause(sink int, now time.Time) time.Duration {
	return max(0, l.sinks[sink].restored.Sub(now))
}

func (l *loadBalance) succeeded(int, time.Time) { l.tried = false }

func (l *loadBalance) unused() []int { return nil }
