//go:build long

package hdfs_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/actors/sink/internal/file/hdfs"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	client "github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/hdfs/hdfstest"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store is an empty directory in a real HDFS.
type store struct {
	*hdfstest.Cluster
	dir    string
	client *client.Client
}

func newStore(t *testing.T, cluster *hdfstest.Cluster) store {
	return store{cluster, hdfstest.NewDir(), cluster.Client(t, nil)}
}

func (s store) locate(at file.Location) file.Location {
	at.URL, at.Hadoop, at.Timeout = &url.URL{Scheme: "hdfs", Host: s.Authority}, s.Conf, 30*time.Second
	at.Auth.User = "hdfs"
	return at
}

func (s store) open(t *testing.T) file.Backend {
	b, err := hdfs.Open(s.locate(file.Location{Dir: s.dir, Replays: true, Log: slog.New(slog.DiscardHandler)}))
	must(t, err)
	t.Cleanup(b.Close)
	return b
}

func (s store) stage(t *testing.T, b file.Backend, name, final, content string) (file.Record, file.Writer) {
	t.Helper()
	rec := file.Record{Dir: s.dir, Path: name, Final: final, Length: int64(len(content))}
	w, err := b.Stage(t.Context(), &rec)
	must(t, err)
	if content != "" {
		write(t, w, content)
		must(t, w.Sync(rec.Length))
	}
	return rec, w
}

func write(t *testing.T, w file.Writer, content string) {
	t.Helper()
	_, err := w.Write(t.Context(), []byte(content))
	must(t, err)
}

func (s store) expect(t *testing.T, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for name, content := range hdfstest.Files(t, s.client, s.dir) {
		got[strings.TrimPrefix(name, s.dir+"/")] = string(content)
	}
	if !maps.Equal(got, want) {
		t.Errorf("the directory holds %.40q, want %.40q", got, want)
	}
}

func TestWithRealHDFS(t *testing.T) { testWithPeer(t, "hdfs", "SLUICE_PEER_HDFS") }

func TestWithHadoopThatCannotTruncate(t *testing.T) {
	testWithPeer(t, "hdfs-2.6", "SLUICE_PEER_HDFS_2_6")
}

func testWithPeer(t *testing.T, name, variable string) {
	tier.Full(t)
	peer := peers.Start(t, name)
	t.Setenv(variable, peer.Dir) // for the suite's child processes
	cluster := hdfstest.Connect(t, peer, peer.Values)
	for _, test := range []struct {
		name string
		run  func(*testing.T, store)
	}{
		{"taken names are left alone", takenNames},
		{"undone bytes are not published", undoneBytes},
		{"a recovery can be repeated", repeatedRecovery},
		{"an old record truncates no newer events", oldRecords},
		{"refused folders are told from an outage", refusedFolders},
		{"a quota fails the first write", quota},
		{"a deleted file is noticed", deletedFile},
		{"Verify leaves nothing behind", verify},
		{"orphans are adopted", orphans},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, newStore(t, cluster)) })
	}
	t.Run("crash suite", func(t *testing.T) {
		open := func(t *testing.T) backendtest.Destination { return newStore(t, cluster).destination() }
		if name != "hdfs" { // the rest takes minutes, and does not depend on the version
			backendtest.CrashAtEveryCall(t, open, "hdfs")
			return
		}
		backendtest.Run(t, open)
		t.Run("repack", func(t *testing.T) { backendtest.RepackAtEveryCall(t, open, "hdfs", false) })
		t.Run("repack in place", func(t *testing.T) { backendtest.RepackAtEveryCall(t, open, "hdfs", true) })
		t.Run("widen", func(t *testing.T) { backendtest.WidenAtEveryCall(t, open, false) })
		t.Run("parquet", func(t *testing.T) { backendtest.ParquetCrashAtEveryCall(t, open, "hdfs") })
	})
}

