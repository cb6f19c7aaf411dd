package file

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/probe"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// fileRoll writes records to files of one directory and begins a new file every
// rollInterval. A batch is one write. What is written counts once it is
// committed with the channel: after a crash the file is cut back to that (see
// files), and a new one begins.
//
// As in Flume a file is begun at the start and at every roll, whether there is
// anything to write or not. With lazyOpen, or a serializer whose files have a
// head, it is begun by its first record.
type fileRoll struct {
	probe.Probe // of the directory
	env         api.Env
	dir         string
	names       *rollNames
	lazy        bool
	options     filesOptions
	java        *format.Java // nil unless the serializer is a Java class
	stop        context.CancelFunc
	over        chan struct{} // closed when roller has ended

	mu         sync.Mutex
	files      *files
	serializer format.Serializer
	file       *file // being written; nil before the first and after a failure
	hopeless   []hopelessRecord
}

var _ private.DeadlineWatcher = (*fileRoll)(nil)

// hopelessRecord is one that its serializer refuses.
type hopelessRecord struct {
	slab *record.Slab
	i    int
	err  error
}

// FileRoll is the factory of file_roll sinks that write through open's backend.
func FileRoll(open Open) api.Factory {
	return func(s topologies.Settings, env api.Env) (api.Sink, error) { return newFileRoll(open, s, env) }
}

func newFileRoll(open Open, s topologies.Settings, env api.Env) (api.Sink, error) {
	f, interval, err := readFileRoll(s, env)
	if err != nil || env.ValidateOnly {
		return nil, err
	}
	if f.dir, err = filepath.Abs(s.String("sink.directory")); err != nil {
		return nil, err
	}
	if err := f.java.Start(env); err != nil {
		return nil, err
	}
	f.lazy = f.lazy || f.java != nil || len(f.serializer.Begin(nil)) > 0
	// Schemes keeps the records that an hdfs sink of this name left in another store from open.
	if f.files, err = openFiles(Schemes{"file": open}.open, env, Location{Dir: f.dir}, f.options); err != nil {
		f.java.Close()
		return nil, err
	}
	f.Check = f.files.check
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	go func() { defer env.Recover(); f.roller(ctx, interval) }()
	return f, nil
}

// readFileRoll is the sink as its settings have it, before it touches a file.
func readFileRoll(s topologies.Settings, env api.Env) (*fileRoll, time.Duration, error) {
	f := &fileRoll{env: env, lazy: s.Bool("lazyOpen"), over: make(chan struct{})}
	if s.String("sink.directory") == "" {
		s.Fail("sink.directory", "it is missing")
	}
	interval := s.Duration("sink.rollInterval")
	if interval < 0 {
		s.Fail("sink.rollInterval", "it must not be negative")
	}
	f.names = newRollNames(s)
	if format.IsParquet(s.String("sink.serializer")) {
		return f, interval, f.readParquetFormat(s, env)
	}
	var err error
	if f.java, err = format.NewJava(s, "sink.serializer", env.Log); err != nil {
		return nil, 0, err
	} else if f.java != nil {
		f.options.OnUndo = f.java.Undo
		return f, interval, s.Err()
	}
	if f.serializer, err = format.NewSerializer(s.String("sink.serializer"), s.Sub("sink.serializer.", nil)); err != nil {
		return nil, 0, err
	}
	return f, interval, s.Err()
}

// Deliver writes batch. A record that the serializer refuses goes to the dead
// letters, once the rest is written.
func (f *fileRoll) Deliver(ctx context.Context, batch *api.Batch) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.files.load.delivered(batch, time.Now())
	err := ctx.Err()
	ctx, done := f.java.Batch(ctx)
	defer done()
	if err == nil {
		err = f.write(ctx, batch)
	}
	if err == nil {
		for _, h := range f.hopeless {
			f.env.DeadLetter(h.slab, h.i, "serialize", h.err.Error())
		}
	}
	clear(f.hopeless)
	f.hopeless = f.hopeless[:0]
	return err
}

func (f *fileRoll) write(ctx context.Context, batch *api.Batch) error {
	if f.file != nil && f.file.deleted() {
		f.end()
	}
	if f.file == nil {
		if err := f.begin(); err != nil {
			return err
		}
	}
	for _, v := range batch.Views {
		for i := v.First; i < v.First+v.Count; i++ {
			if err := f.append(v.Slab, i); err != nil {
				f.files.undo()
				f.file = nil
				return err
			}
		}
	}
	out := f.file.tail()
	*out = f.serializer.Flush(*out)
	if err := f.java.Err(); err != nil {
		f.files.undo()
		f.file = nil
		return err
	}
	if err := f.files.write(ctx); err != nil {
		f.file = nil // ended by the failure, without anything of the batch
		return fmt.Errorf("write to %s: %w", f.dir, err)
	}
	return nil
}

