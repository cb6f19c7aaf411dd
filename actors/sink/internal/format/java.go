package format

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// The operations of the host's Serializers.
const (
	opWrite byte = iota + 1
	opEnd
	opDrop
)

// stopGrace is how long a batch may go on after its sink was told to stop. A batch that
// fails costs its files the trailers of their own serializers.
const stopGrace = 2 * time.Second

// Java makes the serializers of one sink from a Flume EventSerializer.Builder. They share
// a JVM. Flush cannot return an error, so the sink asks Err before it writes a batch.
// The methods that a sink calls for every kind of serializer do nothing on a nil *Java.
type Java struct {
	spec   jvm.Spec
	plugin *jvm.Plugin

	mu      sync.Mutex // End runs beside the sink's batches
	ctx     context.Context
	err     error             // of the batch
	inBatch []*javaSerializer // those that it has reached
	lastID  int
	fixed   fixedTrailer
}

// NewJava returns nil if the property does not name a Java class. It starts nothing.
func NewJava(sink topologies.Settings, property string, log *slog.Logger) (*Java, error) {
	kind, _ := sink.Kind().Set().Lookup(kinds.Serializer, sink.String(property))
	if _, ok := javaclass.Of(kind); !ok {
		return nil, nil
	}
	settings := sink.Sub(property+".", kind)
	config, err := jvm.ConfigFor(settings, log)
	if err != nil {
		return nil, err
	}
	return &Java{spec: jvm.Spec{Config: config, Adapter: "Serializers", Args: func(e *jvm.Encoder) { e.Component(settings) }}}, nil
}

// Start starts the JVM.
func (j *Java) Start(env api.Env) (err error) {
	if j != nil {
		j.plugin, err = jvm.Supervise(jvm.WithCounters(context.Background(), &env.Counters.Java), j.spec)
	}
	return err
}

// Close stops the JVM.
func (j *Java) Close() {
	if j != nil {
		j.plugin.Close()
	}
}

// Batch begins a batch, and returns the context to write it with. The caller calls done
// once the batch is written or undone.
func (j *Java) Batch(ctx context.Context) (_ context.Context, done func()) {
	if j == nil {
		return ctx, func() {}
	}
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unbind := context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, cancel) })
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ctx, j.err = patient, nil
	return patient, func() {
		unbind()
		cancel()
		j.mu.Lock()
		defer j.mu.Unlock()
		j.inBatch = nil
	}
}

// Err says why the batch was not serialized whole.
func (j *Java) Err() error {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// Undo gives up the Java objects that have seen the batch: they are ahead of their files.
func (j *Java) Undo() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range j.inBatch {
		if s.object != nil && j.ctx.Err() == nil {
			_ = s.object.Call(j.ctx, opDrop, func(e *jvm.Encoder) { e.Int(s.id) }, nil) // it only frees memory
		}
		s.undone, s.queue = true, nil
	}
	j.inBatch = nil
}

// New returns a Serializer for one file. End returns only the file's trailer: it follows
// a Flush, and may be called on another goroutine.
func (j *Java) New() Serializer {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lastID++
	return &javaSerializer{java: j, id: j.lastID}
}

// javaSerializer collects the records of a batch, so that they cross to the JVM at once.
type javaSerializer struct {
	java   *Java
	id     int
	queue  []record.View
	object *jvm.Object // whose JVM has the Java serializer; nil before the first Flush
	undone bool
}

func (s *javaSerializer) Begin(dst []byte) []byte { return dst }

func (s *javaSerializer) Append(dst []byte, slab *record.Slab, i int) ([]byte, error) {
	if n := len(s.queue); n > 0 {
		if last := &s.queue[n-1]; last.Slab == slab && last.First+last.Count == i {
			last.Count++
			return dst, nil
		}
	} else if s.object != nil && s.object.Process().Err() != nil {
		return dst, fmt.Errorf("the serializer's JVM was restarted: %w", ErrSchemaChanged) // which ends the file
	} else {
		s.java.mu.Lock()
		s.java.inBatch = append(s.java.inBatch, s)
		s.java.mu.Unlock()
	}
	s.queue = append(s.queue, record.View{Slab: slab, First: i, Count: 1})
	return dst, nil
}

