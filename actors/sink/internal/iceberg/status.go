package iceberg

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
	"github.com/sluicehq/sluice/topologies"
)

// status tells the operator how far each table is. A cause stays on the board, which outlives this
// run, until what failed has succeeded. It is safe for concurrent use.
type status struct {
	board *tablestatus.Board
	log   *slog.Logger

	mu sync.Mutex
	// oldest has the oldest timestamp, in ms, of each table's part in each unfinished commit.
	oldest map[string]map[int]int64
}

// undelivered stands for the number of a commit while a batch cannot be delivered.
const undelivered = -1

func newStatus(board *tablestatus.Board, log *slog.Logger) *status {
	return &status{board: board, log: log, oldest: map[string]map[int]int64{}}
}

// read notes the oldest record of a table in the commit with this number.
func (s *status) read(table string, commit int, timestampMs int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.oldest[table] == nil {
		s.oldest[table] = map[int]int64{}
	}
	if now := time.Now().UnixMilli(); timestampMs <= 0 || timestampMs > now { // a producer may set any
		timestampMs = cmp.Or(s.oldest[table][commit], now)
	}
	s.oldest[table][commit] = timestampMs
	s.board.Update(table, func(t *tablestatus.Status) { t.Oldest = s.oldestOf(table) })
}

// oldestOf is called under mu.
func (s *status) oldestOf(table string) time.Time {
	if len(s.oldest[table]) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(slices.Min(slices.Collect(maps.Values(s.oldest[table]))))
}

// committed notes that a table has its part of a commit.
func (s *status) committed(table string, commit int, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.oldest[table], commit)
	s.board.Update(table, func(t *tablestatus.Status) {
		t.Oldest, t.Cause, t.Since, t.LastCommit = s.oldestOf(table), "", time.Time{}, now
		t.Commits++
	})
}

// unfinished takes all commits that the channel has and a table may lack.
func (s *status) unfinished(all []*pending) {
	var records int64
	for _, p := range all {
		records += p.Records
	}
	s.board.Unfinished.Store(records)
}

// failed gives the table that err names its cause, if there is one.
func (s *status) failed(err error) {
	if in, ok := errors.AsType[*tableError](err); ok {
		s.board.Update(in.table, func(t *tablestatus.Status) {
			if t.Cause == "" {
				t.Since = time.Now()
			}
			t.Cause = topologies.Redact(in.err.Error())
		})
	}
}

// recovered forgets why no rows could be made for a table, and the records that waited for that.
func (s *status) recovered(table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.oldest[table], undelivered)
	s.clearCause(table)
}

// resumed forgets why a table could not be rewritten.
func (s *status) resumed(table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clearCause(table)
}

// settled follows a commit that all its tables have. A table that has nothing waiting has no cause either.
func (s *status) settled() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.board.List() {
		if len(s.oldest[t.Table]) == 0 {
			s.clearCause(t.Table)
		}
	}
}

// clearCause is called under mu.
func (s *status) clearCause(table string) {
	s.board.Update(table, func(t *tablestatus.Status) { t.Oldest, t.Cause, t.Since = s.oldestOf(table), "", time.Time{} })
}

// restart puts just these tables on the board, with the commits that the last run has left.
func (s *status) restart(tables []string, left []*pending) {
	for _, t := range s.board.List() {
		if !slices.Contains(tables, t.Table) {
			s.board.Remove(t.Table)
		}
	}
	clear(s.oldest)
	for _, table := range tables {
		s.board.Update(table, func(t *tablestatus.Status) {
			if t.Cause == "" { // or else the same records come again
				t.Oldest = time.Time{}
			}
		})
	}
	for _, p := range left {
		s.read(p.Table, 0, p.OldestMs)
	}
}

// Problem implements api.ProblemReporter.
func (s *status) Problem() *api.Problem {
	for _, t := range s.board.List() {
		if t.Cause != "" {
			return &api.Problem{Reason: fmt.Sprintf("table %s: %s", t.Table, t.Cause), Since: t.Since}
		}
	}
	return nil
}

// tableReport is the upsert.Reporter of one table.
type tableReport struct {
	*status
	table string
}

func (r tableReport) Progress(text string) {
	if text != "" {
		r.log.Info(text, "table", r.table)
	}
	r.showProgress(text)
}

func (r tableReport) showProgress(text string) {
	r.board.Update(r.table, func(t *tablestatus.Status) { t.Progress = text })
}

func (r tableReport) Warn(text string) {
	if r.board.Warn(r.table, text) {
		r.log.Warn(text, "table", r.table)
	}
}

func (r tableReport) WarnWhile(holds bool, text string) {
	if !holds {
		r.retract(text)
		return
	}
	hasOther := false
	r.board.Update(r.table, func(t *tablestatus.Status) { hasOther = t.Warning != "" && t.Warning != text })
	if !hasOther {
		r.Warn(text)
	}
}

// retract removes a warning, unless another has followed it.
func (r tableReport) retract(text string) {
	r.board.Update(r.table, func(t *tablestatus.Status) {
		if t.Warning == text {
			t.Warning = ""
		}
	})
}
