package published

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/task"
)

// Table is the published files of one table.
type Table struct {
	Store    Store
	Location string // of the sink's directory, for messages
	Patterns []*Pattern
	// Owns, if set, tells the table's files from others that match. It is called concurrently.
	Owns func(name string, rows *datum.Type) bool
	// ID tells the copies of this table's rewrites from those of another.
	ID uint32
}

const (
	// filesAtOnce is how many files are open. Each holds its footer, and mostly waits for the store.
	filesAtOnce = 8
	// gatherFiles is how many are collected from small directories before they are opened.
	gatherFiles = 64
)

func (t Table) locate(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(t.Location, "/")+"/"+name, "/")
}

// opened is a file of the table with its footer.
type opened struct {
	File
	name string
	rows *widen.File // with no changes
}

// plan fails with a widen.InexactError if the file has a column that w would narrow.
func (f opened) plan(w *table.Widening) (*widen.File, error) {
	if err := w.Holds(f.rows.Type()); err != nil {
		return nil, err
	}
	changed, err := f.rows.With(w.Changes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w; move that file out of the lake, or give the sink a new directory", ErrCannotReplace, err)
	}
	return changed, nil
}

// openTries is how often a file is opened that others keep changing.
const openTries = 3

// with calls use, unless the file is gone or another table's. It starts over if the file has changed.
// A remote one that is replaced between two reads looks damaged.
func (t Table) with(ctx context.Context, name string, use func(opened) error) (err error) {
	for range openTries {
		if err = t.withOnce(ctx, name, use); !errors.Is(err, ErrChanged) && !isUnreadable(err) {
			break
		}
	}
	return err
}

func isUnreadable(err error) bool {
	return errors.Is(err, parquet.ErrDamaged) || errors.Is(err, parquet.ErrUnsupported)
}

func (t Table) withOnce(ctx context.Context, name string, use func(opened) error) error {
	f, err := t.Store.OpenPublished(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read only
	rows, err := widen.Open(f, f.Size(), nil)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case t.Owns != nil && !t.Owns(name, rows.Type()):
		return nil
	}
	return use(opened{f, name, rows})
}

// each calls do for several files at once, and stops after an error.
func (t Table) each(ctx context.Context, onCopy func(name string) error, do func(ctx context.Context, name string) error) error {
	var names []string
	flush := func() error {
		defer func() { names = names[:0] }()
		return inParallel(ctx, names, do)
	}
	w := walk{Table: t, onCopy: onCopy, visit: func(chunk []entry) error {
		for _, e := range chunk {
			names = append(names, e.name)
		}
		if len(names) < gatherFiles {
			return nil
		}
		return flush()
	}}
	if err := w.all(ctx); err != nil {
		return err
	}
	return flush()
}

// inParallel starts no call after the first error, and returns that. It interrupts none, since a
// store could carry out the request later, during the next rewrite.
func inParallel(ctx context.Context, names []string, do func(ctx context.Context, name string) error) error {
	failed, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	_ = task.All(names, filesAtOnce, func(name string) error {
		if failed.Err() != nil {
			return nil
		}
		if err := do(ctx, name); err != nil {
			fail(err)
		}
		return nil
	})
	return context.Cause(failed)
}

var errEnough = errors.New("above the limit")

// Scan counts the files that need w, and stops once they have more than limit bytes. It changes none.
// Like Rewrite, it may fail with a widen.InexactError.
func (t Table) Scan(ctx context.Context, w *table.Widening, limit int64) (table.Progress, error) {
	found := table.Progress{Columns: w.Describe(nil)}
	var first string
	var mu sync.Mutex
	count := func(f opened) error {
		if changed, err := f.plan(w); err != nil || !changed.Changes() {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if first == "" {
			first, found.Columns = f.name, w.Describe(f.rows.Type())
		}
		found.Files++
		if found.Bytes += f.Size(); found.Bytes > limit {
			return errEnough
		}
		return nil
	}
	err := t.each(ctx, nil, func(ctx context.Context, name string) error {
		return t.failure("read", name, t.with(ctx, name, count))
	})
	switch {
	case found.Bytes > limit:
		return found, nil
	case err != nil || first == "":
		return found, err
	}
	return found, t.failure("replace", first, t.Store.CheckReplace(ctx, t.copyName(path.Dir(first))))
}

// failure names the file and the remedy. It works on nil.
func (t Table) failure(verb, name string, err error) error {
	if err == nil {
		return nil
	}
	return withRemedy(fmt.Errorf("%s %s: %w", verb, t.locate(name), err))
}

func withRemedy(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; let the sink list, read and replace the lake's files", err)
	case errors.Is(err, parquet.ErrForeign):
		return fmt.Errorf("%w: %w; move that file out of the lake, or rename it", ErrCannotReplace, err)
	case isUnreadable(err):
		return fmt.Errorf("%w; restore that file, or move it out of the lake", err)
	}
	return err
}

// Owner is the sink for which files are rewritten. Its methods are called concurrently.
type Owner interface {
	// Admit waits until a file of that size may be rewritten with that much memory.
	Admit(size, memory int64) (done func())
	// Confirm fails if the sink has been fenced. It precedes each replacement.
	Confirm() error
	// Replaced counts a file of that size, in which that many values have moved into their columns.
	Replaced(size, moved int64)
}

// copyPrefix makes readers skip a copy, since it begins with a dot.
func (t Table) copyPrefix() string { return fmt.Sprintf(".sluice-widen-%08x-", t.ID) }

// copyName is new each time, so that a fenced node cannot touch the copy of its successor.
func (t Table) copyName(dir string) string {
	return path.Join(dir, t.copyPrefix()+strings.ToLower(rand.Text()[:8])+".tmp")
}

// Rewrite replaces each file that needs w. It can be repeated after an error or a crash.
//
// It removes the copies in a directory before it opens its files. So a fenced node cannot put back a
// narrower one: it finds either its copy gone, or the file changed.
func (t Table) Rewrite(ctx context.Context, w *table.Widening, owner Owner) error {
	remove := func(name string) error { return t.failure("remove", name, t.Store.RemoveCopy(ctx, name)) }
	return t.each(ctx, remove, func(ctx context.Context, name string) error {
		err := t.with(ctx, name, func(f opened) error { return t.replace(ctx, f, w, owner) })
		return t.failure("rewrite", name, err)
	})
}

func (t Table) replace(ctx context.Context, f opened, w *table.Widening, owner Owner) error {
	changed, err := f.plan(w)
	if err != nil || !changed.Changes() {
		return err
	}
	defer owner.Admit(f.Size(), changed.Memory())()
	if err := ctx.Err(); err != nil {
		return err
	}
	err = f.Replace(ctx, t.copyName(path.Dir(f.name)), func(dst io.Writer) error {
		buffered := bufio.NewWriterSize(dst, 256<<10)
		if err := changed.Rewrite(ctx, buffered, nil); err != nil {
			return err
		}
		if err := buffered.Flush(); err != nil {
			return err
		}
		return owner.Confirm()
	})
	if err == nil {
		owner.Replaced(f.Size(), changed.Moved())
	}
	return err
}
