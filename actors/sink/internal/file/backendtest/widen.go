package backendtest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// Parquet's physical types.
const (
	parquetInt    = 1
	parquetLong   = 2
	parquetDouble = 5
)

// WidenAtEveryCall crashes an hdfs sink at each step of a column's widening, for a backend that is a
// published.Store. The column goes from long to double, and to text because of a value in an old file.
// With portable the sink is behind a topic channel, and its node is also paused while another takes over.
func WidenAtEveryCall(t *testing.T, open func(t *testing.T) Destination, portable bool) {
	for _, paused := range slices.Compact([]bool{false, portable}) {
		for step := int64(1); widenAt(t, open(t), portable, paused, step); step++ {
		}
	}
}

// widenAt says whether the first run got as far as the step.
func widenAt(t *testing.T, d Destination, portable, paused bool, step int64) (reached bool) {
	amounts := []string{"20", "9007199254740993", "19.99"}
	c := &topicChannel{Destination: d, state: api.State{}, earliest: api.State{}}
	for _, amount := range amounts {
		c.records = append(c.records, `{"amount":`+amount+`}`)
	}
	last := c.records[2]
	c.records = c.records[:2]
	if err := c.widen(t.Context(), &process{}, portable); err != nil {
		t.Fatal(err)
	}
	c.records = append(c.records, last)

	var successor error
	takeOver := func() {
		reached = true
		if c.isWidening() { // it must be finished also if its record never comes again
			c.records, amounts = c.records[:c.position], amounts[:c.position]
		}
		successor = c.widen(t.Context(), &process{}, portable)
		if paused && successor != nil { // the old node's other goroutines may remove a file during its recovery
			successor = c.widen(t.Context(), &process{}, portable)
		}
	}
	first := &process{crashAt: step}
	if paused {
		first = &process{pauseAt: step, meanwhile: takeOver}
	}
	err := c.widen(t.Context(), first, portable)
	if errors.Is(err, errCrashed) {
		takeOver()
	} else if !reached && (err != nil || step < 30) {
		t.Fatalf("the run ended before step %d: %v", step, err)
	}
	if left := d.Unpublished(t); successor != nil || len(left) > 0 || c.isWidening() {
		t.Fatalf("step %d, paused %v: errors %v and %v, unpublished %q, state %q", step, paused, err, successor, left, c.state)
	}
	got, types := Values(t, d.Files(t), "amount")
	if slices.Sort(amounts); !slices.Equal(got, amounts) || !slices.Equal(types, []string{"text"}) {
		t.Fatalf("step %d, paused %v: the amounts are %q of the types %v, want %q as text", step, paused, got, types, amounts)
	}
	return reached
}

// Values returns the sorted values of a column of numbers or text in Parquet files, and its distinct types.
func Values(t *testing.T, files [][]byte, name string) (values, types []string) {
	t.Helper()
	for _, content := range files {
		if !bytes.HasPrefix(content, []byte("PAR1")) {
			continue
		}
		column := parquettest.Read(t, content).Columns[name]
		if column == nil {
			continue
		}
		typ, text := "text", func(value string) string { return value }
		switch column.Type {
		case parquetInt:
			typ, text = "int", func(value string) string {
				return strconv.Itoa(int(int32(binary.LittleEndian.Uint32([]byte(value)))))
			}
		case parquetLong:
			typ, text = "long", func(value string) string {
				return strconv.FormatInt(int64(binary.LittleEndian.Uint64([]byte(value))), 10)
			}
		case parquetDouble:
			typ, text = "double", func(value string) string {
				return strconv.FormatFloat(math.Float64frombits(binary.LittleEndian.Uint64([]byte(value))), 'f', -1, 64)
			}
		}
		types = append(types, typ)
		for _, value := range column.Strings() {
			if value != "" {
				values = append(values, text(value))
			}
		}
	}
	slices.Sort(values)
	slices.Sort(types)
	return values, slices.Compact(types)
}

func (c *topicChannel) isWidening() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.state)), func(key string) bool { return strings.HasPrefix(key, "widening/") })
}

// widen is one run of a sink for plain JSON, with a file for each record.
func (c *topicChannel) widen(ctx context.Context, p *process, portable bool) (err error) {
	defer func() {
		err = errors.Join(err, p.step()) // a backend may reword the crash
		p.kill()
	}()
	c.mu.Lock()
	c.epoch++
	epoch, records, state := c.epoch, c.records[c.position:], maps.Clone(c.state)
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p.onCrash = cancel // the sink would wait for its files
	commit := func(state api.State, records int) error {
		err := p.around(func() error { return c.commit(epoch, state, records) })
		if err != nil {
			cancel()
		}
		return err
	}
	properties := hdfsProperties(c.Dir, "1")
	properties["serializer"], properties["serializer.compression"] = "parquet", "snappy"
	s, err := newSink("hdfs", p.open(c.Destination), properties, api.Env{
		Log: slog.New(slog.DiscardHandler), Name: "k1", State: state, Replays: true, Portable: portable, Counters: &api.Counters{},
		Keep: func(_ context.Context, state api.State) error { return commit(state, 0) },
	})
	if err != nil {
		return err
	}
	for i := 0; i < len(records) && err == nil; i++ {
		if err = deliver(ctx, s.(api.Durable), records[i:i+1], 1, commit); errors.Is(err, private.ErrCommitFirst) {
			err = errors.New("the sink asks for a commit, and nothing is pending")
		}
	}
	for err == nil && c.isWidening() {
		err = ctx.Err()
		time.Sleep(time.Millisecond)
	}
	if err != nil {
		s.(api.Abandoner).Abandon()
		return err
	}
	return s.Close()
}

func (b faultyBackend) store() published.Store { return b.Backend.(published.Store) }

func (b faultyBackend) List(ctx context.Context, dir string, visit func(string, bool) error) error {
	store, ok := b.Backend.(published.Store)
	if !ok {
		return nil
	}
	if err := b.process.step(); err != nil {
		return err
	}
	return store.List(ctx, dir, visit)
}

func (b faultyBackend) CheckReplace(ctx context.Context, copyName string) error {
	return b.process.around(func() error { return b.store().CheckReplace(ctx, copyName) })
}

func (b faultyBackend) RemoveCopy(ctx context.Context, name string) error {
	return b.process.around(func() error { return b.store().RemoveCopy(ctx, name) })
}

func (b faultyBackend) OpenPublished(ctx context.Context, name string) (published.File, error) {
	if err := b.process.step(); err != nil {
		return nil, err
	}
	f, err := b.store().OpenPublished(ctx, name)
	return faultyFile{f, b.process}, err
}

type faultyFile struct {
	published.File
	process *process
}

// Replace has a step between the copy and the replacement. After a crash there the backend removes
// its copy, which a killed process would not.
func (f faultyFile) Replace(ctx context.Context, copyName string, write func(io.Writer) error) error {
	return f.process.around(func() error {
		return f.File.Replace(ctx, copyName, func(dst io.Writer) error { return errors.Join(write(dst), f.process.step()) })
	})
}
