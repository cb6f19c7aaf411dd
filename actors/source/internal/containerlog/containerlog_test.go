package containerlog

import (
	"bytes"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

func FuzzAGroupKeepsItsLimitAndItsInput(f *testing.F) {
	f.Add([]byte("2026-01-02T03:04:05Z stdout P a\n2026-01-02T03:04:05Z stderr P b\n2026-01-02T03:04:05Z stdout F c\nd\n"))
	f.Add([]byte(`{"log":"a\n","stream":"stdout","time":"2026-01-02T03:04:05Z"}`))
	f.Fuzz(func(t *testing.T, log []byte) {
		j, batch, before := Joiner{MaxEvents: 2, MaxBytes: 200}, record.NewSlab(0), bytes.Clone(log)
		defer batch.Release()
		for line := range bytes.SplitSeq(log, []byte("\n")) {
			if j.EndsBefore(line) {
				j.TakeInto(batch)
			}
			if complete := j.Add(line); j.Len() > j.MaxEvents {
				t.Fatalf("a group has %d events, want at most %d", j.Len(), j.MaxEvents)
			} else if complete {
				j.TakeInto(batch)
			}
		}
		if !bytes.Equal(log, before) {
			t.Fatalf("joining changed the input to %q", log)
		}
	})
}
