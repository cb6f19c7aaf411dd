//go:build long

package tierstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

var (
	errDown = errors.New("down")
	keepAll = Retention{Bytes: math.MaxInt64}
	orders  = Partition{Name: "orders-0"}
)

// fixture is a Store and a Log in memory. Each batch has one record, whose time is 1000 plus its offset.
type fixture struct {
	t    testing.TB
	tier *Tier

	mu    sync.Mutex
	files map[string][]byte
	// left is how many changes succeed. The next takes effect and fails, as after a timeout; all later ones only fail.
	left int
	gate chan struct{} // reads wait for it

	leader Leader
	log    []record.Batch
}

func newFixture(t testing.TB, batches, size int) *fixture {
	f := &fixture{t: t, files: map[string][]byte{}, left: math.MaxInt, leader: Leader{Term: 1, HighWatermark: record.Offset(batches)}}
	for i := range batches {
		b := record.Builder{At: int64(1000 + i)}
		b.Add(nil, bytes.Repeat([]byte("secret"), size/6))
		f.log = append(f.log, slices.Clone(b.Batch()))
		record.SetBaseOffset(f.log[i], record.Offset(i))
	}
	f.restart(Incarnation{ID: 1, Owned: true})
	return f
}

// restart is a new leader with an empty cache.
func (f *fixture) restart(incarnations ...Incarnation) {
	if incarnations == nil {
		incarnations = f.tier.Settings().Incarnations
	}
	f.tier = New(Options{Store: f, Log: slog.New(slog.DiscardHandler), CacheBytes: 1 << 20})
	f.tier.Configure(Settings{Incarnations: incarnations})
	f.leader.Term++
}

func (f *fixture) change(do func()) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.left >= 0 {
		do()
	}
	if f.left--; f.left < 0 {
		return errDown
	}
	return nil
}

func (f *fixture) Put(_ context.Context, name string, data []byte) error {
	return f.change(func() { f.files[name] = slices.Clone(data) })
}

func (f *fixture) Delete(_ context.Context, name string) error {
	return f.change(func() { delete(f.files, name) })
}

func (f *fixture) Open(_ context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	if f.gate != nil {
		<-f.gate
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	data, ok := f.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data[min(int(offset), len(data)):])), nil
}

func (f *fixture) List(_ context.Context, dir string) (list []File, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, data := range f.files {
		if path.Dir(name) == dir {
			list = append(list, File{Name: path.Base(name), Size: int64(len(data))})
		}
	}
	return list, nil
}

func (f *fixture) Close() {}

func (f *fixture) Confirm(context.Context) (Leader, error) { return f.leader, nil }

func (f *fixture) Commit(_ context.Context, term uint32, next Head) (Head, error) {
	if term != f.leader.Term {
		return next, ErrNotProposed
	}
	next.Term, next.Sequence, next.Start = term, f.leader.Head.Sequence+1, max(next.Start, f.leader.Head.Start)
	return next, f.change(func() { f.leader.Head, f.leader.LocalStart = ParseHead(next.Append(nil)), next.End })
}

func (f *fixture) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	for before := len(buf); from < to && (len(buf) == before || len(buf)-before+len(f.log[from]) <= limit); from++ {
		buf = append(buf, f.log[from]...)
	}
	return buf, nil
}

func (f *fixture) Aborted(_, _ record.Offset) []Aborted { return nil }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) writer() *Writer {
	w, err := f.tier.Writer(f.t.Context(), orders, f)
	f.must(err)
	return w
}

func (f *fixture) reader(waker Waker) Reader {
	return f.tier.Reader(f.t.Context(), orders, f.leader.Head, waker)
}

// upload makes objects of two batches.
func (f *fixture) upload(to record.Offset) error {
	w, err := f.tier.Writer(f.t.Context(), orders, f)
	for err == nil && w.Head().End < to {
		err = w.Upload(to, int64(2*len(f.log[0])), nil)
	}
	return err
}

func (f *fixture) names(suffix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.files)), func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

func (f *fixture) wantRecords(from, to record.Offset) {
	f.t.Helper()
	for o := from; o < to; o++ {
		if got, err := f.reader(nil).Read(o, to, 1, nil); err != nil || !bytes.Equal(got, f.log[o]) {
			f.t.Errorf("read at %d: %d bytes, %v; want its batch", o, len(got), err)
			return
		}
	}
}

// tidy trims and sweeps, as a new leader does.
func (f *fixture) tidy(r Retention) Findings {
	f.t.Helper()
	w := f.writer()
	_, err := w.Trim(r)
	f.must(err)
	found, err := w.Sweep()
	f.must(err)
	return found
}
