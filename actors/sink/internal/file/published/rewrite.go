package published

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
)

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