func (s store) destination() backendtest.Destination {
	var last *crashable
	return backendtest.Destination{
		Dir: s.dir,
		Open: func(fault func() error) file.Open {
			return func(at file.Location) (file.Backend, error) {
				b, err := hdfs.Open(s.locate(at))
				last = &crashable{Backend: b, Replacer: b.(file.Replacer), Store: b.(published.Store), fault: fault}
				return last, err
			}
		},
		Files: func(t *testing.T) [][]byte {
			last.closeAll() // the length of an open file is not known
			return slices.Collect(maps.Values(hdfstest.Files(t, s.client, s.dir)))
		},
		Unpublished: func(t *testing.T) (names []string) {
			hdfstest.Walk(t, s.client, s.dir, func(name string) {
				hasData, err := s.client.HasBlocks(t.Context(), name)
				must(t, err)
				closed, err := s.client.IsClosed(t.Context(), name)
				must(t, err)
				// A crash before a file's record is committed leaves it empty, for AdoptOrphans.
				if hasData && (!closed || strings.HasSuffix(name, ".tmp") || path.Base(name)[0] == '.') {
					names = append(names, name)
				}
			})
			return names
		},
		Break: func(t *testing.T) func() {
			s.Hadoop(t, "dfsadmin", "-safemode", "enter")
			return func() { s.Hadoop(t, "dfsadmin", "-safemode", "leave") }
		},
	}
}

// crashable is a backend that, once its process has crashed, does not complete its files.
type crashable struct {
	file.Backend
	file.Replacer
	published.Store
	fault func() error

	mu      sync.Mutex
	writers []file.Writer
}

type crashableWriter struct {
	file.Writer
	fault func() error
}

func (b *crashable) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	w, err := b.Backend.Stage(ctx, rec)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.writers = append(b.writers, w)
	return crashableWriter{w, b.fault}, nil
}

func (b *crashable) closeAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range b.writers {
		_ = w.Close() // most are closed already
	}
}

func (w crashableWriter) Close() error {
	if err := w.fault(); err != nil {
		return err
	}
	return w.Writer.Close()
}

func takenNames(t *testing.T, s store) {
	b, other := s.open(t), s.open(t)
	rec, w := s.stage(t, b, "_in/a.tmp", "a", "ours")
	must(t, w.Close())
	_, w = s.stage(t, other, "a", "a", "theirs")
	must(t, w.Close())
	for _, taken := range []file.Record{{Dir: s.dir, Path: "_in/a.tmp", Final: "b"}, {Dir: s.dir, Path: "b.tmp", Final: "a"}} {
		if _, err := b.Stage(t.Context(), &taken); !errors.Is(err, file.ErrNameTaken) {
			t.Errorf("stage %s as %s: %v, want ErrNameTaken", taken.Path, taken.Final, err)
		}
	}
	must(t, b.Publish(rec))

	// Another file takes the in-use name: the old record does not apply to it.
	_, w = s.stage(t, other, "_in/a.tmp", "c", "a longer stranger")
	must(t, b.Publish(rec))
	must(t, b.Discard(rec))
	if found, err := b.Recover(rec); found.Path != "" || err != nil {
		t.Errorf("recovered %+v, %v; want nothing", found, err)
	}
	must(t, w.Close())
	s.expect(t, map[string]string{"a": "theirs", "a.1": "ours", "_in/a.tmp": "a longer stranger"})
}

func undoneBytes(t *testing.T, s store) {
	b := s.open(t)
	for _, f := range []struct {
		name, final string
		undone      int
	}{{"unsent.tmp", "unsent", 10}, {"sent.tmp", "sent", 1 << 20}, {"in-place", "in-place", 1 << 20}} {
		rec, w := s.stage(t, b, f.name, f.final, "synced,")
		write(t, w, "kept")
		write(t, w, strings.Repeat("x", f.undone))
		rec.Length += 4
		must(t, w.Undo(rec.Length))
		must(t, w.Sync(rec.Length))
		must(t, w.Close())
		if f.name != f.final {
			must(t, b.Publish(rec))
		}
	}
	s.expect(t, map[string]string{"unsent": "synced,kept", "sent": "synced,kept", "in-place": "synced,kept"})
}

func quota(t *testing.T, s store) {
	b := s.open(t)
	rec, w := s.stage(t, b, "a.tmp", "a", "")
	s.Hadoop(t, "dfsadmin", "-setSpaceQuota", "1m", s.dir)
	if _, err := w.Write(t.Context(), []byte("x")); !errors.Is(err, api.ErrUnavailable) || !errors.Is(err, client.ErrQuota) {
		t.Errorf("write: %v, want an unavailable destination that names the quota", err)
	}
	_ = w.Close()
	must(t, b.Discard(rec))
	if err := b.(file.Verifier).Verify(t.Context()); !errors.Is(err, client.ErrQuota) {
		t.Errorf("verify: %v, want the quota", err)
	}
	s.expect(t, nil)
}

