package format

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/persistence/record"
)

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
