package file

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/probe"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// hdfs writes records to files whose folder and name are made of their headers
// and times. What has the same folder and prefix is a
// bucket, which has one file at a time.
//
// Deliver and the timers of the buckets meet under mu.
type hdfs struct {
	hdfsSettings
	probe.Probe // of the directory
	env         api.Env
	files       *files

	mu       sync.Mutex
	buckets  map[string]*bucket
	used     list.List // of *bucket, last used first
	free     []format.Serializer
	touched  []*bucket // by the batch being delivered
	last     *bucket   // of the record before
	key      []byte
	wall     time.Time        // the local time of the escapes, for the batch being delivered
	hopeless []hopelessRecord // of the batch being delivered
	placed   []*file          // for each record of that batch; nil if it is in none
	rewriter rewriter
	widener  *widener // nil unless the records decide on the columns

	generation generation // with env.Portable

	closed  bool
	started time.Time
	orphans sync.WaitGroup
	stop    context.CancelFunc
	warned  bool

	cannotWiden bool // as Verify has found
}

var (
	_ private.DeadlineWatcher = (*hdfs)(nil)
	_ private.Merger          = (*hdfs)(nil)
	_ private.Planner         = (*hdfs)(nil)
	_ private.Uploader        = (*hdfs)(nil)
)

// bucket is one folder and file prefix.
type bucket struct {
	key     string // folder, a zero byte, prefix; then a zero byte and its table, if it has one
	folder  string // below the sink's directory
	prefix  string
	number  int64 // of the last file
	file    *file // nil: none is open
	out     format.Serializer
	records int64 // in the file
	bytes   int64 // of bodies in the file
	touched bool
	written time.Time   // with env.Portable
	roll    *time.Timer // nil: not yet started, or never
	idle    *time.Timer
	place   *list.Element
}

// HDFS is the factory of hdfs sinks that write through open's backend, whatever the scheme.
func HDFS(open Open) api.Factory {
	return func(s topologies.Settings, env api.Env) (api.Sink, error) {
		settings, err := readHDFSSettings(s, env)
		if err != nil || env.ValidateOnly {
			return nil, err
		}
		return startHDFS(open, settings, s, env)
	}
}