func deletedFile(t *testing.T, s store) {
	_, w := s.stage(t, s.open(t), "a.tmp", "a", "x")
	must(t, s.client.Remove(t.Context(), s.dir+"/a.tmp"))
	<-time.After(11 * time.Second) // until the next report of its length
	_, err := w.Write(t.Context(), []byte("y"))
	if err == nil {
		err = w.Sync(2)
	}
	if !errors.Is(err, api.ErrUnavailable) || !w.Deleted() {
		t.Errorf("sync: %v, deleted %v; want an unavailable destination", err, w.Deleted())
	}
}

func verify(t *testing.T, s store) {
	parent := s.dir
	must(t, s.client.MkdirAll(t.Context(), parent))
	s.dir += "/not/yet"
	must(t, s.open(t).(file.Verifier).Verify(t.Context()))
	must(t, s.client.List(t.Context(), parent, func(info client.FileInfo) error { return errors.New("left behind: " + info.Name) }))

	at := s.locate(file.Location{Dir: s.dir, Log: slog.New(slog.DiscardHandler)})
	at.Auth.User = "bob"
	b, err := hdfs.Open(at)
	must(t, err)
	defer b.Close()
	if err := b.(file.Verifier).Verify(t.Context()); !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "; let user bob") {
		t.Errorf("verify as bob: %v", err)
	}
}

func orphans(t *testing.T, s store) {
	dead, live, adopter := s.open(t), s.open(t), s.open(t)
	s.stage(t, dead, "day/open.tmp", "day/open", "was open")
	s.stage(t, dead, "day/empty.tmp", "day/empty", "")
	s.stage(t, dead, "foreign.part", "foreign", "not of this sink")
	_, w := s.stage(t, dead, "closed.tmp", "closed", "was closed")
	must(t, w.Close())
	dead.Close()
	_, theirs := s.stage(t, live, "live.tmp", "live", "being written")
	_, own := s.stage(t, adopter, "own.tmp", "own", "")

	adopter.(file.OrphanAdopter).AdoptOrphans(t.Context(), func(name string) string {
		if final, ok := strings.CutSuffix(name, ".tmp"); ok {
			return final
		}
		return ""
	}, time.Now())
	write(t, theirs, " still")
	write(t, own, "ours")
	must(t, errors.Join(theirs.Close(), own.Close()))
	s.expect(t, map[string]string{
		"day/open": "was open", "closed": "was closed", "foreign.part": "not of this sink", "live.tmp": "being written still", "own.tmp": "ours",
	})
}

func repeatedRecovery(t *testing.T, s store) {
	killed := s.open(t)
	rec, w := s.stage(t, killed, "a.tmp", "a", "committed\n")
	rec.Head = file.HeadOf([]byte("committed\n"))
	write(t, w, "not committed\n")
	must(t, w.Sync(24))
	killed.Close()
	for _, dropped := range []int64{14, 0} {
		got, err := s.open(t).Recover(rec)
		if want := (file.Recovered{Path: "a.tmp", Size: 10, Dropped: dropped}); err != nil || got != want {
			t.Fatalf("Recover = %+v, %v; want %+v", got, err, want)
		}
	}
	must(t, s.open(t).Publish(rec))
	s.expect(t, map[string]string{"a": "committed\n"})
}

func refusedFolders(t *testing.T, s store) {
	must(t, s.client.MkdirAll(t.Context(), s.dir+"/closed"))
	_, w := s.stage(t, s.open(t), "file", "file", "")
	must(t, w.Close())
	at := s.locate(file.Location{Dir: s.dir, Log: slog.New(slog.DiscardHandler)})
	at.Auth.User = "alice"
	b, err := hdfs.Open(at)
	must(t, err)
	defer b.Close()
	screener, names := b.(file.Screener), []string{"closed/x/f", "file/f", "file/x/f", "a:b/f"}
	if _, err := screener.Screen(t.Context(), names); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a user who may write nowhere: got %v, want an outage", err)
	}
	s.Hadoop(t, "dfs", "-chown", "alice", s.dir)
	got, err := screener.Screen(t.Context(), names)
	if err != nil || slices.Index(got, nil) != 3 {
		t.Errorf("Screen = %v, %v; want all refused but the last", got, err)
	}
}

func oldRecords(t *testing.T, s store) {
	s.expect(t, backendtest.RecoverFromOldRecords(t, s.open(t), s.dir))
	backendtest.RecoverBeforeTheMark(t, hdfs.Open, s.locate(file.Location{Dir: s.dir}))
}
