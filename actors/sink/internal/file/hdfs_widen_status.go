package file

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
)

const (
	// quietRewrite is how long a rewrite may take without showing in health.
	quietRewrite = time.Second
	// logProgressEvery is how often the log hears of a long one.
	logProgressEvery = 10 * time.Second
)

// lakeStatus tells the operator of a lake's columns. The lake is on the sink's board only while there
// is something to tell. It is safe for concurrent use.
type lakeStatus struct {
	board       *tablestatus.Board
	log         *slog.Logger
	lake        string
	agent, sink string

	mu      sync.Mutex
	closed  bool
	misfits table.Misfits
	seconds []string
	warning string // the last; it holds for the rest of the run
	problem *api.Problem

	progress *table.Progress // nil unless the table waits
	job      string          // the table and version that progress counts
	since    time.Time
	logged   time.Time

	merge *mergeCount // nil unless a Merge waits
}

// mergeCount is what a Merge reports.
type mergeCount struct {
	private.Merged
	done, total int64 // bytes
	report      func(done, total int64)
}

func newLakeStatus(env api.Env, lake string) *lakeStatus {
	return &lakeStatus{board: &env.Counters.Tables, log: env.Log, lake: lake, agent: env.Agent, sink: env.Name}
}

// Problem implements api.ProblemReporter. It also brings the board up to date, which is read next.
func (h *hdfs) Problem() *api.Problem {
	var failure *api.Problem
	if h.widener != nil {
		failure = h.widener.status.publish(time.Now())
	}
	if outage := h.Probe.Problem(); outage != nil {
		return outage
	}
	return failure
}

// publish returns why the rewrite fails, or nil.
func (s *lakeStatus) publish(now time.Time) *api.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	var progress string
	if s.progress != nil && now.Sub(s.since) >= quietRewrite {
		progress = s.progress.String()
	}
	warnings := slices.Concat(s.misfits.Warnings(now), []string{widen.MergeAdvice(s.agent, s.sink, s.seconds), s.warning})
	warning := strings.Join(slices.DeleteFunc(warnings, func(text string) bool { return text == "" }), "; ")
	if progress+warning == "" {
		s.board.Remove(s.lake)
	} else {
		s.board.Update(s.lake, func(t *tablestatus.Status) { t.Progress, t.Warning = progress, warning })
	}
	return s.problem
}

func (s *lakeStatus) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.board.Remove(s.lake)
}

func (s *lakeStatus) setSeconds(columns []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seconds = columns
}

// refused takes the reason of a dead letter.
func (s *lakeStatus) refused(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.misfits.Note(err, time.Now())
}

func (s *lakeStatus) warn(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.warning != text {
		s.log.Warn("the lake's files differ in their columns", "lake", s.lake, "reason", text)
	}
	s.warning = text
}

// scanning shows that the table waits before its files are counted.
func (s *lakeStatus) scanning(columns string) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.progress != nil {
		return func() {}
	}
	own := &table.Progress{Columns: columns}
	s.progress, s.job, s.since = own, "", time.Now()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.progress == own {
			s.progress = nil
		}
	}
}

// begin precedes each attempt, and follows the counting of its files. A retry keeps what is done.
func (s *lakeStatus) begin(job *widening) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id := fmt.Sprint(job.Table, job.version); s.progress == nil || s.job != id {
		if s.progress == nil {
			s.since = time.Now()
		}
		s.progress, s.job, s.logged = &table.Progress{Columns: job.Describe(nil)}, id, time.Now()
	}
	if found := job.found; found != nil && found.Files > 0 && s.progress.Files == 0 {
		s.progress.Columns, s.progress.Files, s.progress.Bytes = found.Columns, found.Files, found.Bytes
		s.log.Info("the table waits while its files are rewritten", "lake", s.lake, "columns", found.Columns, "files", found.Files, "bytes", found.Bytes)
	}
}

func (s *lakeStatus) replaced(size, moved int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.FilesDone++
	s.progress.BytesDone += size
	s.problem = nil
	if time.Since(s.logged) >= logProgressEvery {
		s.logged = time.Now()
		s.log.Info("the table "+s.progress.String(), "lake", s.lake)
	}
	if m := s.merge; m != nil {
		m.Files++
		m.Values += moved
		m.done += size
		m.report(m.done, max(m.total, m.done))
	}
}

// fail takes the result of an attempt.
func (s *lakeStatus) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problem = health.After(s.problem, err, time.Now())
}

// end follows an attempt that has succeeded.
func (s *lakeStatus) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log.Info("widened the table's columns", "lake", s.lake, "columns", s.progress.Columns, "files", s.progress.FilesDone, "took", time.Since(s.since).Round(time.Millisecond))
	s.progress = nil
}

// count begins a mergeCount. expect adds to its total.
func (s *lakeStatus) count(report func(done, total int64)) (expect func(bytes int64)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.merge = &mergeCount{report: report}
	return func(bytes int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.merge.total += bytes
	}
}

func (s *lakeStatus) endCount() private.Merged {
	s.mu.Lock()
	defer s.mu.Unlock()
	merged := s.merge.Merged
	s.merge = nil
	return merged
}
