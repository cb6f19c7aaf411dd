package daemon_test

import (
	"context"
	"time"

	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/runtime/component"
)

var wordsKind = component.SourceKind(component.Kind{
	Name:  "words",
	Class: "com.example.WordSource",
	Properties: []component.Property{
		{Name: "text", Type: component.List, Required: true, Meaning: "The words to emit."},
	},
}, func(s component.Settings, env sourceapi.Env) (sourceapi.Source, error) {
	source := &wordSource{words: s.List("text")}
	if stored := env.Checkpoints["words"]; len(stored) > 0 {
		source.next = stored[0].Pos
	}
	return source, s.Err()
})

// wordSource emits a list of words, and resumes after the last one that was stored.
type wordSource struct {
	words []string
	next  uint64
}

func (w *wordSource) Run(ctx context.Context, out sourceapi.Out) error {
	for ; w.next < uint64(len(w.words)); w.next++ {
		batch := component.NewSlab(0)
		batch.SetTime(time.Now().UnixMilli())
		batch.Append([]byte(w.words[w.next]))
		if out.Emit(ctx, batch, sourceapi.Checkpoint{Stream: "words", Pos: w.next + 1}) != nil {
			break // ctx has ended
		}
	}
	return nil
}

func (w *wordSource) Settled(sourceapi.Checkpoint) {}
