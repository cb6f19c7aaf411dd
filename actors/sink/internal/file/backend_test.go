package file_test

import (
	"errors"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Remote backends run the suite from their own packages.
func TestBackendsPassTheCrashSuite(t *testing.T) {
	tier.Slow(t)
	for name, open := range map[string]func(*testing.T) backendtest.Destination{"local": localDestination, "object store": objectDestination} {
		t.Run(name, func(t *testing.T) {
			backendtest.Run(t, open)
			t.Run("file_roll", func(t *testing.T) { backendtest.CrashAtEveryCall(t, open, "file_roll") })
		})
	}
}

func localDestination(t *testing.T) backendtest.Destination {
	dir := t.TempDir()
	return backendtest.Destination{
		Dir:   dir,
		Open:  func(func() error) file.Open { return local.Open },
		Files: func(t *testing.T) [][]byte { return backendtest.ReadFiles(t, os.DirFS(dir)) },
		Unpublished: func(t *testing.T) []string {
			// A crash before a file's record is committed leaves it empty.
			return slices.DeleteFunc(listing(t, dir), func(f string) bool { return !strings.Contains(f, ".tmp:") || strings.HasSuffix(f, ":0") })
		},
		Break: func(t *testing.T) func() { return sinktest.LimitFiles(t, 1000) },
	}
}

func objectDestination(*testing.T) backendtest.Destination {
	store := newObjectStore()
	var down atomic.Bool
	var last *objectBackend
	return backendtest.Destination{
		Dir: "/bucket",
		Open: func(fault func() error) file.Open {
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
		Files: func(*testing.T) [][]byte {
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
			return slices.Collect(maps.Values(files))
		},
		Unpublished: func(*testing.T) []string {
			store.mu.Lock()
			defer store.mu.Unlock()
			left := slices.DeleteFunc(slices.Sorted(maps.Keys(store.objects)), func(key string) bool { return !strings.Contains(key, tailsSuffix) })
			for _, u := range store.uploads {
				left = append(left, "upload of "+u.key)
			}
			return slices.AppendSeq(left, maps.Keys(last.staged))
		},
		Break: func(*testing.T) func() {
			down.Store(true)
			return func() { down.Store(false) }
		},
	}
}

// A renamed file is forgotten only when its new name is durable: after a power cut
// it might otherwise keep its in-use name for ever.
func TestARecordIsKeptUntilThePublishedNameIsSynced(t *testing.T) {
	w := &world{}
	var failing atomic.Bool
	s, err := file.NewLines(func(at file.Location) (file.Backend, error) {
		b, err := local.Open(at)
		return unsyncedNames{b, &failing}, err
	}, w.env(true), t.TempDir(), ".tmp", 1)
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
