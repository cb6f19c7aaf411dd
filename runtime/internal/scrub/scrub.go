// Package scrub reads all logs of a store in the background, at a bounded rate, so that
// damage is found while a replica or a backup still has the data.
package scrub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Each delay is reduced to the interval, if that is shorter.
const (
	resumeDelay  = 10 * time.Second // leaves the disk to a starting node
	recheckEvery = time.Minute      // for known damage
	saveEvery    = 30 * time.Second
)

const (
	// A step reads a quarter of a second's bytes, within these bounds. The least is also
	// what it counts for, so that many empty logs are throttled too.
	stepMin, stepMax = 16 << 10, 1 << 20
	// damageMax bounds the ranges that are remembered, and those logged per log and pass.
	damageMax = 100
)

// Options are what a Scrubber needs.
type Options struct {
	Store *persistence.Store
	Log   *slog.Logger
	Tree  *supervise.Tree
	// Interval is the time from the start of one pass to that of the next.
	Interval time.Duration
	// Rate is in bytes a second.
	Rate int64
	// Source is what it reads; nil: the logs of Store.
	Source Source
}

// Stats are a Scrubber's counters since Start, and its stored progress.
type Stats struct {
	Bytes, Passes, Found, Errors int64
	Running                      bool
	Completed                    time.Time // zero: never
	Damaged                      int       // ranges that are still damaged
}

// Scrubber is the scrub of one store.
type Scrubber struct {
	o       Options
	service *supervise.Service

	// These belong to run.
	progress         progress
	saved, rechecked time.Time

	mu    sync.Mutex
	stats Stats
	known []Damage
}

// Start scrubs, as an actor, until Stop. Interval and Rate must be above zero.
func Start(o Options) *Scrubber {
	if o.Source == nil {
		o.Source = disk{o.Store}
	}
	o.Interval = period.Scrub.Of(o.Interval)
	s := &Scrubber{o: o}
	s.service = supervise.NewService(o.Source.Name(), func(r *supervise.Run) { s.run(r.Ctx) })
	s.load()
	s.count(func(*Stats) {})
	if err := s.service.Start(o.Tree, nil); err != nil {
		panic(err) // a node has one for each source
	}
	return s
}

// Stop stores the progress, and returns when the store is not used any more.
func (s *Scrubber) Stop() { s.service.Stop() }

// Stats returns the current state.
func (s *Scrubber) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// Damaged returns the ranges that are still damaged. The slice is read-only.
func (s *Scrubber) Damaged() []Damage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known
}

// count changes the counters, and publishes the progress.
func (s *Scrubber) count(change func(*Stats)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.stats)
	s.known = slices.Clone(s.progress.Damaged)
	s.stats.Running, s.stats.Completed, s.stats.Damaged = s.progress.Log != "", s.progress.Completed, len(s.progress.Damaged)
}

func (s *Scrubber) run(ctx context.Context) {
	delay := resumeDelay
	if s.progress.Started.IsZero() {
		delay = period.FirstScrub.Duration()
	}
	s.rechecked = time.Now()
	for s.sleep(ctx, min(max(delay, s.untilDue()), s.o.Interval)) {
		s.pass(ctx)
		s.save()
		delay = time.Second // also between passes that take longer than the interval
	}
}

func (s *Scrubber) untilDue() time.Duration {
	if s.progress.Log != "" {
		return 0
	}
	return time.Until(s.progress.Started.Add(s.o.Interval))
}

// sleep waits for d, and looks after known damage meanwhile. It reports false after Stop.
func (s *Scrubber) sleep(ctx context.Context, d time.Duration) bool {
	for end := time.Now().Add(d); ; {
		wait := time.Until(end)
		if len(s.progress.Damaged) > 0 {
			every := min(recheckEvery, s.o.Interval)
			if time.Since(s.rechecked) >= every {
				end = end.Add(s.recheck(ctx))
			}
			wait = min(time.Until(end), every-time.Since(s.rechecked))
		}
		if !backoff.Sleep(ctx, wait) {
			return false
		}
		if !s.service.Current().Proceed() {
			return false
		}
		if !time.Now().Before(end) {
			return true
		}
	}
}

// pass scrubs the logs in the order of their names, from where the last pass was stopped.
func (s *Scrubber) pass(ctx context.Context) {
	p := &s.progress
	if p.Log == "" {
		p.Started = time.Now()
	}
	s.saved = time.Now()
	names := s.o.Source.Logs()
	slices.Sort(names)
	first, _ := slices.BinarySearch(names, p.Log)
	for _, name := range names[first:] {
		if name != p.Log {
			p.Log, p.Offset = name, 0
		}
		if l := s.o.Source.Find(ctx, name); l != nil && !s.scrubLog(ctx, l) {
			return
		}
	}
	if p.Completed.IsZero() {
		period.FirstScrub.Fired()
	} else {
		period.Scrub.Fired()
	}
	p.Log, p.Offset, p.Completed = "", 0, time.Now()
	s.count(func(st *Stats) { st.Passes++ })
	s.o.Log.Debug("scrub completed", "took", p.Completed.Sub(p.Started), "damaged_ranges", len(p.Damaged))
}

