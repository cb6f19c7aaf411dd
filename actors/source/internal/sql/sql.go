// Package sql is the sql source: it polls PostgreSQL or MySQL, with the properties, CSV
// bodies and status file of Keedio's flume-ng-sql-source.
package sql

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

var retry = backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}

// progressEvery is the time between log lines while the source is behind.
const progressEvery = 10 * time.Second

type source struct {
	api.Readiness
	api.Problems
	config
	env api.Env

	// Run's own.
	cursor  cursor
	session *session // nil after an error
	key     int      // the incremental column of a custom query, or -1
	limit   int      // of the next query
	horizon horizon
	emitted emittedRows
	order   keyOrder

	nullsChecked bool

	copier statusCopier
}

// New makes a sql source.
func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	c, err := readConfig(settings)
	if err != nil {
		return nil, err
	}
	s := &source{config: c, env: env, limit: c.maxRows}
	s.horizon.problems = &s.Problems
	s.copier = statusCopier{write: s.copyToStatus, wake: make(chan struct{}, 1)}
	return s, nil
}

// Verify implements api.Verifier: it runs the query for no rows, read-only.
func (s *source) Verify(ctx context.Context) (err error) {
	if s.cursor, _, err = s.resume(); err != nil {
		return err
	}
	s.readOnly = true
	defer s.disconnect()
	err = s.connect(ctx)
	if err == nil && s.query.mode == byColumn {
		err = s.checkOrder(ctx)
	}
	if err == nil {
		_, err = s.keyOfCount(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.database, err)
	}
	return nil
}

func (s *source) Run(ctx context.Context, out api.Out) error {
	if err := s.begin(ctx, out); err != nil || ctx.Err() != nil {
		return err
	}
	s.SetReady() // a database that is down is a problem to show, not a failed deployment
	defer s.disconnect()
	defer s.copier.start(ctx)()
	logged := time.Now()
	for failures := 0; ; {
		more, err := s.poll(ctx, out)
		if ctx.Err() != nil {
			return nil
		}
		pause := s.pollDelay
		switch {
		case err != nil:
			err = fmt.Errorf("%s: %w", s.database, err)
			pause = retry.Delay(failures)
			failures++
			s.disconnect()
			s.env.Counters.EventReadFail.Add(1)
			s.env.Log.Warn("cannot read from the database; retrying", "err", err, "in", pause)
		case more:
			if failures, pause = 0, 0; time.Since(logged) > progressEvery {
				logged = time.Now()
				s.env.Log.Info("catching up", "rows", s.cursor.read, "position", s.shownPosition())
			}
		default:
			failures, logged = 0, time.Now().Add(pause)
		}
		s.Report("database", err)
		if !backoff.Sleep(ctx, pause) {
			return nil
		}
	}
}

// begin finds the position, and drops the checkpoints that it replaces.
func (s *source) begin(ctx context.Context, out api.Out) error {
	if len(s.ignored) > 0 {
		s.env.Log.Info("these connection parameters have no effect", "parameters", strings.Join(s.ignored, " "))
	}
	if s.query.mode == byColumn && !s.query.findsTies() {
		s.env.Log.Warn("a row that comes late with the last value of the incremental column is read only if custom.query returns it; write its condition as column > $@$")
	}
	if s.query.mode == whole {
		s.cursor.Start = s.start
		return nil
	}
	if err := s.renewDeletedStatus(); err != nil {
		return err
	}
	c, setAside, err := s.resume()
	if err == nil && setAside != "" {
		err = s.backUpStatus(setAside)
	}
	if err != nil {
		return err
	}
	s.cursor = c
	if stored := s.streams(); len(stored) > 0 && !slices.Contains(stored, c.stream) {
		s.env.Log.Info("the status file has changed; its position replaces sluice's checkpoint", "file", s.statusPath, "position", s.shownPosition())
	}
	s.env.Log.Info("reading", "database", s.database, "position", s.shownPosition())
	for _, stream := range s.streams() {
		if stream != c.stream && out.Emit(ctx, record.NewSlab(0), api.Checkpoint{Stream: stream, Gone: true}) != nil {
			break
		}
	}
	// The checkpoint may be ahead of the file, after a crash.
	if c.read > 0 {
		s.Settled(c.checkpoint())
	}
	return nil
}

func (s *source) shownPosition() string {
	if p := s.cursor.position(); p.Value != nil {
		return servertext.OneLine(*p.Value)
	}
	return fmt.Sprintf("row %d", s.cursor.position().Rows)
}

// connect opens a session, and runs the query for its columns.
func (s *source) connect(ctx context.Context) error {
	s.session, s.key, s.horizon.bound = newSession(s.server), -1, nil // it may be another server
	s.env.Counters.OpenConnections.Store(1)
	if s.query.followsPrimaryKey() {
		if err := s.findPrimaryKey(ctx); err != nil {
			return err
		}
	}
	return s.selectRows(ctx, nextRows, 0, false, s.findColumn)
}

// findColumn finds the incremental column in a result.
func (s *source) findColumn(rows *sql.Rows) error {
	columns, err := rows.ColumnTypes()
	if err != nil || s.query.mode != byColumn {
		return err
	}
	if s.query.custom == nil {
		s.order.connected(columns[len(columns)-1].DatabaseTypeName(), s.query.tableColumn())
		return nil
	}
	names, err := rows.Columns()
	if err == nil {
		s.key, err = s.query.keyAmong(names)
	}
	if err == nil {
		s.order.connected(columns[s.key].DatabaseTypeName(), names[s.key], s.query.custom.compared)
	}
	return err
}

