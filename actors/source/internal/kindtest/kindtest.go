// Package kindtest holds the helpers that the tests of several kinds share. The
// suite that every kind must pass is in sourcetest. Tests that make their source through the
// table of kinds and need nothing more of it lie here, because each such test binary links every kind.
package kindtest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// FixedTime is now, to the tests.
var FixedTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// NewSource makes a source that may be refused.
func NewSource(factory api.Factory, kind string, settings map[string]string, env api.Env) (api.Source, error) {
	return factory(topologies.SettingsOf(kinds.Source, kind, settings).WithCompat(env.Compat), env)
}

// SetTime makes a file a number of days older than now is to the tests.
func SetTime(t *testing.T, path string, day int) {
	t.Helper()
	at := FixedTime.AddDate(0, 0, day)
	if err := os.Chtimes(path, at, at); err != nil {
		t.Fatal(err)
	}
}

// WriteEndlessLine makes a file of one line beyond the limit, and one long line within it.
func WriteEndlessLine(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("\n"+strings.Repeat("x", 2<<20)+"\n"), batching.LineMax+2<<20+5)
	if err == nil { // NULs at the very start would be skipped
		_, err = f.WriteAt([]byte("x"), 0)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// WantsPiecesOfAnEndlessLine checks how a source has split that file.
func WantsPiecesOfAnEndlessLine(t *testing.T, out *sourcetest.Out) {
	t.Helper()
	var sizes []int
	for _, body := range out.Bodies() {
		sizes = append(sizes, len(body))
	}
	if want := []int{batching.LineMax, 1 << 20, 1 << 20, 5, 2 << 20}; !slices.Equal(sizes, want) {
		t.Errorf("events of %v bytes, want %v", sizes, want)
	}
}

// Tally takes every batch and keeps only how many records came.
type Tally struct {
	records atomic.Int64
	Reached chan struct{}
	Goal    int64
}

func (c *Tally) Emit(ctx context.Context, batch *record.Slab, _ api.Checkpoint) error {
	return c.Store(ctx, batch)
}

func (c *Tally) Store(_ context.Context, batch *record.Slab) error {
	n := int64(batch.Len())
	batch.Release()
	if now := c.records.Add(n); now >= c.Goal && now-n < c.Goal {
		close(c.Reached)
	}
	return nil
}

// BodyOf is a line as the pipelines are measured with: 207 bytes on average.
func BodyOf(i int) string {
	s := fmt.Sprintf("INFO seq=%09d user=42 status=200 path=/api/v1/orders/7 msg=", i)
	return s + strings.Repeat("words ", 30)[:207-46-len(s)]
}

// Counting drops what it is given and ends the run after so many bytes.
type Counting struct {
	Bytes, Batches int
	End            int
	Done           context.CancelFunc
}

func (c *Counting) Emit(ctx context.Context, batch *record.Slab, _ api.Checkpoint) error {
	c.Bytes += batch.BodyBytes() + batch.Len()
	c.Batches++
	batch.Release()
	if c.Bytes >= c.End {
		c.Done()
	}
	return nil
}

func (c *Counting) Store(context.Context, *record.Slab) error { panic("file sources emit") }

// WriteLines writes lines of 200 bytes.
func WriteLines(b *testing.B, path string, size int) int {
	f, err := os.Create(path)
	if err != nil {
		b.Fatal(err)
	}
	w := bufio.NewWriterSize(f, 1<<20)
	n := 0
	for i := 0; n < size; i++ {
		line := fmt.Sprintf("2026-11-22T12:00:00.000Z web07 INFO seq=%09d %s\n", i, strings.Repeat("m", 149))
		n += len(line)
		_, _ = w.WriteString(line) // Flush reports it
	}
	if err := errors.Join(w.Flush(), f.Close()); err != nil {
		b.Fatal(err)
	}
	return n
}