// scrubLog reports false after Stop. What is appended meanwhile waits for the next pass.
func (s *Scrubber) scrubLog(ctx context.Context, l Log) bool {
	p, limit := &s.progress, int(min(max(s.o.Rate/4, stepMin), stepMax))
	for end, found := l.Next(), 0; p.Offset < end; {
		next, bytes, err := step(l, p.Offset, end, limit)
		var d *persistence.ErrDamaged
		switch {
		case errors.As(err, &d):
			found++
			s.damaged(p.Log, d, found <= damageMax)
		case err != nil && ctx.Err() != nil:
			return false
		case err != nil:
			s.o.Log.Warn("scrub cannot read a log, and skips it until the next pass", "log", p.Log, "offset", p.Offset, "err", err)
			s.count(func(st *Stats) { st.Errors++ })
			next = end
		}
		p.Offset = next
		s.count(func(st *Stats) { st.Bytes += int64(bytes) })
		if time.Since(s.saved) >= saveEvery {
			s.save()
		}
		if !s.sleep(ctx, s.pause(bytes)) {
			return false
		}
	}
	return ctx.Err() == nil
}

// pause is how long a step of so many bytes takes at the rate.
func (s *Scrubber) pause(bytes int) time.Duration {
	return time.Duration(max(bytes, stepMin)) * time.Second / time.Duration(s.o.Rate)
}

// step is Log.Scrub. Badger may panic on a damaged table, which must not end the node.
func step(l Log, from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return l.Scrub(from, to, limit)
}

// damaged reports what a pass has found.
func (s *Scrubber) damaged(log string, err *persistence.ErrDamaged, logged bool) {
	if logged {
		s.o.Log.Error("scrub found damage", "err", err)
	}
	known := Damage{Log: log, First: err.Doubts[0].First, Next: err.Doubts[0].Next}
	if p := &s.progress; len(p.Damaged) < damageMax && !slices.Contains(p.Damaged, known) {
		p.Damaged = append(p.Damaged, known)
	}
	s.count(func(st *Stats) { st.Found++ })
}

// recheck forgets the damage that was repaired or deleted. The log reports the rest to
// its partition again, as it does for every read. It returns the pause that its reads have earned.
func (s *Scrubber) recheck(ctx context.Context) (pause time.Duration) {
	before := len(s.progress.Damaged)
	s.progress.Damaged = slices.DeleteFunc(s.progress.Damaged, func(d Damage) bool {
		l := s.o.Source.Find(ctx, d.Log)
		if l == nil {
			return true
		}
		_, bytes, err := step(l, d.First, d.Next, 1)
		pause += s.pause(bytes)
		return err == nil
	})
	s.rechecked = time.Now()
	if len(s.progress.Damaged) < before {
		s.count(func(*Stats) {})
		s.save()
	}
	return min(pause, min(recheckEvery, s.o.Interval)/2) // a pass must get on
}

func (s *Scrubber) progressKey() []byte { return persistence.NodeKey(s.o.Source.Name()) }

// progress is what survives a restart; persistence/FORMAT.md describes it.
type progress struct {
	Started   time.Time `json:"started,omitzero"`
	Completed time.Time `json:"completed,omitzero"`
	// Log and Offset are where the pass goes on; Log is empty between passes.
	Log     string        `json:"log,omitempty"`
	Offset  record.Offset `json:"offset,omitempty"`
	Damaged []Damage      `json:"damaged,omitempty"`
}

// Damage is a range of offsets that could not be read.
type Damage struct {
	Log   string        `json:"log"`
	First record.Offset `json:"first"`
	Next  record.Offset `json:"next"`
}

func (s *Scrubber) load() {
	v, ok, err := s.o.Store.Get(s.progressKey())
	if ok {
		err = json.Unmarshal(v, &s.progress)
	}
	if err != nil {
		s.progress = progress{}
		s.o.Log.Warn("cannot read the scrub's progress; it starts from the beginning", "err", err)
	}
}

func (s *Scrubber) save() {
	s.saved = time.Now()
	if len(s.o.Store.Logs()) == 0 {
		return // an empty store is left alone
	}
	v, err := json.Marshal(s.progress)
	if err == nil {
		err = s.o.Store.Do(&persistence.Write{Sets: []persistence.KV{{Key: s.progressKey(), Value: v}}})
	}
	if err != nil {
		s.o.Log.Warn("cannot store the scrub's progress; after a restart it repeats some work", "err", err)
	}
}

// Source is what a Scrubber reads.
type Source interface {
	// Name is that of the actor, and of the stored progress.
	Name() string
	// Logs names those that a pass reads.
	Logs() []string
	// Find returns nil for a log that is gone or offline.
	Find(ctx context.Context, name string) Log
}

// Log is as a *persistence.Log.
type Log interface {
	Next() record.Offset
	Scrub(from, to record.Offset, limit int) (next record.Offset, bytes int, err error)
}

// disk is the Source of a node's own logs.
type disk struct{ *persistence.Store }

func (disk) Name() string { return "scrub" }

func (d disk) Find(_ context.Context, name string) Log {
	if l := d.FindLog(name); l != nil && l.Offline() == nil {
		return l
	}
	return nil
}