func (s *source) disconnect() {
	if s.session != nil {
		s.session.close()
		s.session = nil
		s.env.Counters.OpenConnections.Store(0)
	}
}

func (s *source) selectRows(ctx context.Context, want selection, limit int, dirty bool, read func(*sql.Rows) error) error {
	st, err := s.query.at(s.cursor.position(), want, s.key, limit)
	if err != nil {
		return err
	}
	st.readOnly, st.dirty, st.timeout = s.readOnly, dirty, s.timeout
	return s.session.query(ctx, st, read)
}

func (s *source) readPage(ctx context.Context, want selection, limit int, dirty bool) (p page, err error) {
	reader := pageReader{
		format: &s.format, maxBytes: s.maxBytes, key: s.key, keyLast: s.query.mode == byColumn && s.query.custom == nil,
		after: s.cursor.Last, tied: want == tiedRows, exact: !s.query.findsTies(),
	}
	err = s.selectRows(ctx, want, limit, dirty, func(rows *sql.Rows) (err error) {
		p, err = reader.read(rows)
		return err
	})
	return p, err
}

// poll emits the next rows, and reports whether more are waiting.
func (s *source) poll(ctx context.Context, out api.Out) (more bool, err error) {
	if s.session == nil {
		if err := s.connect(ctx); err != nil {
			return false, err
		}
	}
	if s.query.mode == byColumn {
		return s.pollByColumn(ctx, out)
	}
	p, err := s.readPage(ctx, nextRows, s.limit, false)
	if err != nil {
		return false, err
	}
	s.Report("database", nil)
	q := s.query.custom
	more = p.truncated || p.full(s.limit) && (q == nil || !q.limited && !q.counted)
	if s.query.mode == whole && len(p.rows) > 0 {
		if more {
			err = fmt.Errorf("only the first %d rows of the result are read; raise max.rows or max.bytes, or use $@$", len(p.rows))
			s.env.Log.Warn("the result may be incomplete: it has reached max.rows or max.bytes", "rows", len(p.rows))
		}
		s.Report("result", err)
		return false, s.emit(ctx, out, &p)
	}
	if err := s.resize(&p); err != nil {
		return false, err
	}
	return more, s.emit(ctx, out, &p)
}

// resize sets the limit of the query after the one that returned p.
func (s *source) resize(p *page) error {
	switch {
	case p.truncated && len(p.rows) == 0:
		return s.tooLarge()
	case p.truncated:
		s.limit = p.sent + 1 // the server need not send what will not fit
	case p.full(s.limit) && len(p.rows) == 0: // one key fills the result
		s.limit = int(min(2*int64(s.limit), math.MaxInt32))
	default:
		s.limit = int(min(2*int64(s.limit), int64(s.maxRows)))
	}
	return nil
}

func (c *config) tooLarge() error {
	return fmt.Errorf("a row, or the rows with one value of the incremental column, exceed max.bytes (%d); "+
		"raise it, select fewer columns, or choose a unique column", c.maxBytes)
}

func (s *source) emit(ctx context.Context, out api.Out, p *page) error {
	c, keyed := &s.cursor, s.query.mode == byColumn
	if keyed && len(p.rows) > 0 { // before any row is emitted with a position that cannot be used
		if _, err := s.query.at(position{Value: &p.rows[len(p.rows)-1].key}, nextRows, s.key, 0); err != nil {
			return err
		}
		s.emitted = p.emittedRows()
	}
	for from := 0; from < len(p.rows); {
		to := from + int(c.ahead.Limit(c.read, c.read+uint64(min(s.batchSize, len(p.rows)-from)))-c.read)
		if keyed {
			to = p.keyBoundary(from, to)
			key := p.rows[to-1].key
			c.Last, c.Seen = &key, p.lastHashes(from, to)
			c.Mixed = slices.ContainsFunc(p.rows[to-len(c.Seen)/hashBytes:to], func(r row) bool { return r.key != key })
		}
		if err := s.emitBatch(ctx, out, p, from, to); err != nil {
			return err
		}
		from = to
	}
	return nil
}

func (s *source) emitBatch(ctx context.Context, out api.Out, p *page, from, to int) error {
	s.cursor.read += uint64(to - from)
	var at api.Checkpoint
	if s.query.mode != whole {
		at = s.cursor.checkpoint()
	}
	batch, now := p.slab(from, to), time.Now().UnixMilli()
	batch.SetTime(now)
	batch.SetCommon("timestamp", strconv.AppendInt(nil, now, 10))
	return out.Emit(ctx, batch, at)
}

// Settled has the status file follow the channels.
func (s *source) Settled(at api.Checkpoint) {
	if s.statusPath != "" && at.Stream != "" && !at.Gone {
		s.copier.set(at)
	}
}

func (s *source) copyToStatus(at api.Checkpoint) error {
	c, err := cursorAt(at)
	if err == nil {
		err = writeStatus(&s.config, s.statusName(), c.stream, c.position(), c.PrimaryKey)
	}
	if err == nil {
		err = s.statusPresence().Note()
	}
	if err != nil {
		err = fmt.Errorf("cannot update the status file, which only the Java plugin needs: %w; correct status.file.path, or remove status.file.name", err)
	}
	s.Report("status file", err)
	return err
}
