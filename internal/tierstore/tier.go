// Package tierstore keeps the older records of partitions in an object store.
//
// Records lie in immutable objects, which an immutable [Manifest] lists. A partition's Raft group
// agrees on a [Head], which names the current manifest. Its leader changes that with a [Writer], and
// every replica reads through a [Reader]. persistence/FORMAT.md describes the bytes.
package tierstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
)

// Store holds files below a prefix. Names are relative to it, and separated by slashes.
type Store interface {
	// Put creates a file durably and atomically. A failure may leave name, or name with a suffix.
	Put(ctx context.Context, name string, data []byte) error
	// Open reads at least length bytes from offset on. A missing file is fs.ErrNotExist.
	Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// List returns what lies directly in dir; nothing if dir is missing.
	List(ctx context.Context, dir string) ([]File, error)
	// Delete removes a file or an empty directory. A missing one is no error.
	Delete(ctx context.Context, name string) error
	Close()
}

// File is an entry of a directory.
type File struct {
	Name string
	Size int64
	Dir  bool
}

// Cipher is an *encryption.Cipher.
type Cipher interface {
	Seal(dst, plaintext, context []byte) []byte
	Open(dst, sealed, context []byte) ([]byte, error)
}

// Incarnation is a top-level directory of the store. Only one cluster ever writes to it: a
// restored cluster starts a new one, since the original may still be running.
type Incarnation struct {
	ID     IncarnationID
	Cipher Cipher // nil: its files are not encrypted
	Owned  bool   // this cluster may delete its files
}

// Settings are what can change while a node runs.
type Settings struct {
	// Incarnations are those that the cluster reads, the newest first. It writes to that one.
	Incarnations []Incarnation
	// Paused says that the cluster is fenced or being restored, so that partitions delete nothing.
	Paused bool
	// CopyRate and FetchRate limit uploads and downloads, in bytes a second; 0: no limit.
	CopyRate, FetchRate int64
	// FetchWait is the least that a fetch waits for the store, and LookupTimeout the most that a lookup does.
	FetchWait, LookupTimeout time.Duration
}

// Options are the fixed settings of a Tier.
type Options struct {
	Store      Store
	Log        *slog.Logger
	CacheBytes int64
	Spill      SpillOptions
	Compress   bool
}

// Counters begin with the process.
type Counters struct {
	Requests, Errors, UploadedBytes, DownloadedBytes atomic.Int64
	// MergedObjects counts the objects that merges have replaced.
	MergedObjects atomic.Int64
}

// Tier is one node's access to the store. It is safe for concurrent use.
type Tier struct {
	Counters
	o        Options
	settings atomic.Pointer[Settings]
	ctx      context.Context // of the cache's loads
	end      context.CancelFunc

	pieces              *pieceCache
	indexes, lookups    *cache
	copyRate, fetchRate *rate.Limiter
	mergeReads          *rate.Limiter
	searches            searches
	readFailure         atomic.Pointer[failure]
	deletes             deleteQueue
}

type failure struct {
	err error
	at  time.Time
}

const (
	rateBurst = 256 << 10
	// failureLogInterval limits the log lines of reads that clients retry.
	failureLogInterval = 10 * time.Second
)

// New returns a Tier, which can read once it is configured. It makes no request.
func New(o Options) *Tier {
	t := &Tier{o: o, copyRate: rate.NewLimiter(rate.Inf, rateBurst), fetchRate: rate.NewLimiter(rate.Inf, rateBurst)}
	t.mergeReads = rate.NewLimiter(mergeReadsPerSecond, parallelMergeReads)
	t.searches.slots = semaphore.NewWeighted(parallelSearches)
	t.ctx, t.end = context.WithCancel(context.Background())
	t.indexes, t.lookups = newCache(o.CacheBytes/8, o.Log), newCache(lookupCacheBytes, o.Log)
	t.pieces = newPieceCache(t)
	t.settings.Store(&Settings{})
	return t
}

// Close cancels the loads of the cache, and closes the store.
func (t *Tier) Close() {
	t.end()
	t.pieces.loader.spiller.reclaim(true)
	t.o.Store.Close()
}

// Configure replaces the settings.
func (t *Tier) Configure(s Settings) {
	t.settings.Store(&s)
	t.dropDeletesIfPaused()
	for limiter, bytes := range map[*rate.Limiter]int64{t.copyRate: s.CopyRate, t.fetchRate: s.FetchRate} {
		if bytes > 0 {
			limiter.SetLimit(rate.Limit(bytes))
		} else {
			limiter.SetLimit(rate.Inf)
		}
	}
}

// Settings returns the current settings, which are read-only.
func (t *Tier) Settings() *Settings { return t.settings.Load() }

// CachedBytes is the memory that the cache holds.
func (t *Tier) CachedBytes() int64 { return t.pieces.size() + t.indexes.size() }