// append stages one record. An error means that the batch cannot be written now.
func (f *fileRoll) append(s *record.Slab, i int) error {
	out := f.file.tail()
	staged, err := f.serializer.Append(*out, s, i)
	if *out = staged; err == nil {
		return nil
	}
	if errors.Is(err, format.ErrSchemaChanged) {
		f.end()
		f.stage()
		out = f.file.tail()
		*out, err = f.serializer.Append(*out, s, i)
	}
	switch {
	case errors.Is(err, format.ErrNotNow):
		return err
	case err != nil:
		f.hopeless = append(f.hopeless, hopelessRecord{s, i, err})
	}
	return nil
}

// begin stages a new file.
func (f *fileRoll) begin() error {
	if err := f.files.backend.Check(); err != nil {
		f.env.Counters.ConnectionFailed.Add(1)
		return err
	}
	f.stage()
	return nil
}

func (f *fileRoll) stage() {
	f.file = f.files.begin(f.names.next)
	f.file.packing = format.PackingOf(f.serializer)
	if f.java != nil {
		f.serializer = f.java.New()
		f.file.endWith(f.serializer)
	}
	out := f.file.tail()
	*out = f.serializer.Begin(*out)
}

// end stages what stands at the end of the file and leaves it to be closed.
func (f *fileRoll) end() {
	if f.java == nil { // else End is the file's trailer
		if last := f.serializer.End(nil); len(last) > 0 {
			out := f.file.tail()
			*out = append(*out, last...)
		}
	}
	f.file.finish()
	f.file = nil
}

// roller begins the first file and ends each after its time.
func (f *fileRoll) roller(ctx context.Context, interval time.Duration) {
	defer close(f.over)
	f.first(ctx)
	if interval <= 0 {
		return
	}
	for range task.Ticks(ctx.Done(), interval) {
		f.roll(ctx)
	}
}

// first begins the first file, if no batch has done so.
func (f *fileRoll) first(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		f.renew(ctx)
	}
}

// roll ends the file and begins the next.
func (f *fileRoll) roll(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file != nil {
		f.end()
	}
	f.renew(ctx)
}

// renew writes the end of the last file and, unless it is lazy, makes the next.
func (f *fileRoll) renew(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	if !f.lazy {
		if err := f.begin(); err != nil {
			f.env.Log.Warn("cannot create the next file; retrying with the next batch", "err", err)
			return
		}
	}
	if err := f.files.write(ctx); err != nil {
		f.file = nil
		if ctx.Err() == nil {
			f.env.Log.Warn("cannot create the next file; retrying with the next batch", "directory", f.dir, "err", err)
		}
	}
}

// Full is for Bounded.
func (f *fileRoll) Full() bool { return f.files.full() }

// Most is for Sized: each record may begin a file, where schemas alternate.
func (f *fileRoll) Most(batch int) int { return f.files.load.most(batch) }

// Pending is what was written since the last call.
func (f *fileRoll) Pending() api.Pending {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.files.Pending()
}

// Close ends the last file.
func (f *fileRoll) Close() error {
	f.stop()
	<-f.over
	f.mu.Lock()
	defer f.mu.Unlock()
	f.file = nil
	defer f.java.Close()
	return f.files.Close()
}

// Abandon leaves everything as it is for the next run.
func (f *fileRoll) Abandon() {
	f.stop()
	<-f.over
	f.mu.Lock()
	defer f.mu.Unlock()
	f.file = nil
	f.files.abandon()
	f.java.Close()
}

// rollNames make the names of files as Flume's path managers do: prefix, the
// time of the sink's start in ms or that of the roll, a number, the extension.
type rollNames struct {
	prefix, extension string
	rollTime          bool
	series            string // the time in the last name
	number            int
}

func newRollNames(s topologies.Settings) *rollNames {
	typ := s.String("sink.pathManager")
	kind, ok := kinds.Lookup(kinds.PathManager, typ)
	if !ok {
		s.Fail("sink.pathManager", fmt.Sprintf("%q is neither DEFAULT nor ROLLTIME", typ))
		return nil
	}
	parts := s.Sub("sink.pathManager.", kind)
	n := &rollNames{
		prefix: parts.String("prefix"), extension: parts.String("extension"), rollTime: kind.Name == "rolltime",
		series: strconv.FormatInt(time.Now().UnixMilli(), 10),
	}
	if n.extension != "" {
		n.extension = "." + n.extension
	}
	if !filepath.IsLocal(n.prefix + "x") {
		parts.Fail("prefix", "it must not point outside sink.directory")
	}
	checkNamePart(parts, "prefix")
	checkNamePart(parts, "extension")
	if hasLongName(n.prefix + numberMax + n.extension) {
		s.Fail("sink.pathManager", "prefix and extension are too long for a file name (255 bytes)")
	}
	return n
}

func (n *rollNames) next() (path, final string) {
	if n.rollTime {
		if now := time.Now().Format("20060102150405"); now != n.series {
			n.series, n.number = now, 0
		}
	}
	n.number++
	name := n.prefix + n.series + "-" + strconv.Itoa(n.number) + n.extension
	return name, name
}
