package file_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// withDefaultFS gives this process a Hadoop installation, or none if fs is empty.
func withDefaultFS(t *testing.T, fs string) {
	home := t.TempDir()
	t.Setenv("FLUME_CONF_DIR", "")
	t.Setenv("HADOOP_CONF_DIR", "")
	t.Setenv("HADOOP_HOME", home)
	t.Setenv("HADOOP_USER_NAME", "flume")
	if fs == "" {
		return
	}
	xml := "<configuration>\n<property><name>fs.defaultFS</name><value>" + fs + "</value></property></configuration>"
	dir := filepath.Join(home, "etc", "hadoop")
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "core-site.xml"), []byte(xml), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// sinkAt makes an hdfs sink with a path and more properties, given in pairs.
func sinkAt(open file.Open, env api.Env, path string, more ...string) (api.Sink, error) {
	texts := map[string]string{"hdfs.path": path, "hdfs.fileType": "DataStream"}
	for pair := range slices.Chunk(more, 2) {
		texts[pair[0]] = pair[1]
	}
	return file.Schemes{"file": open, "hdfs": open, "s3a": open}.HDFS(topologies.SettingsOf(kinds.Sink, "hdfs", texts), env)
}

func TestAPathMeansWhatItMeansToHadoop(t *testing.T) {
	cwd, _ := os.Getwd()
	for _, c := range []struct {
		defaultFS, path, want string
		more                  []string
	}{
		{"", "/logs/%Y", "at /logs", nil},
		{"", "logs", "at " + cwd + "/logs", nil},
		{"file:///", "/logs", "at /logs", nil},
		{"hdfs://prod/", "/logs/%Y", "at hdfs://prod/logs", nil},
		{"hdfs://prod", "hdfs:///logs", "at hdfs://prod/logs", nil},
		{"hdfs://prod", "HDFS://nn:8020//a/../b?c#d/", "at hdfs://nn:8020/b?c#d", nil},
		{"hdfs://prod", "hdfs://[::1]:8020/a@b", "at hdfs://[::1]:8020/a@b", nil},
		{"hdfs://prod", "file:/logs", "at /logs", nil},
		{"nn:8020", "logs/%Y", "at hdfs://nn:8020/user/flume/logs", nil},
		{"hdfs://prod", "logs", "at hdfs://prod/user/svc/logs", []string{"hdfs.kerberosPrincipal", "svc/_HOST@REALM"}},
		{"hdfs://prod", "logs", "at hdfs://prod/user/alice/logs", []string{"hdfs.proxyUser", "alice"}},
		{"<broken", "file:///logs", "at /logs", nil},
		{"", "s3a://key:SECRET/a+b%2F@bucket/logs", "at s3a://bucket/logs with 11 secret bytes", nil},

		{"<broken", "/logs", "core-site.xml:2: invalid XML", nil},
		{"hdfs://${nn}", "/logs", "core-site.xml:2: fs.defaultFS: ${nn} is undefined", nil},
		{"viewfs://all", "/logs", "cannot write to viewfs://all: the supported schemes are file, hdfs, s3a", nil},
		{"", "hdfs:///logs", "it names no host", nil},
		{"hdfs://prod", "s3a:///logs", "write s3a://BUCKET/", nil},
		{"", "hdfs://%{cluster}:8020/logs", "cannot depend on an event", nil},
		{"", "s3a://key:SECRET@logs-%Y/x", "cannot depend on an event", nil},
		{"", "s3a://key:SECRET%{x}@bucket/x", "write it as %25", nil},
		{"", "s3a://key:SECRET/x", "want s3a://HOST[:PORT]/PATH", nil},
		{"", `"s3a://key:SECRET@bucket/x"`, "remove the quotes", nil},
		{"", "hdfs://nn:80200/logs", "between 1 and 65535", nil},
		{"", "hdfs://nn/a:b", "does not allow a colon", nil},
		{"", "hdfs://nn/a", "it needs hdfs.kerberosPrincipal", []string{"hdfs.kerberosKeytab", "/k"}},
		{"", "hdfs://nn/a", "is not a Kerberos principal", []string{"hdfs.kerberosPrincipal", "flume@"}},
	} {
		withDefaultFS(t, c.defaultFS)
		_, err := sinkAt(func(at file.Location) (file.Backend, error) {
			if at.URL != nil && at.URL.User != nil {
				secret, _ := at.URL.User.Password()
				return nil, fmt.Errorf("at %s%s with %d secret bytes", at.Store(), at.Dir, len(secret))
			}
			return nil, errors.New("at " + at.Store() + at.Dir)
		}, (&world{}).env(true), c.path, c.more...)
		got := fmt.Sprint(err)
		if !strings.Contains(got, c.want) || strings.HasPrefix(c.want, "at ") && !strings.HasSuffix(got, c.want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s with fs.defaultFS %q: %s, want %s", c.path, c.defaultFS, got, c.want)
		}
	}
}

