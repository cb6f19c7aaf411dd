package kindtest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
)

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