// ReadFailure returns why a read has failed within the last minute, or nil.
func (t *Tier) ReadFailure() error {
	if f := t.readFailure.Load(); f != nil && time.Since(f.at) < time.Minute {
		return f.err
	}
	return nil
}

func (t *Tier) noteReadFailure(err error) {
	last := t.readFailure.Load()
	if (last == nil || time.Since(last.at) > failureLogInterval) && t.readFailure.CompareAndSwap(last, &failure{err, time.Now()}) {
		t.o.Log.Error("cannot read tiered records; clients retry", "err", err)
	}
}

var errUnknownIncarnation = errors.New("this node's metadata does not have it yet")

func (t *Tier) incarnation(id IncarnationID) (Incarnation, error) {
	for _, in := range t.Settings().Incarnations {
		if in.ID == id {
			return in, nil
		}
	}
	return Incarnation{}, fmt.Errorf("tier incarnation %s: %w", id, errUnknownIncarnation)
}

func throttle(ctx context.Context, limiter *rate.Limiter, bytes int) error {
	for ; bytes > 0; bytes -= rateBurst {
		if err := limiter.WaitN(ctx, min(bytes, rateBurst)); err != nil {
			return err
		}
	}
	return nil
}

func (t *Tier) count(err error) error {
	t.Requests.Add(1)
	if err != nil && !errors.Is(err, context.Canceled) {
		t.Errors.Add(1)
	}
	return err
}

// List is Store.List.
func (t *Tier) List(ctx context.Context, dir string) ([]File, error) {
	files, err := t.o.Store.List(ctx, dir)
	return files, t.count(err)
}

// Delete is Store.Delete.
func (t *Tier) Delete(ctx context.Context, name string) error {
	return t.count(t.o.Store.Delete(ctx, name))
}

func (t *Tier) put(ctx context.Context, name string, data []byte) error {
	err := t.count(t.o.Store.Put(ctx, name, data))
	if err == nil {
		t.UploadedBytes.Add(int64(len(data)))
	}
	return err
}

// readAt fills p from a file.
func (t *Tier) readAt(ctx context.Context, name string, p []byte, offset int64) error {
	r, err := t.o.Store.Open(ctx, name, offset, int64(len(p)))
	if err != nil {
		return t.count(err)
	}
	defer func() { _ = r.Close() }() // read only
	n, err := io.ReadFull(r, p)
	t.DownloadedBytes.Add(int64(n))
	if err != nil {
		err = fmt.Errorf("read %s at byte %d: %w", name, offset+int64(n), err)
	}
	return t.count(err)
}

func (t *Tier) readAll(ctx context.Context, name string) ([]byte, error) {
	r, err := t.o.Store.Open(ctx, name, 0, maxDocumentBytes)
	if err != nil {
		return nil, t.count(err)
	}
	defer func() { _ = r.Close() }() // read only
	data, err := io.ReadAll(io.LimitReader(r, maxDocumentBytes))
	t.DownloadedBytes.Add(int64(len(data)))
	return data, t.count(err)
}

// UsageTag is a tagged field of a partition in ListOffsets, far from the numbers that Kafka assigns.
// A request that has it gets the partition's Usage in it, as JSON.
const UsageTag = 0x534c

// Usage is where the records of a tiered partition are, as its leader sees it.
type Usage struct {
	LocalStart     int64 `json:"localStart"`
	TieredEnd      int64 `json:"tieredEnd"`
	LocalBytes     int64 `json:"localBytes"`
	TieredBytes    int64 `json:"tieredBytes"`
	UploadLagBytes int64 `json:"uploadLagBytes"`
}

// ErrReplaced ends a trim or sweep whose files an upload has begun to replace. It can be repeated afterwards.
var ErrReplaced = errors.New("the partition's files are being replaced")

// Exclusive runs step with a current Writer of a partition, between two of its uploads.
//
// Trims, sweeps and merges use it for their short steps, and do all that grows with the tier while uploads
// go on. They must not overlap each other, so between two steps the tier only grows at its end, or
// has its Head's start moved.
type Exclusive func(step func(*Writer) error) error

// loaded runs step once the Writer has its manifest.
func (lock Exclusive) loaded(step func(*Writer) error) error {
	return lock(func(w *Writer) error {
		if err := w.load(); err != nil {
			return err
		}
		return step(w)
	})
}

// snapshot is what a Writer knew during a step. It stays valid after that.
type snapshot struct {
	Reader
	current *Manifest
	leader  Leader
	log     Log
}

func (w *Writer) snapshot() snapshot { return snapshot{w.Reader, w.current, w.leader, w.log} }

func (lock Exclusive) snapshot() (s snapshot, err error) {
	err = lock.loaded(func(w *Writer) error {
		s = w.snapshot()
		return nil
	})
	return s, err
}
