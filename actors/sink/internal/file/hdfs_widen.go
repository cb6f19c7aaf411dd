package file

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/task"
)

// widener gives a Parquet lake the wider columns that its tables need. It is nil unless they evolve.
//
//	scan the published files → Accept → store the widening → publish all narrower files
//	→ rewrite the published files → sync their names → forget the widening
//
// The steps after Accept run in the background, also after a start that finds a stored widening,
// and are retried until they succeed. Deliveries wait meanwhile.
type widener struct {
	*hdfs
	tables *table.Set
	store  published.Store // nil if the backend is none
	status *lakeStatus
	names  tableNames

	ctx     context.Context // of the worker
	cancel  context.CancelFunc
	worker  sync.WaitGroup
	changed task.Broadcast // when a widening is done, or has failed

	// Under hdfs.mu:
	pending map[string]*widening // by table; the worker runs while there is one
	since   time.Time            // of the last Accept
	failure error                // of the worker's last attempt
	known   map[string]*knownTable
}

// widening is one that the table has accepted, and its files may lack. Its JSON is stored state.
type widening struct {
	table.Widening
	// Home has the values of the path's headers for a record of the table: see tableNames.
	Home map[string]string `json:"home,omitempty"`

	version int // rises with each change
	stored  bool
	found   *table.Progress // nil until the files are counted
}

const (
	wideningKeyPrefix  = "widening/"
	maxRewriteProperty = "serializer.maxRewriteBytes"

	// commitPatience is how long a batch of a memory channel waits for the commit of narrower files.
	commitPatience = 200 * time.Millisecond
	// closeGrace lets a short rewrite end before the sink closes.
	closeGrace = time.Second
)

func newWidener(h *hdfs) (*widener, error) {
	if !h.parquet.Evolves() {
		return nil, nil
	}
	w := &widener{hdfs: h, tables: h.parquet.Tables(), pending: map[string]*widening{}, known: map[string]*knownTable{}}
	w.store, _ = h.files.backend.(published.Store)
	w.status = newLakeStatus(h.env, h.at.Store()+h.at.Dir)
	w.ctx, w.cancel = context.WithCancel(context.Background())
	var err error
	if w.names, err = newTableNames(&h.hdfsSettings, h.env.Portable); err != nil {
		return nil, err
	}
	return w, w.resume()
}