func startHDFS(open Open, settings hdfsSettings, s topologies.Settings, env api.Env) (_ api.Sink, err error) {
	if env.Portable {
		settings.nameForFailover()
	}
	h := &hdfs{hdfsSettings: settings, env: env, buckets: map[string]*bucket{}, started: time.Now()}
	if err := h.java.Start(env); err != nil {
		return nil, err
	}
	if h.files, err = openFiles(open, env, h.at, settings.files); err != nil {
		h.java.Close()
		return nil, fmt.Errorf("%s: %w", s.Name(), err)
	}
	h.env.State = h.files.env.State
	if h.rewriter, err = newRewriter(&h.hdfsSettings, h.env); err == nil {
		err = h.parquet.OpenLake(h.env, h.at.Dir+"/"+h.below+"/"+h.filePrefix)
	}
	if err == nil {
		h.widener, err = newWidener(h)
	}
	if err != nil {
		h.files.abandon()
		h.java.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	h.stop = stop
	*h.schemas = schemaStore{h.at, h.files.backend, ctx, env.Internal.Rehearsal}
	h.Check = h.files.check
	if !env.Compat && !env.VerifyOnly {
		h.orphans.Go(func() { defer h.env.Recover(); h.adoptOrphans(ctx) })
	}
	h.announce(s)
	return h, nil
}

// announce says at start where files go and what of the settings may surprise.
func (h *hdfs) announce(s topologies.Settings) {
	if pattern := path.Join(h.at.Dir, h.below); h.at.URL == nil {
		h.env.Log.Info("hdfs sink writes to the local file system", "path", pattern, "from", s.String("hdfs.path"))
	} else {
		h.env.Log.Info("hdfs sink writes to a remote file system", "path", h.at.Store()+pattern)
	}
	h.warnOfFlatPaths(s)
	if !s.Has("hdfs.rollInterval") && !s.Has("hdfs.rollSize") && !s.Has("hdfs.rollCount") || h.parquet != nil && (!s.Has("hdfs.rollSize") || !s.Has("hdfs.rollCount")) {
		h.env.Log.Warn("Flume's defaults make very small files: set hdfs.rollCount, hdfs.rollSize and hdfs.rollInterval", "rollCount", h.rollCount, "rollSize", h.rollSize, "rollInterval", h.rollInterval)
	}
}

// Deliver writes batch: all of it to its buckets' files, or none. A record that
// the serializer refuses goes to the dead letters once the rest is written.
func (h *hdfs) Deliver(ctx context.Context, batch *api.Batch) error {
	if h.widener != nil {
		return h.widener.deliver(ctx, batch)
	}
	return h.deliverOnce(ctx, batch)
}

// deliverOnce may fail with a wideningNeed.
func (h *hdfs) deliverOnce(ctx context.Context, batch *api.Batch) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	defer h.files.load.delivered(batch, time.Now())
	ctx, done := h.java.Batch(ctx)
	defer done()
	if err := h.parquet.BeginBatch(ctx, batch.Views); err != nil {
		return err
	}
	skipped := len(h.rewriter.skipped)
	err := h.stage(ctx, batch)
	if err == nil {
		err = h.widener.save(ctx)
	}
	if err == nil {
		err = h.parquet.SaveTables(ctx)
	}
	if err == nil {
		for _, b := range h.touched {
			if b.file != nil {
				out := b.file.tail()
				*out = b.out.Flush(*out)
			}
		}
		err = h.java.Err()
	}
	if err == nil {
		err = h.screen(ctx)
	}
	if err == nil {
		err = h.files.write(ctx)
	} else {
		h.files.undo()
	}
	if err == nil {
		h.deadLetterRefused(batch)
		h.noteSpans(batch)
		for _, r := range h.hopeless {
			h.env.DeadLetter(r.slab, r.i, "serialize", r.err.Error())
			if h.widener != nil {
				h.widener.status.refused(r.err)
			}
		}
	} else {
		h.rewriter.skipped = h.rewriter.skipped[:skipped]
	}
	clear(h.placed)
	h.placed = h.placed[:0]
	clear(h.hopeless)
	h.hopeless = h.hopeless[:0]
	for _, b := range h.touched {
		b.touched = false
		switch {
		case err != nil:
			h.drop(b) // its file is finished
			h.generation.due = true
		case b.file != nil && h.env.Portable:
			h.noteDelivery(b)
		case b.file != nil:
			h.startTimers(b)
		}
	}
	clear(h.touched)
	h.touched = h.touched[:0]
	return err
}

