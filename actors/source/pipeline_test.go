package source

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

func TestEventsThatAFullQueueDiscardsAtAStopCountAsLost(t *testing.T) {
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	queue := deadletter.Open(filepath.Join(t.TempDir(), "r1.source.jsonl"), nil)
	queue.SetLimit(deadletter.Limit{MaxBytes: 1, Discard: true})
	_, err := queue.Add([]deadletter.Letter{{Code: "first"}})
	if err != nil {
		t.Fatal(err)
	}
	spec := &Spec{Name: "r1", Store: n.Store, Log: slog.New(slog.DiscardHandler), DeadLetterQueue: queue}
	chain := []interceptor.Interceptor{new(interceptor.Java)}
	q := &pipeline{
		emitter: &emitter{Spec: spec, chain: chain, letters: &deadLetters{spec: spec, names: []string{"java"}, steps: make([]deadletter.Step, 1), chain: chain}},
		room:    semaphore.NewWeighted(pipelineBytes),
	}
	q.ctx, q.abort = context.WithCancel(t.Context())
	q.abort() // the JVM's time is up

	batch := channeltest.Batch("a", "b", "c")
	q.complete(inTransit{plan: newPlan(batch), batch: batch})
	if lost := spec.Counters.Lost.Load(); lost != 3 {
		t.Errorf("%d events count as lost, want 3", lost)
	}
	letters := Ref{spec: spec}.DeadLetters()
	if len(letters) > 0 {
		t.Errorf("the lost events also count as dead letters: %v", letters)
	}
}

func BenchmarkCountingABatchForAnInterceptor(b *testing.B) {
	e := &emitter{Spec: &Spec{}, letters: &deadLetters{names: []string{"fields"}}}
	b.ReportAllocs()
	for b.Loop() {
		e.countRejections(0, 100, 0, "")
	}
}
