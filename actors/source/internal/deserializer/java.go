package deserializer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// The operations of the host's Deserializers, and how its replies begin.
const (
	opOpen byte = iota + 1
	opRead
	opSkip

	statusEnd, statusMalformed = 1, 2
)

// ErrPlugin is wrapped by the failure of a Java deserializer, which is not the file's fault.
var ErrPlugin = errors.New("deserializer failed")

// java is a Flume EventDeserializer.Builder and its JVM.
type java struct {
	spec   jvm.Spec
	batch  int
	ctx    context.Context
	plugin *jvm.Plugin
}

func (d *Deserializing) readJava(source, own topologies.Settings) {
	config, _ := jvm.ConfigFor(own, nil) // its errors are in source.Err
	d.make, d.java = newJavaFile, &java{batch: source.Int("batchSize")}
	d.java.spec = jvm.Spec{Config: config, Adapter: "Deserializers", Args: func(e *jvm.Encoder) {
		e.Component(own)
		e.Text(d.charset.Name())
		e.Text(d.policy)
		e.Int(d.java.batch)
	}}
}

// IsJava says whether the deserializer is a Java class, which needs SpooledFile.Path.
func (d *Deserializing) IsJava() bool { return d.java != nil }

// Start starts the JVM of a Java deserializer. Files can be read until stop is called.
func (d *Deserializing) Start(ctx context.Context, log *slog.Logger) (stop func(), err error) {
	if d.java == nil {
		return func() {}, nil
	}
	d.java.ctx, d.java.spec.Log = ctx, log
	if d.java.plugin, err = jvm.Supervise(ctx, d.java.spec); err != nil {
		return nil, err
	}
	return d.java.plugin.Close, nil
}

// javaFile reads one file through a Java deserializer. Its position counts events, and it
// resumes by reading the file again. Resuming at the stream's mark, as Flume does, would
// lose the events of a deserializer that reads ahead, and the state of one that reads a header.
type javaFile struct {
	*java
	path, charset string
	pos           uint64
	mark          int64 // of the Java stream
	ended         bool

	object *jvm.Object // that has the file open; nil if none has
	read   uint64      // events that it has returned
}

func newJavaFile(d *Deserializing, f SpooledFile) (Deserializer, error) {
	return &javaFile{java: d.java, path: f.Path, charset: d.charset.Name()}, nil
}

func (f *javaFile) Place() (uint64, int64) { return f.pos, f.mark }
func (f *javaFile) AtEnd() bool            { return f.ended }

func (f *javaFile) Seek(pos uint64) error {
	if f.pos, f.ended = pos, false; pos < f.read {
		f.object = nil
	}
	if pos > 0 {
		f.spec.Log.Info("resuming a file: the deserializer reads its delivered events again", "file", f.path, "events", pos)
	}
	return nil
}

// SeekFlume skips the batches that end at or before Flume's mark.
func (f *javaFile) SeekFlume(offset int64) error {
	f.pos, f.mark, f.object = 0, 0, nil
	for f.mark < offset && !f.ended {
		before := f.pos
		batch, err := f.Next(f.batch, ^uint64(0))
		if err != nil {
			return err
		}
		if batch != nil {
			batch.Release()
		}
		if f.mark > offset {
			return f.Seek(before)
		}
	}
	return nil
}

// Next tries again in a new JVM if one has ended. A second failure is the source's.
func (f *javaFile) Next(most int, limit uint64) (*record.Slab, error) {
	if f.pos >= limit || f.ended {
		return nil, nil
	}
	most = int(min(uint64(most), limit-f.pos))
	batch, err := f.next(most)
	if lost, ok := errors.AsType[*jvm.Error](err); ok && lost.Fatal {
		f.object = nil
		batch, err = f.next(most)
	}
	if _, malformed := errors.AsType[*MalformedError](err); err != nil && !malformed {
		return nil, fmt.Errorf("%w on %s: %w", ErrPlugin, f.path, err)
	}
	if f.ended && f.read+1 < f.pos { // the end of a file is a position of its own
		err = fmt.Errorf("cannot resume at event %d: the deserializer returns only %d; was it changed while the file was being read?", f.pos, f.read)
	}
	return batch, err
}

func (f *javaFile) next(most int) (batch *record.Slab, err error) {
	if f.object == nil {
		if f.object, err = f.plugin.Await(f.ctx); err != nil {
			return nil, err
		}
		f.read = 0
		err = f.object.Call(f.ctx, opOpen, func(e *jvm.Encoder) { e.Text(f.path) }, nil)
	}
	for err == nil && f.read < f.pos && !f.ended {
		_, err = f.call(opSkip, int(min(uint64(f.batch), f.pos-f.read)))
	}
	if err != nil || f.ended {
		return nil, err
	}
	if batch, err = f.call(opRead, most); err == nil {
		f.pos = f.read
		f.plugin.Report(nil)
	}
	return batch, err
}

func (f *javaFile) call(op byte, most int) (batch *record.Slab, err error) {
	var status byte
	err = f.object.Call(f.ctx, op, func(e *jvm.Encoder) { e.Int(most) }, func(d *jvm.Decoder) {
		status, f.mark = d.Byte(), d.Long()
		count := d.Int()
		if f.read += uint64(count); op == opRead && count > 0 {
			batch = d.Events()
		}
	})
	if f.ended = status == statusEnd; status == statusMalformed {
		err = &MalformedError{f.charset, f.mark}
	}
	return batch, err
}
