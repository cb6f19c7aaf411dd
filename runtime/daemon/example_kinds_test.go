package daemon_test

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// wordSource emits a list of words, and resumes after the last one that was stored.
type wordSource struct {
	words []string
	next  uint64
}

var wordsKind = daemon.SourceKind(kinds.Kind{
	Name:  "words",
	Class: "com.example.WordSource",
	Properties: []kinds.Property{
		{Name: "text", Type: kinds.List, Required: true, Meaning: "The words to emit."},
	},
}, func(s topologies.Settings, env sourceapi.Env) (sourceapi.Source, error) {
	source := &wordSource{words: s.List("text")}
	if stored := env.Checkpoints["words"]; len(stored) > 0 {
		source.next = stored[0].Pos
	}
	return source, s.Err()
})

func (w *wordSource) Run(ctx context.Context, out sourceapi.Out) error {
	for ; w.next < uint64(len(w.words)); w.next++ {
		batch := record.NewSlab(0)
		batch.SetTime(time.Now().UnixMilli())
		batch.Append([]byte(w.words[w.next]))
		if out.Emit(ctx, batch, sourceapi.Checkpoint{Stream: "words", Pos: w.next + 1}) != nil {
			break // ctx has ended
		}
	}
	return nil
}

func (w *wordSource) Settled(sourceapi.Checkpoint) {}

// upperCase is an interceptor without properties.
type upperCase struct{}

var upperKind = daemon.InterceptorKind(kinds.Kind{Name: "upper"},
	func(topologies.Settings, interceptor.Env) (interceptor.Interceptor, error) {
		return upperCase{}, nil
	})

func (upperCase) Intercept(batch *record.Slab) error {
	for i := range batch.Len() {
		batch.SetBody(i, bytes.ToUpper(batch.Body(i)))
	}
	return nil
}

// chanSink hands events to the rest of the program.
type chanSink struct {
	prefix string
	to     chan<- string
}

func chanKind(to chan<- string) kinds.Kind {
	return daemon.SinkKind(kinds.Kind{
		Name: "chan",
		Properties: []kinds.Property{
			{Name: "prefix", Type: kinds.String, Meaning: "Text put before each event."},
		},
	}, func(s topologies.Settings, _ sinkapi.Env) (sinkapi.Sink, error) {
		return &chanSink{prefix: s.String("prefix"), to: to}, s.Err()
	})
}

func (c *chanSink) Deliver(ctx context.Context, batch *sinkapi.Batch) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// After an error the whole batch comes again, so the receiver may see an event twice.
	return batch.Each(func(s *record.Slab, i int) error {
		select {
		case c.to <- c.prefix + string(s.Body(i)):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

func (c *chanSink) Close() error { return nil }

const flumeConf = `
a1.sources = r1
a1.channels = c1
a1.sinks = k1

a1.sources.r1.type = com.example.WordSource
a1.sources.r1.text = hello embedded world
a1.sources.r1.interceptors = i1
a1.sources.r1.interceptors.i1.type = upper
a1.sources.r1.channels = c1

a1.channels.c1.type = file

a1.sinks.k1.type = chan
a1.sinks.k1.prefix = got:
a1.sinks.k1.channel = c1
`

// A source, an interceptor and a sink of the program's own, used in a flume.conf.
func Example_customKinds() {
	dir, err := os.MkdirTemp("", "sluice-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	conf := filepath.Join(dir, "flume.conf")
	if err := os.WriteFile(conf, []byte(flumeConf), 0o600); err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	events := make(chan string)
	settings := config.Default()
	settings.Dir = filepath.Join(dir, "data")
	d, err := daemon.Start(ctx, daemon.Options{
		Config: settings,
		Files:  []string{conf},
		Kinds:  []kinds.Kind{wordsKind, upperKind, chanKind(events)},
	})
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		fmt.Println(<-events)
	}
	if err := d.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// got:HELLO
	// got:EMBEDDED
	// got:WORLD
}
