package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/backoff"
)

var (
	commitRetry   = backoff.Policy{Min: 250 * time.Millisecond, Max: 15 * time.Second}
	conflictRetry = backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}
)

// committer takes backlogs into the tables, one at a time:
//
//	stage the files → the channel commits them with its offsets → commit to each table
//
// The next backlog is staged only when all tables have the one before. Until then the topic is the buffer.
type committer struct {
	set         *settings
	env         api.Env
	tables      *tables
	checkpoints *checkpointStore
	status      *status
	scratch     spool.Dir
	sources     upsert.Sources

	mu      sync.Mutex // is held for each step, also of maintenance
	index   *upsert.Index
	writers map[string]*tableWriter
	staged  []*pending // the channel has yet to commit these
	pending []*pending
	failure error // of the last attempt at those
}

// writerOf is called under mu.
func (c *committer) writerOf(table string) *tableWriter {
	w := c.writers[table]
	if w == nil {
		w = &tableWriter{
			set: c.set, writer: c.checkpoints.writer, place: c.set.place(), tables: c.tables, scratch: c.scratch,
			report: tableReport{c.status, table}, lister: new(snapshot.Lister), confirm: c.confirmOwner,
		}
		w.keys, w.sources = c.index.NewView(w.lister, w.report), c.sources
		if c.set.maintenance {
			w.maintenance = &maintenance{maxSnapshots: c.set.maxSnapshots}
		}
		c.writers[table] = w
	}
	return w
}

// stage writes the files of a backlog, and returns the state that names them.
func (c *committer) stage(ctx, running context.Context, b *backlog) (api.State, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b.flush()
	// A newer cluster has fenced only the tables that it knows.
	if _, table := c.checkpoints.current(); table != "" && len(b.tables) > 0 && !b.has(table) {
		if _, err := c.tables.Load(ctx, table); err != nil && !errors.Is(err, catalog.ErrNoTable) {
			return nil, c.failed(ctx, inTable(table, err))
		}
	}
	state := api.State{}
	for _, part := range b.tables {
		p, err := c.writerOf(part.table).stage(ctx, running, b, part)
		if err != nil {
			for _, w := range c.writers {
				w.unstage(ctx)
			}
			return nil, c.failed(ctx, inTable(part.table, err))
		}
		if p == nil {
			c.status.committed(part.table, b.number, time.Now())
			continue
		}
		c.staged, state[p.key()] = append(c.staged, p), p.encode()
	}
	for _, w := range c.writers {
		w.keepStaged()
	}
	return state, nil
}

func (c *committer) failed(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		c.status.failed(err)
	}
	return err
}

// accept takes over the staged commits once the channel has committed them.
func (c *committer) accept() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending, c.staged = c.staged, nil
	c.status.unfinished(c.pending)
}

// finish returns when all tables have their pending commits. It tries once, and again until running ends.
func (c *committer) finish(ctx, running context.Context) error {
	for try := 0; ; try++ {
		err := c.finishOnce(ctx)
		if err == nil || running.Err() != nil {
			return err
		}
		c.env.Log.Warn("commit failed", "err", err, "retry", commitRetry.Delay(try))
		if commitRetry.Wait(running, try) != nil {
			return err
		}
	}
}

func (c *committer) finishOnce(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var left []*pending
	var first error
	done := api.State{}
	for _, p := range c.pending {
		if err := inTable(p.Table, c.finishTable(ctx, p)); err != nil {
			p.fresh, left = false, append(left, p)
			first = cmp.Or(first, c.failed(ctx, err))
			continue
		}
		done[p.key()] = nil
		c.status.committed(p.Table, p.backlog, time.Now())
	}
	c.pending, c.failure = left, first
	c.status.unfinished(left)
	if len(done) > 0 {
		// A failure ends the run, and the next one finds these in their tables.
		_ = c.env.Keep(ctx, done)
	}
	return first
}

// rereadAdvice is how to begin again.
const rereadAdvice = "undeploy the topology, drop all its tables and delete its state topic to read the topics again"