// storesOnDisk stands in for remote stores. Each keeps its files in a directory of its own
// below root; a store called "gone" does not answer.
func storesOnDisk(root string) file.Open {
	return func(at file.Location) (file.Backend, error) {
		if at.URL == nil && at.Dir == "/" && !at.RecoverOnly {
			return nil, os.ErrPermission // as for any user but root
		}
		if at.URL == nil {
			return local.Open(at)
		}
		if at.URL.Host == "gone" {
			return nil, errors.New("connection refused")
		}
		mount := filepath.Join(root, at.URL.Host)
		at.Dir = mount + at.Dir
		b, err := local.Open(at)
		return mounted{b, mount}, err
	}
}

type mounted struct {
	file.Backend
	mount string
}

func (m mounted) moved(rec file.Record) file.Record {
	rec.Dir = m.mount + rec.Dir
	return rec
}

func (m mounted) Publish(rec file.Record) error { return m.Backend.Publish(m.moved(rec)) }

func (m mounted) Recover(rec file.Record) (file.Recovered, error) {
	return m.Backend.Recover(m.moved(rec))
}

// crashAt leaves a file at path with one committed line and one that is not.
func crashAt(t *testing.T, w *world, open file.Open, path string) {
	t.Helper()
	s, err := sinkAt(open, w.env(true), path)
	if err != nil {
		t.Fatal(err)
	}
	deliver(t, s, "committed")
	w.commit(t, s)
	deliver(t, s, "not committed")
	s.(api.Abandoner).Abandon()
}

