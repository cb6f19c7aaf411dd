package file_test

import (
	"context"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// backends is what the crash suite runs over. A new backend adds a line.
var backends = map[string]func(t *testing.T) destination{
	"local":        localDestination,
	"object store": objectDestination,
}

// destination is an empty place that a backend writes to.
type destination struct {
	dir string
	// open is the backend of one process. It may call fault within its methods,
	// and returns its error.
	open func(fault func() error) file.Open
	// lines are those of all files by name, unpublished ones included.
	lines func(t *testing.T) []string
	// unpublished names what holds data and is no published file.
	unpublished func(t *testing.T) []string
	fail        func(t *testing.T) (repair func())
}

func noFault() error { return nil }

func localDestination(t *testing.T) destination {
	dir := t.TempDir()
	return destination{
		dir:   dir,
		open:  func(func() error) file.Open { return local.Open },
		lines: func(t *testing.T) []string { return lineFiles(t, dir) },
		unpublished: func(t *testing.T) []string {
			// A crash before a file's record is committed leaves it empty.
			return slices.DeleteFunc(listing(t, dir), func(f string) bool { return !strings.Contains(f, ".tmp:") || strings.HasSuffix(f, ":0") })
		},
		fail: func(t *testing.T) func() { return sinktest.LimitFiles(t, 1000) },
	}
}

func objectDestination(*testing.T) destination {
	store := newObjectStore()
	var down atomic.Bool
	var last *objectBackend
	return destination{
		dir: "/bucket",
		open: func(fault func() error) file.Open {
			return func(at file.Location) (file.Backend, error) {
				last = &objectBackend{Location: at, staged: map[string]*objectWriter{}, client: objectClient{store, func() error {
					if down.Load() {
						return errors.New("503 Service Unavailable")
					}
					return fault()
				}}}
				return last, nil
			}
		},
		lines: func(t *testing.T) (all []string) {
			store.mu.Lock()
			defer store.mu.Unlock()
			files := map[string][]byte{}
			for key, w := range last.staged {
				files[key] = w.data
			}
			for key, o := range store.objects {
				if o.owner != "" {
					files[key] = o.data
				}
			}
			for _, key := range slices.Sorted(maps.Keys(files)) {
				all = append(all, textLines(t, files[key])...)
			}
			return all
		},
		unpublished: func(*testing.T) []string {
			store.mu.Lock()
			defer store.mu.Unlock()
			left := slices.DeleteFunc(slices.Sorted(maps.Keys(store.objects)), func(key string) bool { return !strings.Contains(key, tailsSuffix) })
			for _, u := range store.uploads {
				left = append(left, "upload of "+u.key)
			}
			return slices.AppendSeq(left, maps.Keys(last.staged))
		},
		fail: func(*testing.T) func() {
			down.Store(true)
			return func() { down.Store(false) }
		},
	}
}

func TestFilesHoldEveryRecordOnceWhateverHappens(t *testing.T) {
	for name, newDestination := range backends {
		for _, suffix := range []string{"", ".tmp"} {
			t.Run(name+", suffix "+suffix, func(t *testing.T) {
				sinktest.Run(t, func(t *testing.T) sinktest.Target {
					d := newDestination(t)
					dir := filepath.Join(d.dir, "below", "it")
					return sinktest.Target{
						New: func(env sink.Env) (sink.Sink, error) {
							return file.NewLines(d.open(noFault), env.API(), dir, suffix, 25)
						},
						Read:  d.lines,
						Break: d.fail,
					}
				})
			})
		}
	}
}

// sinktest crashes a sink between its calls; this crashes the real kinds inside them,
// before and after each call of the backend and each commit.
func TestACrashAtAnyBackendCallLosesAndRepeatsNothing(t *testing.T) {
	var records []string
	for i := range 12 {
		records = append(records, fmt.Sprintf("record number %05d", i))
	}
	for name, newDestination := range backends {
		for kind, factory := range map[string]func(file.Open) api.Factory{"hdfs": file.HDFS, "file_roll": file.FileRoll} {
			t.Run(name+", "+kind, func(t *testing.T) {
				t.Parallel()
				for step, crashed := int64(1), true; crashed; step++ {
					d := newDestination(t)
					a := &crashingAgent{destination: d, factory: factory, records: records, settings: topologies.SettingsOf(kinds.Sink, kind, map[string]string{
						"hdfs.path": "file://" + d.dir, "hdfs.fileType": "DataStream", "hdfs.rollCount": "7", "sink.directory": d.dir,
					})}
					err := a.run(t.Context(), step)
					if crashed = errors.Is(err, errCrashed); crashed {
						err = a.run(t.Context(), 0)
					} else if step < 30 {
						t.Errorf("only %d steps were tried", step)
					}
					got, left := slices.Sorted(slices.Values(d.lines(t))), d.unpublished(t)
					if err != nil || !slices.Equal(got, records) || len(left) > 0 || len(a.world.state) > 0 {
						t.Fatalf("crash at step %d: error %v, records %q, unpublished %q, state %q", step, err, got, left, a.world.state)
					}
				}
			})
		}
	}
}

var errCrashed = errors.New("the process has crashed")

// crashingAgent is a durable channel and a store, which outlive the runs of a sink.
type crashingAgent struct {
	destination
	factory  func(file.Open) api.Factory
	settings topologies.Settings
	records  []string // not committed yet

	mu    sync.Mutex // the sink also commits from goroutines of its own
	world world
}

// run delivers the records and closes the sink. From step crashAt on, unless that is
// 0, nothing has an effect any more.
func (a *crashingAgent) run(ctx context.Context, crashAt int64) error {
	var steps atomic.Int64
	fault := faults(func() error {
		if crashAt > 0 && steps.Add(1) >= crashAt {
			return errCrashed
		}
		return nil
	})
	commit := func(state api.State, records int) error {
		return fault.around(func() error {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.world.merge(state)
			if records > 0 {
				a.records = a.records[records:]
			}
			return nil
		})
	}
	env := a.world.env(true).API()
	env.Keep = func(_ context.Context, state api.State) error { return commit(state, 0) }
	s, err := a.factory(func(at file.Location) (file.Backend, error) {
		b, err := a.open(fault)(at)
		return faultyBackend{b, fault}, err
	})(a.settings, env)
	if err != nil {
		return err
	}
	for len(a.records) > 0 && err == nil {
		err = deliverPair(ctx, s.(api.Durable), a.records[:2], commit)
	}
	if err != nil {
		s.(api.Abandoner).Abandon()
		return err
	}
	return errors.Join(s.Close(), fault())
}

func deliverPair(ctx context.Context, s api.Durable, records []string, commit func(api.State, int) error) error {
	if err := s.Deliver(ctx, batchOf(records...)); err != nil {
		return err
	}
	p := s.Pending()
	state, err := p.Sync()
	if err == nil {
		err = commit(state, len(records))
	}
	if err == nil {
		p.Committed()
	}
	return err
}

// faults returns an error at a step that fails.
type faults func() error

func (f faults) around(do func() error) error {
	if err := f(); err != nil {
		return err
	}
	return errors.Join(do(), f())
}

type faultyBackend struct {
	file.Backend
	fault faults
}

func (b faultyBackend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	if err := b.fault(); err != nil {
		return nil, err
	}
	w, err := b.Backend.Stage(ctx, rec)
	return faultyWriter{w, b.fault}, err
}

func (b faultyBackend) Publish(rec file.Record) error {
	return b.fault.around(func() error { return b.Backend.Publish(rec) })
}

func (b faultyBackend) Discard(rec file.Record) error {
	return b.fault.around(func() error { return b.Backend.Discard(rec) })
}

func (b faultyBackend) SyncNames() error { return b.fault.around(b.Backend.SyncNames) }

type faultyWriter struct {
	file.Writer
	fault faults
}

func (w faultyWriter) Write(ctx context.Context, p []byte) (n int, err error) {
	err = w.fault.around(func() (err error) {
		n, err = w.Writer.Write(ctx, p)
		return err
	})
	return n, err
}

func (w faultyWriter) Undo(length int64) error {
	return w.fault.around(func() error { return w.Writer.Undo(length) })
}

func (w faultyWriter) Sync(length int64) error {
	return w.fault.around(func() error { return w.Writer.Sync(length) })
}

// A renamed file is forgotten only when its new name is durable: after a power cut
// it might otherwise keep its in-use name for ever.
func TestARecordIsKeptUntilThePublishedNameIsSynced(t *testing.T) {
	w := &world{}
	var failing atomic.Bool
	s, err := file.NewLines(func(at file.Location) (file.Backend, error) {
		b, err := local.Open(at)
		return unsyncedNames{b, &failing}, err
	}, w.env(true).API(), t.TempDir(), ".tmp", 1)
	if err != nil {
		t.Fatal(err)
	}
	deliver(t, s, "one")
	w.commit(t, s)
	failing.Store(true)
	if err := s.Close(); !errors.Is(err, os.ErrDeadlineExceeded) || len(w.state) != 1 {
		t.Errorf("close: %v with state %q, want the error of SyncNames and the file's record", err, w.state)
	}
}

type unsyncedNames struct {
	file.Backend
	failing *atomic.Bool
}

func (b unsyncedNames) SyncNames() error {
	if b.failing.Load() {
		return os.ErrDeadlineExceeded
	}
	return b.Backend.SyncNames()
}

func TestTheStoredRecordOfALocalFileKeepsItsFormat(t *testing.T) {
	w, dir := crashed(t)
	want := regexp.MustCompile(`^\{"dir":"` + regexp.QuoteMeta(dir) +
		`","path":"lines-0000.tmp","final":"lines-0000","dev":\d+,"ino":\d+,"len":10,"head":\{"len":10,"crc":2476957727\}\}$`)
	if got := w.state["file/0"]; !want.Match(got) {
		t.Errorf("stored %s, want %s", got, want)
	}
}

func TestOnlyBackendsTouchOutputFiles(t *testing.T) {
	names, err := fs.Glob(os.DirFS("."), "*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("found %d files: %v", len(names), err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || name == "hdfs_settings.go" { // reads Hadoop's configuration
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range parsed.Imports {
			if slices.Contains([]string{`"os"`, `"syscall"`, `"golang.org/x/sys/unix"`}, i.Path.Value) {
				t.Errorf("%s imports %s: that belongs in a Backend", name, i.Path.Value)
			}
		}
	}
}
