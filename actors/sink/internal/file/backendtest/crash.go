package backendtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/persistence/record"
)

// CrashAtEveryCall crashes a sink of the kind, hdfs or file_roll, inside its own calls:
// before and after each call of the backend and each commit, and at each fault that the
// backend asks for. One clean run must then leave every record once, and nothing else.
func CrashAtEveryCall(t *testing.T, open func(t *testing.T) Destination, kind string) {
	var records []string
	for i := range 12 {
		records = append(records, fmt.Sprintf("record number %05d", i))
	}
	for step, crashed := int64(1), true; crashed; step++ {
		d := open(t)
		a := &agent{Destination: d, kind: kind, records: records, state: api.State{}}
		err := a.run(t.Context(), step)
		if crashed = errors.Is(err, errCrashed); crashed {
			err = a.run(t.Context(), 0)
		} else if step < 30 {
			t.Errorf("only %d steps were tried", step)
		}
		got, left := d.lines(t), d.Unpublished(t)
		if err != nil || !slices.Equal(got, records) || len(left) > 0 || len(a.state) > 0 {
			t.Fatalf("crash at step %d: error %v, records %q, unpublished %q, state %q", step, err, got, left, a.state)
		}
	}
}

// agent is a durable channel and a state store, which outlive the runs of a sink.
type agent struct {
	Destination
	kind       string
	records    []string          // not committed yet
	properties map[string]string // beyond those of a text sink

	mu    sync.Mutex // the sink also commits from goroutines of its own
	state api.State
}

// run delivers the records and closes the sink. From step crashAt on, unless that is
// 0, nothing has an effect any more.
func (a *agent) run(ctx context.Context, crashAt int64) error {
	return a.runAs(ctx, &process{crashAt: crashAt})
}

func (a *agent) runAs(ctx context.Context, p *process) (err error) {
	defer func() {
		err = errors.Join(err, p.step()) // a backend may reword the crash
		p.kill()
	}()
	commit := func(state api.State, records int) error {
		return p.around(func() error {
			a.commit(state, records)
			return nil
		})
	}
	properties := hdfsProperties(a.Dir, "7")
	properties["sink.directory"] = a.Dir
	properties["hdfs.filePrefix"] = "%{file}" // its folders must survive each crash too
	maps.Copy(properties, a.properties)
	s, err := newSink(a.kind, p.open(a.Destination), properties, api.Env{
		Log: slog.New(slog.DiscardHandler), Name: "k1", State: maps.Clone(a.state), Replays: true, Counters: &api.Counters{},
		Keep: func(_ context.Context, state api.State) error { return commit(state, 0) },
	})
	if err != nil {
		return err
	}
	for len(a.records) > 0 {
		if err := deliver(ctx, s.(api.Durable), a.records[:2], 2, commit); err != nil {
			s.(api.Abandoner).Abandon()
			return err
		}
	}
	return s.Close()
}

func (a *agent) commit(state api.State, records int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.Copy(a.state, state)
	maps.DeleteFunc(a.state, func(_ string, value []byte) bool { return value == nil })
	if records > 0 {
		a.records = a.records[records:]
	}
}

func write(ctx context.Context, s api.Sink, records []string) error {
	slab := record.NewSlab(0)
	defer slab.Release()
	for _, body := range records {
		slab.Append([]byte(body))
	}
	slab.SetCommon("file", []byte("/log/app"))
	return s.Deliver(ctx, &api.Batch{Views: []record.View{slab.View()}})
}

// deliver writes records in batches of that size, and commits them together.
func deliver(ctx context.Context, s api.Durable, records []string, batchSize int, commit func(api.State, int) error) error {
	for batch := range slices.Chunk(records, batchSize) {
		if err := write(ctx, s, batch); err != nil {
			return err
		}
	}
	p := s.Pending()
	state, err := p.Sync()
	if err == nil {
		err = commit(state, len(records))
	}
	if err == nil {
		p.Committed()
	}
	return err
}

// ParquetCrashAtEveryCall is CrashAtEveryCall with the parquet serializer, for a backend
// that is a file.Rereader. Once all is delivered, the last run has another serializer, as after a
// change of the configuration: it must finish the files from their records alone.
func ParquetCrashAtEveryCall(t *testing.T, open func(t *testing.T) Destination, kind string) {
	properties := map[string]string{}
	for _, prefix := range []string{"serializer", "sink.serializer"} {
		properties[prefix], properties[prefix+".compression"] = "parquet", "snappy"
		properties[prefix+".schema"] = `{"type":"record","name":"Line","fields":[{"name":"line","type":"string"}]}`
	}
	var bodies, want []string
	for i := range 8 {
		want = append(want, fmt.Sprintf("record number %05d", i))
		bodies = append(bodies, `{"line":"`+want[i]+`"}`)
	}
	for step, crashed := int64(1), true; crashed; step++ {
		d := open(t)
		a := &agent{Destination: d, kind: kind, properties: properties, records: bodies, state: map[string][]byte{}}
		err := a.run(t.Context(), step)
		if crashed = errors.Is(err, errCrashed); crashed {
			if len(a.records) == 0 {
				a.properties = nil
			}
			err = a.run(t.Context(), 0)
		} else if step < 30 {
			t.Errorf("only %d steps were tried", step)
		}
		if left := d.Unpublished(t); err != nil || len(left) > 0 || len(a.state) > 0 {
			t.Fatalf("crash at step %d: error %v, unpublished %q, state %q", step, err, left, a.state)
		}
		var got []string
		for _, content := range d.Files(t) {
			if bytes.HasPrefix(content, []byte("Obj")) {
				t.Fatalf("crash at step %d: a row file is left", step)
			} else if len(content) > 0 {
				got = append(got, parquettest.Read(t, content).Columns["line"].Strings()...)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("crash at step %d: rows %q, want %q", step, got, want)
		}
	}
}

func (b faultyBackend) Reread(ctx context.Context, rec file.Record) (io.ReadCloser, error) {
	b.process.calls.RLock()
	defer b.process.calls.RUnlock()
	if err := b.process.step(); err != nil {
		return nil, err
	}
	return b.Backend.(file.Rereader).Reread(ctx, rec)
}

func (b faultyBackend) Remove(rec file.Record) error {
	return b.process.around(func() error { return b.Backend.(file.Rereader).Remove(rec) })
}