func (c *committer) finishTable(ctx context.Context, p *pending) error {
	w := c.writerOf(p.Table)
	load := c.tables.Load
	if p.fresh {
		load = c.tables.get
	}
	for try := 0; ; try++ {
		t, err := load(ctx, p.Table)
		if err != nil && !errors.Is(err, catalog.ErrNoTable) {
			return err
		}
		next := p.step(t, w.writer, w.place)
		if next == stepFind {
			t, next, err = c.findRenamed(ctx, p, w)
			if err != nil {
				return err
			}
		}
		switch next {
		case stepDone:
			c.checkpoints.claim(t.Name)
			return nil
		case stepDropped:
			w.report.Warn(fmt.Sprintf("the table was dropped, perhaps before it had its last %d records; to have all, %s", p.Records, rereadAdvice))
			return nil
		case stepElsewhere:
			return fmt.Errorf("%d records wait for the table in an earlier catalog, warehouse or namespace; deploy those settings again, or %s", p.Records, rereadAdvice)
		case stepConfirm:
			err = c.confirmOwner(ctx)
		case stepCommit:
			err = c.env.Internal.Checkpoints.Check()
		}
		if err == nil {
			err = w.commit(ctx, t, p, c.checkpoints.next())
		}
		if inexact, ok := errors.AsType[*widen.InexactError](err); ok { // another writer has widened the column, but not for these rows
			_, err = w.widen(ctx, wideningOf(inexact.Path, inexact.To), nil)
			err = cmp.Or(err, catalog.ErrConflict)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w; bring the file back, or %s", err, rereadAdvice)
		}
		if !errors.Is(err, catalog.ErrConflict) || try == 2*conflictTries || conflictRetry.Wait(ctx, try) != nil {
			return err
		}
		load = c.tables.Load
	}
}

// findRenamed returns the table of p under its new name, if p is its last commit or its next.
// A table that is not found may have left the namespace, or be hidden, so p then waits for the operator.
func (c *committer) findRenamed(ctx context.Context, p *pending, w *tableWriter) (*catalog.Table, step, error) {
	t, err := c.tables.note(c.tables.Find(ctx, p.UUID))
	switch {
	case errors.Is(err, catalog.ErrNoRenames):
		return nil, stepDropped, nil
	case err == nil:
		next := p.step(t, w.writer, w.place)
		if next != stepConfirm {
			return t, next, nil
		}
		err = fmt.Errorf("it is now %s, and has had other commits", t.Name)
	}
	return nil, stepFind, fmt.Errorf("%d records wait for it: %w; if it was renamed, give it its name back; if it was dropped, set the property %s = %s on a new table of that name",
		p.Records, err, replacesProperty, p.UUID)
}

// confirmOwner fails if another cluster has taken over the tables as they were last loaded, or another node the channel.
func (c *committer) confirmOwner(ctx context.Context) error {
	if err := c.env.Internal.Checkpoints.Check(); err != nil {
		return err
	}
	return c.env.Keep(ctx, api.State{})
}

// widen rewrites a table once all have their pending commits. No backlog must be on its way, and none is staged meanwhile.
func (c *committer) widen(ctx context.Context, name string, job *table.Widening, onProgress func(done, total int64)) (private.Merged, error) {
	if err := c.finish(ctx, ctx); err != nil {
		return private.Merged{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writerOf(name).widen(ctx, job, onProgress)
}

// maintain takes one step for a table, and reports whether more is to do. Without maintenance it
// only converts former files.
func (c *committer) maintain(ctx context.Context, table string) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.staged)+len(c.pending) > 0 { // their files would pass for orphans
		return false
	}
	w := c.writerOf(table)
	if w.maintenance == nil {
		if t, err := c.tables.get(ctx, table); err != nil || t.Properties[rows.WidenedProperty] == "" {
			return false
		}
	}
	t, err := c.tables.Load(ctx, table)
	if errors.Is(err, catalog.ErrNoTable) || err == nil && w.writer.lastCommit(t).id == 0 {
		return false
	}
	if err == nil {
		w.checkRollback(t)
		removed, _ := w.writer.removed(t) // the next commit tells
		w.keys.WarnOfPlaceholders(removed)
		t = c.convertFormerFiles(ctx, w, t)
	}
	if w.maintenance == nil || w.unconverted { // a compaction would drop the values of former files
		return false
	}
	if err == nil {
		err = c.confirmOwner(ctx)
	}
	if err == nil {
		more, err = w.maintenance.step(ctx, w, t, time.Now())
	}
	if ctx.Err() == nil {
		w.maintenance.report(w.report, err, time.Now())
	}
	return more && err == nil
}

// convertFormerFiles shows a failure as that of a commit, which would fail alike.
func (c *committer) convertFormerFiles(ctx context.Context, w *tableWriter, t *catalog.Table) *catalog.Table {
	converted, err := w.convertFormerFiles(ctx, ctx, t)
	if err == nil && w.unconverted {
		c.status.resumed(t.Name)
	}
	w.unconverted = err != nil
	if err != nil {
		_ = c.failed(ctx, inTable(t.Name, err)) // it returns its argument
	}
	return converted
}

// close returns why commits are left to the next run, if any are.
func (c *committer) close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.index.Close()
	if len(c.pending) > 0 {
		err = errors.Join(err, fmt.Errorf("%d records are not in their tables yet, and the sink's next run commits them", c.status.board.Unfinished.Load()), c.failure)
	}
	return err
}