func (s *javaSerializer) Flush(dst []byte) []byte {
	j, views := s.java, s.queue
	j.mu.Lock()
	defer j.mu.Unlock()
	if s.queue = nil; len(views) == 0 || j.err != nil {
		return dst
	}
	if s.object == nil {
		if s.object, j.err = j.plugin.Await(j.ctx); j.err != nil {
			return dst
		}
	}
	dst, j.err = callSerializer(j.ctx, s.object, opWrite, s.id, dst, views...)
	if j.plugin.Report(j.err); j.err == nil {
		j.fixed.keepSample(views[0].Slab, views[0].First)
	}
	return dst
}

func (s *javaSerializer) End(dst []byte) []byte {
	j := s.java
	j.mu.Lock()
	defer j.mu.Unlock()
	if s.object == nil {
		return dst
	}
	if !s.undone && s.object.Process().Err() == nil {
		ended, err := callSerializer(context.Background(), s.object, opEnd, s.id, dst)
		if err == nil {
			return ended
		}
		j.spec.Log.Warn("Java serializer failed at the end of a file", "err", err)
	}
	trailer, err := j.fixed.get(j.plugin)
	if err != nil {
		j.spec.Log.Warn("file ends with its last event, without what its serializer writes in beforeClose()", "err", err)
	}
	return append(dst, trailer...)
}

func callSerializer(ctx context.Context, o *jvm.Object, op byte, id int, dst []byte, views ...record.View) ([]byte, error) {
	err := o.Call(ctx, op, func(e *jvm.Encoder) {
		if e.Int(id); op == opWrite {
			e.Events(views...)
		}
	}, func(d *jvm.Decoder) { dst = append(dst, d.Bytes()...) })
	return dst, err
}

// probeWait bounds the wait for a JVM in which to learn the trailer, and is also the time
// until the next attempt: a thousand files may end at once.
const probeWait = 10 * time.Second

var errTrailerVaries = errors.New("the serializer was lost, and its trailer depends on the file's events")

// fixedTrailer ends the files whose Java serializers were lost. Most trailers are constant,
// such as a closing tag. It learns that from two files that are thrown away.
type fixedTrailer struct {
	sample *record.Slab // one event that the serializer has accepted
	known  bool
	data   []byte
	err    error
	tried  time.Time
}

func (t *fixedTrailer) keepSample(slab *record.Slab, i int) {
	if t.sample != nil {
		return
	}
	t.sample = record.NewSlab(len(slab.Body(i)))
	t.sample.Append(slab.Body(i))
	for name, value := range slab.Headers(i) {
		t.sample.SetHeader(0, name, value)
	}
}

func (t *fixedTrailer) get(plugin *jvm.Plugin) ([]byte, error) {
	if t.sample != nil && !t.known && time.Since(t.tried) > probeWait {
		t.data, t.err = t.probe(plugin)
		t.known, t.tried = t.err == nil || errors.Is(t.err, errTrailerVaries), time.Now()
	}
	return t.data, t.err
}

// probe compares the trailers after one event and after two.
func (t *fixedTrailer) probe(plugin *jvm.Plugin) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), probeWait)
	defer cancel()
	for {
		object, err := plugin.Await(ctx)
		if err != nil {
			return nil, err
		}
		one, err := trailerAfter(ctx, object, t.sample.View())
		var two []byte
		if err == nil {
			two, err = trailerAfter(ctx, object, t.sample.View(), t.sample.View())
		}
		switch {
		case err != nil && object.Process().Err() != nil: // this JVM has ended too
		case err != nil:
			return nil, err
		case !bytes.Equal(one, two):
			return nil, errTrailerVaries
		default:
			return one, nil
		}
	}
}

func trailerAfter(ctx context.Context, object *jvm.Object, events ...record.View) ([]byte, error) {
	const id = 0 // that of no file
	if _, err := callSerializer(ctx, object, opWrite, id, nil, events...); err != nil {
		return nil, err
	}
	return callSerializer(ctx, object, opEnd, id, nil)
}