// resume continues the widenings of an earlier run.
func (w *widener) resume() error {
	var left []*widening
	for key, value := range w.env.State {
		if !strings.HasPrefix(key, wideningKeyPrefix) {
			continue
		}
		job := &widening{}
		err := json.Unmarshal(value, job)
		switch {
		case err != nil:
		case w.tables.Has(job.Table):
			_, err = w.tables.Accept(&job.Widening)
		default: // no file has changed before the table was stored, or the sink has other tables now
			job.Changes = nil
		}
		if err != nil {
			return fmt.Errorf("state %s of sink %s: %w", key, w.env.Name, err)
		}
		left = append(left, job)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, job := range left {
		w.enqueue(job)
	}
	w.status.setSeconds(w.tables.SecondColumns())
	return nil
}

// stop ends the worker, after it has had that long to finish. The next run does the rest. It works on nil.
func (w *widener) stop(grace time.Duration) {
	if w == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	_ = w.awaitDone(ctx)
	w.cancel()
	w.worker.Wait()
	w.status.close()
}

// deliver is Deliver for tables that evolve.
func (w *widener) deliver(ctx context.Context, batch *api.Batch) error {
	if strings.HasPrefix(batch.Origin, rewrite.LettersOrigin) {
		w.mu.Lock()
		w.tables.ForgetRefusals()
		w.mu.Unlock()
	}
	// Each round settles a column or more, and a record needs one for its table and one for its lake.
	for range 2*batch.Len() + 8 {
		if err := w.awaitTurn(ctx, batch); err != nil {
			return err
		}
		err := w.deliverOnce(ctx, batch)
		need, ok := errors.AsType[*wideningNeed](err)
		if !ok {
			return err
		}
		if err := w.decide(ctx, need); err != nil {
			return fmt.Errorf("widen %s: %w", need.Describe(nil), err)
		}
	}
	return errors.New("the tables keep asking for wider columns")
}

// awaitTurn returns when the batch may be written.
func (w *widener) awaitTurn(ctx context.Context, batch *api.Batch) error {
	for {
		changed := w.changed.Next()
		w.mu.Lock()
		idle, since, failure := len(w.pending) == 0, w.since, w.failure
		w.mu.Unlock()
		var again <-chan time.Time
		switch inMemory := batch.First < 0; {
		case idle:
			return nil
		case w.files.needsPending():
			return private.ErrCommitFirst
		case inMemory && time.Since(since) >= commitPatience && w.files.awaitsCommit():
			return nil // its files are withheld
		case failure != nil:
			return failure
		case inMemory:
			again = time.After(commitPatience)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitDone returns when no widening is left, or one has failed.
func (w *widener) awaitDone(ctx context.Context) (failure error) {
	err := w.changed.UntilLocked(ctx, &w.mu, func() bool {
		failure = w.failure
		return len(w.pending) == 0 || failure != nil
	})
	return errors.Join(err, failure)
}

// wideningNeed is the error of a batch that cannot be written until the sink has decided on a widening.
type wideningNeed struct {
	*widening
	// repairs says that the published files disagree with each other; every record fits.
	repairs bool
}

// decide accepts or refuses a widening. After an error the table is as it was.
func (w *widener) decide(ctx context.Context, need *wideningNeed) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	job, optional := need.widening, need.Promotion || need.repairs
	if w.env.Internal.Rehearsal {
		w.acceptAlone(job)
		return nil
	}
	err := w.scan(ctx, job)
	_, ruledOut := errors.AsType[cannotRewrite](err)
	denied := errors.Is(err, fs.ErrPermission)
	switch {
	case err == nil:
		if err := w.accept(job); err != nil {
			w.tables.Refuse(&job.Widening, err)
		}
	case optional && (ruledOut || denied):
		w.status.warn(fmt.Sprintf("its older files keep other types (%s), so Spark needs the newest file's schema: %v", job.Describe(nil), err))
		w.acceptAlone(job)
	case ruledOut, denied && w.parquet.MaxRewriteBytes() == 0:
		w.tables.Refuse(&job.Widening, err)
	case denied:
		return fmt.Errorf("%w, or set %s = 0 to make such records dead letters", err, maxRewriteProperty)
	default:
		return err
	}
	w.known[job.Table].settle(job.Changes)
	w.status.setSeconds(w.tables.SecondColumns()) // a column whose filling is refused makes no dead letter to show it
	return nil
}

// cannotRewrite is why the files of a table are to stay as they are.
type cannotRewrite struct{ error }

// scan counts the files that need job. Under mu.
func (w *widener) scan(ctx context.Context, job *widening) error {
	if w.store == nil {
		return cannotRewrite{published.ErrCannotReplace}
	}
	defer w.status.scanning(job.Describe(nil))()
	limit := w.parquet.MaxRewriteBytes()
	files := w.filesOf(job)
	found, err := files.Scan(ctx, &job.Widening, limit)
	for inexact := (*widen.InexactError)(nil); errors.As(err, &inexact) && job.Widen(inexact); { // a file is wider still
		found, err = files.Scan(ctx, &job.Widening, limit)
	}
	if errors.Is(err, published.ErrCannotReplace) {
		return cannotRewrite{err}
	}
	if err != nil {
		return err
	}
	if err := found.CheckSize(maxRewriteProperty, limit); err != nil {
		return cannotRewrite{err}
	}
	job.found = &found
	return nil
}

// acceptAlone widens the table, and not its files. Under mu.
func (w *widener) acceptAlone(job *widening) {
	if _, err := w.tables.Accept(&job.Widening); err != nil {
		w.tables.Refuse(&job.Widening, err)
	}
}

// accept widens the table, and has its files follow. Under mu.
func (w *widener) accept(job *widening) error {
	if _, err := w.tables.Accept(&job.Widening); err != nil {
		return err
	}
	w.enqueue(job)
	return nil
}

// enqueue follows Accept. Under mu.
func (w *widener) enqueue(job *widening) {
	if earlier := w.pending[job.Table]; earlier != nil && earlier != job {
		job.Changes = combine(earlier.Changes, job.Changes)
		job.version, job.found = earlier.version, nil
	}
	job.version++
	job.stored = false
	if len(w.pending) == 0 {
		w.worker.Go(func() { defer w.env.Recover(); w.work() })
	}
	w.pending[job.Table] = job
	w.known[job.Table].settle(job.Changes)
	w.since = time.Now()
	w.endGeneration()
	w.files.withholdNew(true)
}

// combine returns the changes that take files from before both to after both.
func combine(earlier, later []widen.Change) []widen.Change {
	all := slices.Clone(later)
	for _, c := range earlier {
		i := slices.IndexFunc(all, func(other widen.Change) bool { return slices.Equal(other.Path, c.Path) })
		if i < 0 {
			all = append(all, c)
			continue
		}
		if c.DropSeconds { // the table has forgotten them
			all[i].Seconds, all[i].DropSeconds = c.Seconds, true
		}
		if c.Lists != nil { // the table has forgotten that the column was unfilled
			all[i].Lists = c.Lists
		}
	}
	return all
}

// save stores the widenings, and only then the tables: a wider table without its widening would
// leave the files as they are. Under mu. It works on nil.
func (w *widener) save(ctx context.Context) error {
	if w == nil || len(w.pending) == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(w.pending)) {
		job := w.pending[name]
		if job.stored {
			continue
		}
		value, err := json.Marshal(job)
		if err == nil {
			err = w.env.Keep(ctx, api.State{wideningKeyPrefix + name: value})
		}
		if err != nil {
			return fmt.Errorf("store a table's wider columns: %w", err)
		}
		job.stored = true
	}
	return nil
}

// Merge implements private.Merger.
func (h *hdfs) Merge(ctx context.Context, column string, progress func(done, total int64)) (private.Merged, error) {
	w := h.widener
	if w == nil {
		return private.Merged{}, private.ErrNoTable
	}
	if err := w.awaitDone(ctx); err != nil {
		return private.Merged{}, err
	}
	tally := w.status.count(progress)
	err := w.beginMerge(ctx, column, tally)
	if err == nil {
		err = w.awaitDone(ctx)
	}
	return w.status.endCount(), err
}

// beginMerge accepts the merges of all tables, or of none if one cannot be rewritten.
func (w *widener) beginMerge(ctx context.Context, column string, expect func(bytes int64)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	merges, err := w.tables.Merges(column)
	if err != nil {
		return err
	}
	var jobs []*widening
	for _, merge := range merges {
		job := &widening{Widening: *merge}
		if known := w.known[job.Table]; known != nil {
			job.Home = known.home
		}
		if err := w.scan(ctx, job); err != nil {
			return err
		}
		expect(job.found.Bytes)
		jobs = append(jobs, job)
	}
	for _, job := range jobs {
		if err := w.accept(job); err != nil {
			return err
		}
	}
	return nil
}
