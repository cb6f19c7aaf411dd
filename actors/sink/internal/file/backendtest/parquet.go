package backendtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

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