func restartAt(t *testing.T, env api.Env, open file.Open, path string, more ...string) {
	t.Helper()
	s, err := sinkAt(open, env, path, more...)
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func expectPublished(t *testing.T, w *world, dir string) {
	t.Helper()
	names, _ := filepath.Glob(dir + "/*")
	if len(names) != 1 || strings.HasSuffix(names[0], ".tmp") || len(w.state) > 0 {
		t.Fatalf("files %q and state %q, want one published file and no state", names, w.state)
	}
	if text, err := os.ReadFile(names[0]); string(text) != "committed\n" {
		t.Errorf("the file holds %q (%v), want only the committed line", text, err)
	}
}

// The record of a local file is that of the last release, which wrote such a path locally.
func TestLocalFilesAreRecoveredWhenThePathHasComeToMeanHDFS(t *testing.T) {
	w, dir, open := &world{}, t.TempDir(), storesOnDisk(t.TempDir())
	withDefaultFS(t, "")
	crashAt(t, w, open, dir)
	withDefaultFS(t, "hdfs://prod")
	restartAt(t, w.env(true), open, dir)
	expectPublished(t, w, dir)
}

func TestFilesAreRecoveredInTheStoreOfAnEarlierPath(t *testing.T) {
	withDefaultFS(t, "")
	w, root := &world{}, t.TempDir()
	crashAt(t, w, storesOnDisk(root), "s3a://key:SECRET@old/logs")
	state := w.state["file/0"]
	if !bytes.Contains(state, []byte(`"store":"s3a://old"`)) {
		t.Fatalf("record %s, want its store without credentials", state)
	}

	var log bytes.Buffer
	w.state["file/0"] = bytes.Replace(state, []byte("//old"), []byte("//gone"), 1)
	env := w.env(true)
	env.Log = slog.New(slog.NewTextHandler(&log, nil))
	restartAt(t, env, storesOnDisk(root), "s3a://key:SECRET@new/logs")
	if got := log.String(); len(w.state) != 1 || !strings.Contains(got, "connection refused") || strings.Contains(got, "SECRET") {
		t.Errorf("with the old store down: state %q, want the record kept, and an error without secrets in the log:\n%s", w.state, got)
	}

	w.state["file/0"] = state
	restartAt(t, w.env(true), storesOnDisk(root), "hdfs://new/logs")
	expectPublished(t, w, root+"/old/logs")
}

type namesBackend struct {
	file.Backend
	staged *[]string
}

func (b namesBackend) Stage(_ context.Context, rec *file.Record) (file.Writer, error) {
	*b.staged = append(*b.staged, rec.Final)
	return nil, errors.New("only the name is wanted")
}

func TestHeadersStayBelowThePathAndAreLegalInHDFS(t *testing.T) {
	withDefaultFS(t, "")
	var staged []string
	s, err := sinkAt(func(at file.Location) (file.Backend, error) {
		b, err := storesOnDisk(t.TempDir())(at)
		return namesBackend{b, &staged}, err
	}, (&world{}).env(true), "hdfs://nn/logs/%{h}", "pathHeaderAllowSlash", "true")
	if err != nil {
		t.Fatal(err)
	}
	defer s.(api.Abandoner).Abandon()
	for value, want := range map[string]string{"../../x": "__/__/x/", "/abs": "abs/", "h:80": "h_80/", "a/.Snapshot": "a/_Snapshot/", ".reserved/raw": "_reserved/raw/"} {
		batch := batchOf("body")
		batch.Views[0].Slab.SetHeader(0, "h", []byte(value))
		staged = nil
		if err := s.Deliver(t.Context(), batch); len(staged) != 1 || !strings.HasPrefix(staged[0], want+"FlumeData.") {
			t.Errorf("header %q: staged %q (%v), want a file in %s", value, staged, err, want)
		}
	}
}

type busyBackend struct {
	file.Backend
	tries *atomic.Int64
}

func (b busyBackend) Publish(rec file.Record) error {
	if b.tries.Add(1) <= 3 {
		return file.ErrBusy
	}
	return b.Backend.Publish(rec)
}

func TestABusyFileIsPublishedSoonWhateverTheRetrySettings(t *testing.T) {
	for _, closing := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, dir := &world{}, t.TempDir()
			crashAt(t, w, local.Open, "file://"+dir)
			var tries atomic.Int64
			s, err := sinkAt(func(at file.Location) (file.Backend, error) {
				b, err := local.Open(at)
				return busyBackend{b, &tries}, err
			}, w.env(true), "file://"+dir, "hdfs.closeTries", "1")
			if err != nil {
				t.Fatal(err)
			}
			if !closing {
				if time.Sleep(5 * time.Second); tries.Load() != 4 {
					t.Errorf("%d tries in five seconds, want 4", tries.Load())
				}
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			expectPublished(t, w, dir)
		})
	}
}

// lateBackend finds no file at the recovery, as if its creation were still on its way.
type lateBackend struct{ file.Backend }

func (lateBackend) Recover(file.Record) (file.Recovered, error) { return file.Recovered{}, nil }
func (lateBackend) CreateWindow() time.Duration                 { return 30 * time.Second }

func TestAFileThatIsCreatedAfterItsRecoveryIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := &world{}, t.TempDir()
		start := func() api.Sink {
			s, err := sinkAt(func(at file.Location) (file.Backend, error) {
				b, err := local.Open(at)
				return lateBackend{b}, err
			}, w.env(true), "file://"+dir)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		expectFilesAfter := func(wait time.Duration, want int) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			if names, _ := filepath.Glob(dir + "/*"); len(names) != want {
				t.Fatalf("files %q, want %d", names, want)
			}
		}
		s := start()
		deliver(t, s, "not committed")
		s.(api.Abandoner).Abandon()

		s = start() // killed in its turn, before the wait is over
		expectFilesAfter(29*time.Second, 1)
		s.(api.Abandoner).Abandon()

		s = start()
		expectFilesAfter(31*time.Second, 0)
		if err := s.Close(); err != nil || len(w.state) > 0 {
			t.Errorf("state %q is left: %v", w.state, err)
		}
	})
}
