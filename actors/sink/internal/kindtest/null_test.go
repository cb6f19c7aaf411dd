package kindtest_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestNullKeepsThePromisesOfASink(t *testing.T) {
	sinktest.Run(t, func(*testing.T) sinktest.Target {
		return sinktest.Target{New: kindtest.Maker("null", nil)}
	})
}

func nullBatch(records int) *api.Batch {
	return &api.Batch{Views: []record.View{{Slab: record.NewSlab(1), Count: records}}}
}

func makeSink(t testing.TB, kind string, texts map[string]string, env api.Env) api.Sink {
	t.Helper()
	s, err := kindtest.Maker(kind, texts)(env)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestNullSaysWhenItPassesAMultipleOfLogEveryNEvents(t *testing.T) {
	for records, want := range map[int]string{1: "", 2: "events=2\n", 5: "events=4\n"} {
		var log strings.Builder
		s := makeSink(t, "null", map[string]string{"logEveryNEvents": "2"}, api.Env{Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err := s.Deliver(t.Context(), nullBatch(records)); err != nil {
			t.Fatal(err)
		}
		if _, got, _ := strings.Cut(log.String(), `msg="null sink took events" `); got != want || want == "" && log.Len() > 0 {
			t.Errorf("%d events: logged %q, want %q", records, log.String(), want)
		}
	}
}

func TestSettingsThatMakeNoSenseAreRefused(t *testing.T) {
	if _, err := kindtest.Maker("null", map[string]string{"logEveryNEvents": "0"})(api.Env{}); err == nil {
		t.Error("logEveryNEvents = 0: accepted, want an error")
	}
}

func BenchmarkNull(b *testing.B) {
	s := makeSink(b, "null", nil, api.Env{Log: slog.New(slog.DiscardHandler)})
	batch := nullBatch(1000)
	b.ReportAllocs()
	for b.Loop() {
		_ = s.Deliver(b.Context(), batch)
	}
}
