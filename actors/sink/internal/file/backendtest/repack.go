package backendtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/twmb/avro/ocf"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// RepackAtEveryCall is CrashAtEveryCall for a trickle into Avro files, with a backend that is a
// file.Replacer. A crash must not even cost the repack. Then each step fails just once, after
// which the sink goes on, and may publish the original.
func RepackAtEveryCall(t *testing.T, open func(t *testing.T) Destination, kind string, inPlace bool) {
	properties := map[string]string{"serializer": "avro_event", "sink.serializer": "avro_event", "hdfs.emptyInUseSuffix": fmt.Sprint(inPlace)}
	properties["serializer.compressionCodec"], properties["sink.serializer.compressionCodec"] = "snappy", "snappy"
	records := []string{"record number 1", "record number 2", "record number 3", "record number 4"}
	for _, fault := range []string{"crash", "failure"} {
		for step, reached := int64(1), true; reached; step++ {
			d := open(t)
			a := &agent{Destination: d, kind: kind, properties: properties, records: records, state: api.State{}}
			first := &process{crashAt: step, recovers: fault == "failure"}
			err := a.runAs(t.Context(), first)
			if reached = first.steps.Load() >= step; reached {
				err = a.run(t.Context(), 0)
			}
			if left := d.Unpublished(t); err != nil || len(left) > 0 || len(a.state) > 0 {
				t.Fatalf("%s at step %d: error %v, unpublished %q, state %q", fault, step, err, left, a.state)
			}
			var got []string
			for _, content := range d.Files(t) {
				got = append(got, avroBodies(t, content, fault == "crash")...)
			}
			if slices.Sort(got); !slices.Equal(got, records) {
				t.Fatalf("%s at step %d: records %q", fault, step, got)
			}
		}
	}
}

// avroBodies reads an avro_event file.
func avroBodies(t *testing.T, content []byte, wantOneBlock bool) (bodies []string) {
	t.Helper()
	if len(content) == 0 {
		return nil
	}
	r, err := ocf.NewReader(bytes.NewReader(content))
	for err == nil {
		var event map[string]any
		if err = r.Decode(&event); err == nil {
			bodies = append(bodies, string(event["body"].([]byte)))
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatalf("read %q: %v", content, err)
	}
	syncMarker := content[len(content)-16:]
	if blocks := bytes.Count(content, syncMarker) - 1; wantOneBlock && blocks != 1 {
		t.Errorf("the file of %q has %d blocks, want it repacked", bodies, blocks)
	}
	return bodies
}

func (b faultyBackend) Holds(rec file.Record) (held bool, err error) {
	err = b.process.around(func() (err error) {
		held, err = b.Backend.(file.Replacer).Holds(rec)
		return err
	})
	return held && err == nil, err
}

func (b faultyBackend) Replace(original, repacked file.Record) error {
	return b.process.around(func() error { return b.Backend.(file.Replacer).Replace(original, repacked) })
}

// readableWriter keeps the ReadAt of a local file.
type readableWriter struct {
	faultyWriter
	io.ReaderAt
}
