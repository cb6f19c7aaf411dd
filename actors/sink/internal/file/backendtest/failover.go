package backendtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// FailOverAtEveryCall replaces the node of a portable hdfs sink at each step. The old
// node is either dead, or paused: then it goes on once its successor has finished. Or its cluster
// is lost, and another continues from the checkpoint of the last commit.
func FailOverAtEveryCall(t *testing.T, open func(t *testing.T) Destination) {
	t.Run("checkpoint", func(t *testing.T) { keepsCheckpoint(t, open(t)) })
	for _, serializer := range []string{"text", "parquet", "avro_event"} {
		for _, old := range []string{"dead", "paused", "lost"} {
			t.Run(serializer+", "+old, func(t *testing.T) {
				for step := int64(1); failOverAt(t, open(t), serializer, old, step); step++ {
				}
			})
		}
	}
}

// failOverAt says whether the first node got as far as the step.
func failOverAt(t *testing.T, d Destination, serializer, old string, step int64) (reached bool) {
	paused := old == "paused"
	c := &topicChannel{Destination: d, serializer: serializer, state: api.State{}, lost: old == "lost", checkpoint: api.State{}, earliest: api.State{}}
	for i := range 4 {
		c.records = append(c.records, fmt.Sprintf(`{"line":"record number %05d"}`, i))
	}
	var successor error
	takeOver := func() {
		reached, successor = true, c.run(t.Context(), &process{})
		if paused && successor != nil { // the old node's other goroutines may remove a file during its recovery
			successor = c.run(t.Context(), &process{})
		}
	}
	first := &process{crashAt: step}
	if paused {
		first = &process{pauseAt: step, meanwhile: takeOver}
	}
	err := c.run(t.Context(), first)
	if errors.Is(err, errCrashed) {
		takeOver()
	} else if !reached && (err != nil || step < 15) {
		t.Fatalf("the run ended before step %d: %v", step, err)
	}
	if serializer == "parquet" && string(c.state["tables"]) == "strict" { // which outlasts all files
		delete(c.state, "tables")
	}
	if left := d.Unpublished(t); successor != nil || len(left) > 0 || len(c.state) > 0 {
		t.Fatalf("failover at step %d: errors %v and %v, unpublished %q, state %q", step, err, successor, left, c.state)
	}
	var got []string
	for _, content := range d.Files(t) {
		if serializer == "text" || len(content) == 0 {
			got = slices.AppendSeq(got, strings.Lines(string(content)))
			continue
		}
		if serializer == "avro_event" {
			got = append(got, strings.Join(avroBodies(t, content, true), "\n")+"\n")
			continue
		}
		for _, line := range parquettest.Read(t, content).Columns["line"].Strings() {
			got = append(got, fmt.Sprintf("{\"line\":%q}\n", line))
		}
	}
	if slices.Sort(got); strings.Join(got, "") != strings.Join(c.records, "\n")+"\n" {
		t.Fatalf("failover at step %d: records %q", step, got)
	}
	return reached
}

// topicChannel is a position and a sink's state, which only the latest run can change.
type topicChannel struct {
	Destination
	serializer string
	records    []string
	lost       bool

	mu       sync.Mutex
	epoch    int
	position int
	state    api.State
	// checkpoint is state as of the last position, and earliest has the first value of each key.
	checkpoint, earliest api.State
}

var errFenced = errors.New("another node has taken over")

func (c *topicChannel) run(ctx context.Context, p *process) (err error) {
	defer func() {
		err = errors.Join(err, p.step()) // a backend may reword the crash
		p.kill()
	}()
	c.mu.Lock()
	c.epoch++
	epoch, records, state := c.epoch, c.records[c.position:], maps.Clone(c.state)
	c.mu.Unlock()
	commit := func(state api.State, records int) error {
		return p.around(func() error { return c.commit(epoch, state, records) })
	}
	properties := hdfsProperties(c.Dir, "0")
	if properties["serializer"] = c.serializer; c.serializer == "parquet" {
		properties["serializer.compression"] = "snappy"
		properties["serializer.schema"] = `{"type":"record","name":"Line","fields":[{"name":"line","type":"string"}]}`
	}
	batchSize := 2
	if c.serializer == "avro_event" { // a trickle, which is repacked
		batchSize, properties["serializer.compressionCodec"] = 1, "snappy"
	}
	s, err := newSink("hdfs", p.open(c.Destination), properties, api.Env{
		Log: slog.New(slog.DiscardHandler), Name: "k1", State: state, Replays: true, Portable: true, Counters: &api.Counters{},
		Keep:     func(_ context.Context, state api.State) error { return commit(state, 0) },
		Internal: private.Env{Checkpoints: checkpoints{c, state}},
	})
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(records, 2) {
		if err := deliver(ctx, s.(api.Durable), batch, batchSize, commit); err != nil {
			s.(api.Abandoner).Abandon()
			return err
		}
	}
	return s.Close()
}

func (c *topicChannel) commit(epoch int, state api.State, records int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if epoch != c.epoch {
		return errFenced
	}
	c.position += records
	maps.Copy(c.state, state)
	maps.DeleteFunc(c.state, func(_ string, value []byte) bool { return value == nil })
	if records > 0 {
		c.checkpoint = maps.Clone(c.state)
	}
	for key, value := range c.state {
		if c.earliest[key] == nil {
			c.earliest[key] = value
		}
	}
	return nil
}

type faultySealer struct {
	faultyWriter
	file.Sealer
}

func (w faultySealer) Seal(rec *file.Record) error {
	return w.process.around(func() error { return w.Sealer.Seal(rec) })
}
