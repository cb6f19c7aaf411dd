// Package iceberg is the sink that makes an Iceberg table of each topic of a topic channel.
// docs/internals/iceberg.md follows a record through it.
//
// Deliver makes rows (batch.go) for the table of each topic (router.go, intake.go), and adds them to
// a backlog. The committer takes that into the tables, and maintains them in between.
// A record that needs a wider column waits until its table is rewritten (widening.go).
package iceberg

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// sink is one run. Deliver, CommitAt and Pending come from one goroutine, and the methods of a commit from another.
type sink struct {
	*status
	set       *settings
	env       api.Env
	router    *router
	committer *committer
	scheduler *scheduler

	// ctx ends all work. running ends before, with the channel's run: a last commit is then still tried, but not retried.
	ctx, running context.Context
	cancel, halt context.CancelFunc
	unwatch      func() bool
	background   sync.WaitGroup

	batch       batch
	backlog     *backlog
	previous    time.Time // when the backlog before was handed over
	failedTable string    // of the last Deliver
	// accepted is closed when the channel has committed the backlog before; nil without one.
	accepted chan struct{}
}

var _ api.Durable = (*sink)(nil)

// New is the sink's api.Factory.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	set, err := readSettings(s)
	if err != nil || env.ValidateOnly {
		return nil, err
	}
	set.catalog.Log, set.rows.Log, set.rows.Schemas = env.Log, env.Log, env.Internal.Schemas
	set.rows.NoTime = &env.Counters.TimestampMissing
	set.catalog.InUse = hasTablesAt(env.State, set.place())
	c, err := catalog.Open(set.catalog)
	if err != nil {
		return nil, err
	}
	if env.VerifyOnly {
		return verifier{c}, nil
	}
	return start(&set, env, c)
}

// start takes over c.
func start(set *settings, env api.Env, c catalog.Catalog) (api.Sink, error) {
	topics, ok := env.Internal.Checkpoints.(checkpoint.Topics)
	if ok && env.Internal.Rehearsal {
		return newRehearsal(set, env, c, topics), nil
	}
	if !ok || env.ScratchDir == "" {
		c.Close()
		return nil, errors.New("an iceberg sink needs a channel of type topic")
	}
	s := &sink{status: newStatus(&env.Counters.Tables, env.Log), set: set, env: env, scheduler: newScheduler()}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.running, s.halt = context.WithCancel(s.ctx)
	s.unwatch = context.AfterFunc(topics.Run(), task.Guard(task.Logged(env.Log, "ending an iceberg sink"), func() { s.runEnded(topics.Run()) }))

	tables := newTables(c)
	scratch := spool.Dir{Path: env.ScratchDir, Cipher: env.StagingCipher, Admit: env.AdmitStaging}
	s.router = &router{set: set, tables: tables, topics: topics, status: s.status, keep: env.Keep, widen: s.widen, byTopic: map[string]*intake{}, byName: map[string]*intake{}}
	s.committer = &committer{
		set: set, env: env, tables: tables, checkpoints: &checkpointStore{ctx: s.running, tables: tables}, status: s.status,
		scratch: scratch, sources: topicSources{set, topics}, index: upsert.NewIndex(scratch), writers: map[string]*tableWriter{},
	}
	s.router.keys = primaryKeys{options: set.rows, recent: env.Internal.Checkpoints.Recent}
	s.backlog = newBacklog(1, scratch)
	if err := s.attach(topics.Topics()); err != nil {
		s.Abandon()
		return nil, err
	}
	s.background.Go(func() { defer s.env.Recover(); s.scheduler.run(s.running, s.turn) })
	return s, nil
}

func (s *sink) runEnded(run context.Context) {
	if s.halt(); !errors.Is(context.Cause(run), runloop.ErrHalted) {
		s.cancel()
	}
}

// attach checks the catalog, and continues from the later of the channel's state and the tables' checkpoint.
func (s *sink) attach(topics []string) error {
	c := s.committer
	own, err := readPending(s.env.State)
	if err != nil {
		return err
	}
	var names []string
	for _, p := range own {
		names = append(names, p.Table)
		s.read(p.Table, 0, p.OldestMs)
	}
	s.unfinished(own)
	if err := c.tables.Check(s.running); err != nil {
		return err
	}
	for _, p := range own {
		if _, err := c.tables.get(s.running, p.Table); err != nil && !errors.Is(err, catalog.ErrNoTable) {
			return inTable(p.Table, err)
		}
	}
	for _, topic := range topics {
		name, t, err := c.tables.find(s.running, s.set, topic)
		if err == nil {
			_, _, err = storedFormat(t, s.set)
			err = inTable(name, err)
		}
		if err != nil {
			return err
		}
		names = append(names, name)
	}
	state, err := s.env.Internal.Checkpoints.Attach(c.checkpoints)
	if err != nil {
		return err
	}
	if c.staged, err = readPending(state); err != nil {
		return err
	}
	s.router.state, s.router.writer = state, c.checkpoints.writer
	s.restart(names, c.staged)
	c.accept()
	for _, p := range c.pending {
		names = append(names, p.Table)
	}
	for _, name := range names {
		s.scheduler.add(name)
		s.adviseOn(s.running, name)
	}
	return nil
}

// turn finishes what is pending, and then takes a step for a table.
func (s *sink) turn(table string) (more bool) {
	return s.committer.finish(s.ctx, s.running) == nil && s.committer.maintain(s.running, table)
}

