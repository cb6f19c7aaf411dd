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
// which the sink goes on, and may publish the original. Last, a crashed run's Replace comes late.
func RepackAtEveryCall(t *testing.T, open func(t *testing.T) Destination, kind string, inPlace bool) {
	properties := map[string]string{"serializer": "avro_event", "sink.serializer": "avro_event", "hdfs.emptyInUseSuffix": fmt.Sprint(inPlace)}
	properties["serializer.compressionCodec"], properties["sink.serializer.compressionCodec"] = "snappy", "snappy"
	newAgent := func() *agent {
		return &agent{Destination: open(t), kind: kind, properties: properties, records: trickle, state: api.State{}}
	}
	for _, fault := range []string{"crash", "failure"} {
		for step, reached := int64(1), true; reached; step++ {
			a := newAgent()
			first := &process{crashAt: step, recovers: fault == "failure"}
			err := a.runAs(t.Context(), first)
			if reached = first.steps.Load() >= step; reached {
				err = a.run(t.Context(), 0)
			}
			a.expectTrickle(t, fmt.Sprint(fault, " at step ", step), err, fault == "crash")
		}
	}
	for step, reached := int64(1), true; reached; step++ {
		a := newAgent()
		next := &process{pauseAt: step, meanwhile: a.crashWithReplaceInFlight(t)}
		err := a.runAs(t.Context(), next)
		a.expectTrickle(t, fmt.Sprint("late Replace at step ", step), err, true)
		reached = next.steps.Load() >= step
	}
}

var trickle = []string{"record number 1", "record number 2", "record number 3", "record number 4"}

// crashWithReplaceInFlight returns what a NameNode does when it gets to the request in its queue.
func (a *agent) crashWithReplaceInFlight(t *testing.T) (carryOut func()) {
	t.Helper()
	p := &process{}
	p.beforeReplace = func(original, repacked file.Record) {
		p.killed.Store(true)
		carryOut = func() {
			b, err := a.Open(func() error { return nil })(p.at)
			if err == nil {
				defer b.Close()
				err = b.(file.Replacer).Replace(original, repacked)
			}
			if err != nil {
				t.Errorf("late Replace: %v", err)
			}
		}
	}
	if err := a.runAs(t.Context(), p); carryOut == nil {
		t.Fatalf("the run replaced no file: %v", err)
	}
	return carryOut
}

// expectTrickle follows the last run, which ended with err.
func (a *agent) expectTrickle(t *testing.T, fault string, err error, wantRepacked bool) {
	t.Helper()
	if left := a.Unpublished(t); err != nil || len(left) > 0 || len(a.state) > 0 {
		t.Fatalf("%s: error %v, unpublished %q, state %q", fault, err, left, a.state)
	}
	var got []string
	for _, content := range a.Files(t) {
		got = append(got, avroBodies(t, content, wantRepacked)...)
	}
	if slices.Sort(got); !slices.Equal(got, trickle) {
		t.Fatalf("%s: records %q", fault, got)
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
	if before := b.process.beforeReplace; before != nil {
		before(original, repacked)
	}
	return b.process.around(func() error { return b.Backend.(file.Replacer).Replace(original, repacked) })
}

// readableWriter keeps the ReadAt of a local file.
type readableWriter struct {
	faultyWriter
	io.ReaderAt
}
