package tierstore_test

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/tierstore"
)

const (
	// Latency is that of a request to S3, as the benchmarks assume it.
	Latency = 50 * time.Millisecond
	// Incarnation is the one that synthetic partitions are in.
	Incarnation tierstore.IncarnationID = 1

	listPageKeys = 1000
)

// Counts are requests as S3 bills them, and the bytes that they moved.
type Counts struct {
	Puts, Gets, Lists, Deletes     int
	UploadedBytes, DownloadedBytes int64
	// MaxInFlight is the greatest number of concurrent requests.
	MaxInFlight int
}

// Requests is the sum of all kinds.
func (c Counts) Requests() int { return c.Puts + c.Gets + c.Lists + c.Deletes }

type content interface {
	io.ReaderAt
	Size() int64
}

// Store is a tierstore.Store in memory. The zero Store is empty, and answers at once.
// Under testing/synctest its latency takes no real time.
type Store struct {
	// Latency is what each request takes. While any is in flight, use SetLatency.
	Latency time.Duration

	mu       sync.Mutex
	dirs     map[string]map[string]content // by directory with its final slash, and name; none is empty
	counts   Counts
	inFlight int
}

// Tier returns a Tier on s with an empty cache, which owns Incarnation.
func (s *Store) Tier(cacheBytes int64) *tierstore.Tier {
	t := tierstore.New(tierstore.Options{Store: s, Log: slog.New(slog.DiscardHandler), CacheBytes: cacheBytes})
	t.Configure(tierstore.Settings{Incarnations: []tierstore.Incarnation{{ID: Incarnation, Owned: true}}})
	return t
}

// SetLatency applies to later requests.
func (s *Store) SetLatency(latency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Latency = latency
}

// TakeCounts returns the counts since its last call.
func (s *Store) TakeCounts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := s.counts
	s.counts = Counts{}
	return counts
}

// Names returns the sorted names of the files that end in suffix. It is not a request.
func (s *Store) Names(suffix string) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for dir, files := range s.dirs {
		for name := range files {
			if strings.HasSuffix(name, suffix) {
				names = append(names, dir+name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// request counts a request, waits for the latency, and then calls apply under the lock.
func (s *Store) request(ctx context.Context, counter *int, apply func()) error {
	s.mu.Lock()
	*counter++
	latency := s.Latency
	s.inFlight++
	s.counts.MaxInFlight = max(s.counts.MaxInFlight, s.inFlight)
	s.mu.Unlock()
	if latency > 0 {
		_ = backoff.Sleep(ctx, latency) // ctx is checked below
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
	if err := ctx.Err(); err != nil {
		return err
	}
	apply()
	return nil
}

func (s *Store) create(name string, data content) {
	dir, base := path.Split(name)
	if s.dirs == nil {
		s.dirs = map[string]map[string]content{}
	}
	if s.dirs[dir] == nil {
		s.dirs[dir] = map[string]content{}
	}
	s.dirs[dir][base] = data
}

func (s *Store) remove(name string) {
	dir, base := path.Split(name)
	delete(s.dirs[dir], base)
	if len(s.dirs[dir]) == 0 {
		delete(s.dirs, dir)
	}
}

// Put implements tierstore.Store.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	return s.request(ctx, &s.counts.Puts, func() {
		s.counts.UploadedBytes += int64(len(data))
		s.create(name, bytes.NewReader(slices.Clone(data)))
	})
}

// Open implements tierstore.Store. The whole range counts as downloaded.
func (s *Store) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	var data content
	err := s.request(ctx, &s.counts.Gets, func() {
		dir, base := path.Split(name)
		if data = s.dirs[dir][base]; data != nil {
			length = max(0, min(length, data.Size()-offset))
			s.counts.DownloadedBytes += length
		}
	})
	if err != nil {
		return nil, err
	}
	if data == nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return io.NopCloser(io.NewSectionReader(data, offset, length)), nil
}

// List implements tierstore.Store, with one request for each 1,000 entries.
func (s *Store) List(ctx context.Context, dir string) (list []tierstore.File, err error) {
	err = s.request(ctx, &s.counts.Lists, func() { list = s.entries(strings.TrimPrefix(dir+"/", "/")) })
	for listed := listPageKeys; listed < len(list) && err == nil; listed += listPageKeys {
		err = s.request(ctx, &s.counts.Lists, func() {})
	}
	return list, err
}

func (s *Store) entries(prefix string) (list []tierstore.File) {
	for name, data := range s.dirs[prefix] {
		list = append(list, tierstore.File{Name: name, Size: data.Size()})
	}
	for dir := range s.dirs {
		if below, ok := strings.CutPrefix(dir, prefix); ok && below != "" {
			child, _, _ := strings.Cut(below, "/")
			list = append(list, tierstore.File{Name: child, Dir: true})
		}
	}
	slices.SortFunc(list, func(a, b tierstore.File) int { return strings.Compare(a.Name, b.Name) })
	return slices.Compact(list)
}

// Delete implements tierstore.Store.
func (s *Store) Delete(ctx context.Context, name string) error {
	return s.request(ctx, &s.counts.Deletes, func() { s.remove(name) })
}

// DeleteBatch implements tierstore.BatchDeleter.
func (s *Store) DeleteBatch(ctx context.Context, names []string) (map[string]error, error) {
	return nil, s.request(ctx, &s.counts.Deletes, func() {
		for _, name := range names {
			s.remove(name)
		}
	})
}

// Close does nothing, so s outlives its Tiers.
func (s *Store) Close() {}