// Deliver implements api.Sink.
func (s *sink) Deliver(ctx context.Context, b *api.Batch) error {
	defer s.batch.reset()
	s.batch.redriven = strings.HasPrefix(b.Origin, rewrite.LettersOrigin)
	if s.batch.redriven {
		s.router.forgetRefusals()
	}
	err := s.batch.make(ctx, s.router, b.Views)
	if errors.Is(err, private.ErrCommitFirst) {
		return private.ErrCommitFirst
	}
	if s.noteDelivery(ctx, b, err); err != nil {
		return err
	}
	if s.backlog.began.IsZero() {
		s.backlog.began = time.Now()
	}
	unknown := 0
	for i := range s.batch.rows {
		row := &s.batch.rows[i]
		s.backlog.add(row.in, &row.Row, s.batch.redriven)
		unknown += row.Unknown
	}
	s.env.Counters.UnknownFields.Add(int64(unknown))
	for _, in := range s.batch.touched {
		if p := s.backlog.tables[in]; p != nil {
			s.read(p.table, s.backlog.number, p.oldestMs)
		}
	}
	s.batch.setAside(s.env)
	s.batch.warnOfMisfits(s.status, time.Now())
	return nil
}

// widen rewrites a table once it has all rows that were delivered.
func (s *sink) widen(ctx context.Context, name string, job *table.Widening) error {
	if len(s.backlog.tables) > 0 {
		return private.ErrCommitFirst
	}
	if s.accepted != nil && task.Wait(ctx, s.accepted) != nil {
		return context.Cause(ctx)
	}
	_, err := s.committer.widen(ctx, name, job, nil)
	s.adviseOn(ctx, name) // a column whose filling is refused makes no dead letter to show it
	return err
}

// noteDelivery shows a table for which no rows can be made, until they can.
func (s *sink) noteDelivery(ctx context.Context, b *api.Batch, err error) {
	in, ofTable := errors.AsType[*tableError](err)
	if s.failedTable != "" && (err == nil || ofTable && in.table != s.failedTable) {
		s.recovered(s.failedTable)
		s.failedTable = ""
	}
	if ofTable && ctx.Err() == nil {
		text, _ := recordfield.Get(b.Views[0].Slab, b.Views[0].First, "timestamp")
		timestampMs, _ := strconv.ParseInt(string(text), 10, 64) // the channel has written it
		s.failedTable = in.table
		s.read(in.table, undelivered, timestampMs)
		s.failed(err)
	}
}

// CommitAt tells the sink actor when Pending is due.
func (s *sink) CommitAt() time.Time {
	if s.backlog.full() {
		return s.backlog.began
	}
	return dueAt(s.backlog.began, s.previous, s.set.commitInterval)
}

// Pending implements api.Durable.
func (s *sink) Pending() api.Pending {
	b := s.backlog
	s.backlog, s.previous = newBacklog(b.number+1, s.committer.scratch), time.Now()
	period.IcebergCommit.Fired()
	s.accepted = make(chan struct{})
	return commit{s, b, s.accepted}
}

// commit is the api.Pending of a backlog.
type commit struct {
	*sink
	backlog  *backlog
	accepted chan struct{}
}

// Sync never stops the node: until the channel has committed, the records can be read again.
func (c commit) Sync() (state api.State, err error) {
	defer c.backlog.log.Close()
	if err = c.committer.finish(c.ctx, c.running); err == nil {
		c.scheduler.catchUp(c.running, c.turn) // or commits that follow each other at once would starve maintenance
		state, err = c.committer.stage(c.ctx, c.running, c.backlog)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	return state, nil
}

func (c commit) Committed() {
	c.committer.accept()
	c.settled()
	close(c.accepted)
	for _, p := range c.backlog.tables {
		c.scheduler.add(p.table)
	}
}

// UnpublishedFiles tells a redrive which commits readers cannot see yet.
func (s *sink) UnpublishedFiles(state api.State) map[string]bool {
	keys := map[string]bool{}
	for key := range state {
		if strings.HasPrefix(key, pendingPrefix) {
			keys[key] = true
		}
	}
	return keys
}

// Skipped is for a redrive too. No record is read twice.
func (s *sink) Skipped() []record.Offset { return nil }

var (
	_ private.DeadlineWatcher = (*sink)(nil)
	_ private.Merger          = (*sink)(nil)
	_ private.Planner         = (*sink)(nil)
)

// StopBy ends the last commit when the node must stop. The next run finishes or repeats it.
func (s *sink) StopBy(deadline time.Time) {
	time.AfterFunc(time.Until(deadline), task.Guard(task.Logged(s.env.Log, "ending an iceberg sink"), s.cancel))
}

// Abandon implements api.Abandoner.
func (s *sink) Abandon() {
	s.cancel()
	_ = s.Close() // the run has its own error
}

// Close implements api.Sink.
func (s *sink) Close() error {
	s.unwatch()
	s.halt()
	s.background.Wait()
	if s.ctx.Err() == nil {
		_ = s.committer.finishOnce(s.ctx) // close tells
	}
	s.cancel()
	s.router.close()
	s.backlog.log.Close()
	err := s.committer.close()
	s.committer.tables.Close()
	return errors.Join(err, os.RemoveAll(s.env.ScratchDir))
}

// verifier is the sink for "sluice validate --connect".
type verifier struct{ catalog catalog.Catalog }

func (v verifier) Verify(ctx context.Context) error { return v.catalog.Check(ctx) }

func (v verifier) Deliver(context.Context, *api.Batch) error { return errors.ErrUnsupported }

func (v verifier) Close() error {
	v.catalog.Close()
	return nil
}