func (h *hdfs) stage(ctx context.Context, batch *api.Batch) error {
	now := time.Now()
	h.wall = now.Add(h.env.Internal.Faults.ClockOffset())
	for view, v := range batch.Views {
		for i := v.First; i < v.First+v.Count; i++ {
			h.placed = append(h.placed, nil)
			if h.parquet.Skips(v.Slab, i) || h.rewriter.plan != nil && h.skipPublished(batch, view, i, now) {
				continue
			}
			if err := h.append(ctx, v.Slab, i, now); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *hdfs) append(ctx context.Context, s *record.Slab, i int, now time.Time) error {
	b, err := h.bucketOf(s, i, now)
	if _, never := errors.AsType[undecodable](err); never {
		h.hopeless = append(h.hopeless, hopelessRecord{s, i, err})
		return nil
	} else if err != nil {
		return err
	}
	if b.file != nil && !h.env.Portable && (b.full(&h.hdfsSettings) || !b.touched && b.file.deleted()) {
		h.finish(b)
	}
	if err = h.appendTo(ctx, b, s, i); errors.Is(err, format.ErrSchemaChanged) {
		h.finish(b)
		err = h.appendTo(ctx, b, s, i)
	}
	if err != nil && b.file != nil && b.records == 0 {
		b.file.cancel()
		h.release(b)
	}
	if _, waits := errors.AsType[*wideningNeed](err); waits {
		return err
	}
	if err != nil && (!h.env.Compat || h.parquet != nil) && !errors.Is(err, format.ErrNotNow) {
		h.hopeless = append(h.hopeless, hopelessRecord{s, i, err})
		return nil
	}
	return err
}

func (h *hdfs) appendTo(ctx context.Context, b *bucket, s *record.Slab, i int) error {
	if b.file == nil {
		if err := h.widener.compare(ctx, s, i); err != nil {
			return err
		}
		if err := h.open(b); err != nil {
			return err
		}
	}
	if !b.touched {
		b.touched = true
		h.touched = append(h.touched, b)
	}
	out := b.file.tail()
	var err error
	if *out, err = b.out.Append(*out, s, i); err != nil {
		return err
	}
	b.records++
	h.placed[len(h.placed)-1] = b.file
	b.file.staged++
	b.bytes += int64(len(s.Body(i)))
	return nil
}

// full says whether b's file takes no more. Flume asks before each record.
func (b *bucket) full(h *hdfsSettings) bool {
	return h.rollCount > 0 && b.records >= h.rollCount || h.rollSize > 0 && b.bytes >= h.rollSize
}

// bucketOf is the bucket of record i.
func (h *hdfs) bucketOf(s *record.Slab, i int, now time.Time) (*bucket, error) {
	err := h.expand(h.path, h.prefix, s, i, h.wall)
	if _, noTime := errors.AsType[*escape.TimestampError](err); noTime && !h.env.Compat {
		h.env.Counters.TimestampMissing.Add(1)
		if !h.warned {
			h.warned = true
			h.env.Log.Warn("events have no valid timestamp header for the path's escapes; using the time they were read (add a timestamp interceptor, or set hdfs.useLocalTimeStamp = true)", "err", err)
		}
		read := now
		if s.Time() != 0 {
			read = time.UnixMilli(s.Time())
		}
		err = h.expand(h.latePath, h.latePrefix, s, i, read)
	}
	if err != nil {
		return nil, err
	}
	if h.last != nil && h.last.key == string(h.key) {
		return h.last, nil
	}
	b := h.buckets[string(h.key)]
	if b == nil {
		b = h.addBucket(now)
	}
	h.used.MoveToFront(b.place)
	h.last = b
	return b, nil
}

func (h *hdfs) expand(folder, prefix *escape.Escaper, s *record.Slab, i int, now time.Time) error {
	table, err := h.loadBody(s, i)
	if err != nil {
		return err
	}
	if own, ok := h.timeOfBody(s, i); ok {
		folder, prefix, now = h.latePath, h.latePrefix, own
	}
	if h.key, err = folder.Expand(h.key[:0], s, i, now); err != nil {
		return err
	}
	h.key = append(h.key, 0)
	h.key, err = prefix.Expand(h.key, s, i, now)
	h.key = h.cutNames(h.key)
	if table != "" {
		h.key = append(append(h.key, 0), table...)
	}
	return err
}

// cutNames cuts, in place, what is longer in a bucket's key than names of files may be.
func (h *hdfsSettings) cutNames(key []byte) []byte {
	if len(key) <= h.prefixMax {
		return key
	}
	limit, rest := nameMax, key
	key = key[:0]
	for {
		end := bytes.IndexAny(rest, "/\x00")
		if end < 0 {
			return append(key, escape.CutRunes(rest, limit)...)
		}
		separator := rest[end]
		key = append(append(key, escape.CutRunes(rest[:end], limit)...), separator)
		rest = rest[end+1:]
		if separator == 0 {
			limit = h.prefixMax
		}
	}
}

func (h *hdfs) addBucket(now time.Time) *bucket {
	for len(h.buckets) >= h.maxOpenFiles {
		oldest := h.used.Back().Value.(*bucket)
		h.finish(oldest)
		h.drop(oldest)
	}
	b := &bucket{key: string(h.key), number: now.UnixMilli()}
	b.folder, b.prefix, _ = strings.Cut(b.key, "\x00")
	b.prefix, _, _ = strings.Cut(b.prefix, "\x00")
	b.place = h.used.PushFront(b)
	h.buckets[b.key] = b
	return b
}

// drop forgets b, whose file is finished.
func (h *hdfs) drop(b *bucket) {
	h.release(b)
	if h.buckets[b.key] == b {
		delete(h.buckets, b.key)
		h.used.Remove(b.place)
	}
	if h.last == b {
		h.last = nil
	}
}

// open begins a new file for b.
func (h *hdfs) open(b *bucket) error {
	if n := len(h.free); n > 0 {
		b.out, h.free = h.free[n-1], h.free[:n-1]
	} else {
		made, err := h.serializer(func() { h.env.Counters.TimestampMissing.Add(1) })
		if err != nil {
			return err
		}
		b.out = made
	}
	layout := h.parquet.LayoutName()
	b.file = h.files.begin(func() (string, string) { return h.nextName(b, layout) })
	b.file.bucket, b.records, b.bytes = b, 0, 0
	b.file.packing = format.PackingOf(b.out)
	if h.java != nil {
		b.file.endWith(b.out)
	}
	out := b.file.tail()
	*out = b.out.Begin(*out)
	return nil
}

func (h *hdfs) nextName(b *bucket, layout string) (inUse, final string) {
	b.number++
	final = b.prefix + layout + "." + strconv.FormatInt(b.number, 10) + h.uniquePart() + h.suffix
	inUse, final = below(b.folder, h.inUseName(final)), below(b.folder, final)
	if h.at.inHDFS() {
		return legalInHDFS(inUse), legalInHDFS(final)
	}
	return inUse, final
}

// inUseName marks the file, and not the first of the folders that a header has put before it.
func (h *hdfsSettings) inUseName(final string) string {
	folders := ""
	if strings.Contains(h.filePrefix, "%{") {
		folders, final = path.Split(final)
	}
	return folders + h.inUsePrefix + final + h.inUseSuffix
}

// below is name in folder, relative also where the first escape of the pattern
// came to nothing, as "%{host}/%Y" does without the header.
func below(folder, name string) string {
	return strings.TrimLeft(path.Join(folder, name), "/")
}

// finish ends b's file, if it has one.
func (h *hdfs) finish(b *bucket) {
	if b.file == nil {
		return
	}
	if b.touched { // else Flush has left nothing to be written
		b.file.stageEnd(b.out)
	}
	b.file.finish()
	h.generation.due = true
	h.release(b)
}

// freeMost is how many serializers are kept for other files.
const freeMost = 64

// release takes b's file from it.
func (h *hdfs) release(b *bucket) {
	if b.out != nil && h.java == nil && len(h.free) < freeMost {
		h.free = append(h.free, b.out)
	}
	for _, timer := range []*time.Timer{b.roll, b.idle} {
		if timer != nil {
			timer.Stop()
		}
	}
	b.file, b.out, b.roll, b.idle = nil, nil, nil, nil
}

// startTimers sets the clocks of b's file after a batch.
func (h *hdfs) startTimers(b *bucket) {
	if h.rollInterval > 0 && b.roll == nil {
		b.roll = h.after(b, h.rollInterval)
	}
	switch {
	case h.idleTimeout <= 0:
	case b.idle == nil:
		b.idle = h.after(b, h.idleTimeout)
	default:
		b.idle.Reset(h.idleTimeout)
	}
}

// after finishes b's file, if it is still the same, when d has passed.
func (h *hdfs) after(b *bucket, d time.Duration) *time.Timer {
	f := b.file
	return time.AfterFunc(d, func() {
		defer h.env.Recover()
		h.mu.Lock()
		defer h.mu.Unlock()
		if b.file == f && !h.closed {
			h.finish(b)
			h.drop(b)
		}
	})
}

// Full is for Bounded.
func (h *hdfs) Full() bool { return !h.env.Portable && h.files.full() }

// Most is for Sized: each record may begin a file.
func (h *hdfs) Most(batch int) int { return h.files.load.most(batch) }

// Pending is what was delivered since the last call.
func (h *hdfs) Pending() api.Pending {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.env.Portable {
		h.endGeneration()
	}
	return h.files.Pending()
}

// Abandon leaves everything as it is for the next run.
func (h *hdfs) Abandon() {
	h.widener.stop(0)
	h.stop()
	h.orphans.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for _, b := range h.buckets {
		h.drop(b)
	}
	h.files.abandon()
	h.parquet.CloseLake()
	h.java.Close()
}

// Close finishes all files.
func (h *hdfs) Close() error {
	h.widener.stop(closeGrace)
	h.stop()
	h.orphans.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for _, b := range h.buckets {
		h.drop(b)
	}
	h.parquet.CloseLake()
	defer h.java.Close()
	return h.files.Close()
}
