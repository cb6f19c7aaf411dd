package file_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestALakeIsWidenedAfterACrashAtAnyCall(t *testing.T) {
	tier.Slow(t)
	t.Run("file channel", func(t *testing.T) { backendtest.WidenAtEveryCall(t, localDestination, false) })
	t.Run("topic channel", func(t *testing.T) { backendtest.WidenAtEveryCall(t, localDestination, true) })
}

// testLake is a directory with the runs of one sink for plain JSON. It needs a synctest bubble.
type testLake struct {
	*world
	t        *testing.T
	dir      string
	settings map[string]string
	// beforeReplace runs when a copy is written, and deny is the error of listings.
	beforeReplace func(ctx context.Context, name, copyName string) error
	deny          atomic.Bool

	sink    api.Sink
	env     api.Env
	letters []string
}

func inLake(t *testing.T, settings map[string]string, test func(t *testing.T, l *testLake)) {
	synctest.Test(t, func(t *testing.T) { test(t, newLake(t, t.TempDir(), settings)) })
}

// newLake takes an hdfs.path below dir.
func newLake(t *testing.T, dir string, settings map[string]string) *testLake {
	l := &testLake{world: &world{}, t: t, dir: dir}
	// Pooled zstd encoders cannot enter a bubble.
	l.settings = map[string]string{"serializer.schema": "-", "serializer.compression": "snappy", "hdfs.rollCount": "0", "hdfs.rollSize": "0", "hdfs.useLocalTimeStamp": "true"}
	maps.Copy(l.settings, settings)
	l.settings["hdfs.path"] = "file://" + dir + "/" + settings["hdfs.path"]
	t.Cleanup(l.kill)
	l.start()
	return l
}

type hookedStore struct {
	file.Backend
	file.Rereader
	published.Store
	lake *testLake
}

func (s hookedStore) List(ctx context.Context, dir string, visit func(string, bool) error) error {
	if s.lake.deny.Load() {
		return fs.ErrPermission
	}
	return s.Store.List(ctx, dir, visit)
}

func (s hookedStore) OpenPublished(ctx context.Context, name string) (published.File, error) {
	f, err := s.Store.OpenPublished(ctx, name)
	return hookedFile{f, s.lake, name}, err
}

type hookedFile struct {
	published.File
	lake *testLake
	name string
}

func (f hookedFile) Replace(ctx context.Context, copyName string, write func(io.Writer) error) error {
	return f.File.Replace(ctx, copyName, func(dst io.Writer) error {
		err := write(dst)
		if hook := f.lake.beforeReplace; err == nil && hook != nil {
			err = hook(ctx, filepath.Join(f.lake.dir, f.name), filepath.Join(f.lake.dir, copyName))
		}
		return err
	})
}

func (l *testLake) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *testLake) start() {
	l.t.Helper()
	l.env = l.world.env(true)
	l.env.DeadLetter = func(_ *record.Slab, _ int, _, reason string) { l.letters = append(l.letters, reason) }
	var err error
	l.sink, err = file.HDFS(func(at file.Location) (file.Backend, error) {
		b, err := local.Open(at)
		return hookedStore{b, b.(file.Rereader), b.(published.Store), l}, err
	})(parquetSettings(l.dir, l.settings), l.env)
	l.must(err)
}

func (l *testLake) kill() {
	if l.sink != nil {
		l.sink.(api.Abandoner).Abandon()
	}
	l.sink = nil
}

// restart publishes all files.
func (l *testLake) restart() {
	l.t.Helper()
	l.must(l.sink.Close())
	l.start()
}

// offer delivers a batch as the sink actor does.
func (l *testLake) offer(batch *api.Batch) error {
	err := l.sink.Deliver(l.t.Context(), batch)
	if errors.Is(err, private.ErrCommitFirst) {
		l.commit(l.t, l.sink)
		err = l.sink.Deliver(l.t.Context(), batch)
	}
	return err
}

// publish takes bodies, each of which may follow "NAME=VALUE " for a header.
func (l *testLake) publish(records ...string) {
	l.t.Helper()
	slab := record.NewSlab(0)
	for i, text := range records {
		start := strings.IndexByte(text, '{')
		slab.Append([]byte(text[start:]))
		for header := range strings.FieldsSeq(text[:start]) {
			name, value, _ := strings.Cut(header, "=")
			slab.SetHeader(i, name, []byte(value))
		}
	}
	l.must(l.offer(&api.Batch{Views: []record.View{slab.View()}}))
	l.commit(l.t, l.sink)
	l.restart()
}

func (l *testLake) glob(pattern string) []string {
	names, err := filepath.Glob(filepath.Join(l.dir, pattern))
	l.must(err)
	return names
}

// expect takes "TYPES: VALUES" of the column n in the files that match.
func (l *testLake) expect(pattern, want string) {
	l.t.Helper()
	var files [][]byte
	for _, name := range l.glob(pattern) {
		content, err := os.ReadFile(name)
		l.must(err)
		files = append(files, content)
	}
	values, types := backendtest.Values(l.t, files, "n")
	if got := strings.Join(types, " ") + ": " + strings.Join(values, " "); got != want {
		l.t.Errorf("%s has %q, want %q", pattern, got, want)
	}
}

// expectHealth looks at the sink's problem and its board. "" wants nothing there.
func (l *testLake) expectHealth(want string) {
	l.t.Helper()
	var got string
	if p := l.sink.(api.ProblemReporter).Problem(); p != nil {
		got = p.Reason
	}
	for _, status := range l.env.Counters.Tables.List() {
		got += status.Progress + status.Warning
	}
	if !strings.Contains(got, want) || want == "" && got != "" {
		l.t.Errorf("health says %q, want %q", got, want)
	}
}

func TestOpenAndPublishedFilesAreWidenedBeforeTheFirstWiderRow(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		old := l.glob("*.parquet")[0]
		l.must(os.Chmod(old, 0o640))
		deliver(t, l.sink, `{"n":2}`) // neither committed nor closed
		began := time.Now()
		l.must(l.offer(batchOf(`{"n":3}`, `{"n":0.5}`)))
		l.expect("*.parquet", "double: 1 2")
		l.expectHealth("")
		if took := time.Since(began); took > 0 {
			t.Errorf("the sink has waited for a timer of %v", took)
		}
		l.commit(t, l.sink)
		l.restart()
		l.expect("*", "double: 0.5 1 2 3")
		if info, err := os.Stat(old); err != nil || info.Mode().Perm() != 0o640 || len(l.glob(".*")) > 0 {
			t.Errorf("the old file is %v, %v; hidden files: %q", info, err, l.glob(".*"))
		}
	})
}

// A memory channel commits a source's batch only as a whole.
func TestWiderFilesAreWithheldWhileNarrowerOnesAwaitTheirCommit(t *testing.T) {
	inLake(t, map[string]string{"hdfs.rollCount": "1"}, func(t *testing.T, l *testLake) {
		deliver(t, l.sink, `{"n":1}`)
		wide := batchOf(`{"n":0.5}`, `{"n":1.5}`)
		wide.First = -1
		if err := l.sink.Deliver(t.Context(), wide); !errors.Is(err, private.ErrCommitFirst) {
			t.Fatalf("got %v, want a request to commit", err)
		}
		parked := l.sink.(api.Durable).Pending()
		state, err := parked.Sync()
		l.must(err)
		l.must(l.sink.Deliver(t.Context(), wide))
		l.commit(t, l.sink)
		time.Sleep(time.Minute)
		l.expect("*.parquet", ": ")

		l.merge(state)
		parked.Committed()
		synctest.Wait()
		l.expect("*.parquet", "double: 0.5 1")
	})
}

func TestOnlyTheFilesOfTheTableAreRewritten(t *testing.T) {
	for _, test := range []struct {
		path, prefix, own, alsoOwn, other string
		files, otherFiles                 string
	}{
		{"%{topic}/day=%Y-%m-%d", "f", "topic=a", "topic=a", "topic=ab", "a/*/*", "ab/*/*"},
		{"%Y/%{app}/c=%{c}", "f", "app=a c=x", "app=a c=y/z", "app=a/b c=x", "*/a/c=*/*", "*/a/b/*/*"},
		{"%{app}/%{pod}", "f", "app=a/b pod=c", "app=a pod=b/c", "app=a pod=b", "a/b/c/f*", "a/b/f*"},
		{"topic=%{topic}", "%{host}", "topic=a:b host=x", "topic=a:b host=y", "topic=a host=x", "topic=a%3Ab/*", "topic=a/*"},
		{"%{body.kind}", "f", "", "", "body.kind=other", "k/*", "other/*"},
	} {
		inLake(t, map[string]string{"hdfs.path": test.path, "hdfs.filePrefix": test.prefix}, func(t *testing.T, l *testLake) {
			l.publish(test.own+` {"n":1,"kind":"k"}`, test.alsoOwn+` {"n":2,"kind":"k"}`, test.other+` {"n":3,"kind":"k"}`)
			l.publish(test.own + ` {"n":0.5,"kind":"k"}`)
			l.expect(test.files, "double: 0.5 1 2")
			l.expect(test.otherFiles, "long: 3")
		})
	}
}

func TestTheFilesOfAnotherSinkAreLeftAlone(t *testing.T) {
	inLake(t, map[string]string{"hdfs.path": "%Y", "hdfs.filePrefix": "log"}, func(t *testing.T, l *testLake) {
		for path, prefix := range map[string]string{"%Y": "log2", "other": "log", "%Y/%m": "log"} {
			newLake(t, l.dir, map[string]string{"hdfs.path": path, "hdfs.filePrefix": prefix}).publish(`{"n":3}`)
		}
		l.publish(`{"n":1}`)
		l.publish(`{"n":0.5}`)
		l.expect("2*/log-*", "double: 0.5 1")
		for _, pattern := range []string{"2*/log2-*", "other/*", "2*/0*/*"} {
			l.expect(pattern, "long: 3")
		}
	})
}

func TestALakeAboveTheLimitMakesADeadLetterAndSaysWhy(t *testing.T) {
	inLake(t, map[string]string{"serializer.maxRewriteBytes": "10"}, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		l.must(l.offer(batchOf(`{"n":0.5}`, `{"n":2}`)))
		if len(l.letters) != 1 || !strings.Contains(l.letters[0], "field n: ") {
			t.Errorf("dead letters %q", l.letters)
		}
		l.expectHealth("serializer.maxRewriteBytes is 10; raise it")
		l.commit(t, l.sink)
		l.restart()
		l.expect("*", "long: 1 2")
	})
}

func TestARedriveWidensOnceAForeignFileIsGone(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		content, err := os.ReadFile(l.glob("*.parquet")[0])
		l.must(err)
		foreign := filepath.Join(l.dir, "FlumeData-01234567.1700000000000-abcdefgh.parquet")
		l.must(os.WriteFile(foreign, bytes.ReplaceAll(content, []byte("sluice version"), []byte("others version")), 0o644))
		l.must(l.offer(batchOf(`{"n":0.5}`)))
		l.expectHealth("move that file out of the lake")

		l.must(os.Remove(foreign))
		letter := batchOf(`{"n":0.5}`)
		letter.Origin = rewrite.LettersOrigin + "t/0"
		l.must(l.offer(letter))
		if len(l.letters) != 1 {
			t.Errorf("dead letters %q, want only the first", l.letters)
		}
		l.commit(t, l.sink)
		l.restart()
		l.expect("*", "double: 0.5 1")
	})
}

func TestTheTableWaitsForPermissionAndForADamagedFileToGo(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.deny.Store(true)
		l.publish(`{"n":1}`) // writing needs no more
		expect := func(remedy string) {
			t.Helper()
			if err := l.offer(batchOf(`{"n":0.5}`)); err == nil || !strings.Contains(err.Error(), remedy) || len(l.letters) > 0 {
				t.Errorf("got %v and the dead letters %q, want %q", err, l.letters, remedy)
			}
		}
		expect("let the sink list, read and replace")
		l.must(l.sink.(api.Verifier).Verify(t.Context()))
		if checked, _ := l.sink.(api.PartialVerifier).Verified(); !strings.Contains(checked, "may not list or read the lake") {
			t.Errorf("validate --connect says %q", checked)
		}
		l.deny.Store(false)
		damaged := filepath.Join(l.dir, "FlumeData-01234567.1700000000000-abcdefgh.parquet")
		l.must(os.WriteFile(damaged, []byte("PAR1 and no more than that"), 0o644))
		expect("restore that file, or move it out of the lake")
		l.must(os.Remove(damaged))
		l.publish(`{"n":0.5}`)
		l.expect("*", "double: 0.5 1")
	})
}

func TestAFileThatIsDeletedDuringItsRewriteStaysAway(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		l.beforeReplace = func(_ context.Context, name, _ string) error { return os.Remove(name) }
		l.publish(`{"n":0.5}`)
		l.expect("*", "double: 0.5")
	})
}

// interrupt has a rewrite replace all files but the first of the lake, and then kills the sink.
func (l *testLake) interrupt(body string) {
	var leftover string
	first := l.glob("*.parquet")[0]
	l.beforeReplace = func(ctx context.Context, name, copyName string) error {
		if name == first {
			leftover = copyName
			<-ctx.Done()
		}
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Hour)
	defer cancel()
	if err := l.sink.Deliver(ctx, batchOf(body)); !errors.Is(err, context.DeadlineExceeded) {
		l.t.Fatalf("got %v, want the table to wait", err)
	}
	l.expectHealth("waits while its files are rewritten (n from long to double): 1 of 2 files")
	l.kill()
	l.beforeReplace = nil
	l.must(os.WriteFile(leftover, []byte("PAR"), 0o644))
}

func TestARestartFinishesARewriteWithoutARecord(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		time.Sleep(time.Second)
		l.publish(`{"n":2}`)
		l.interrupt(`{"n":0.5}`)
		l.expect("*.parquet", "double long: 1 2")
		l.start()
		synctest.Wait()
		l.expect("*.parquet", "double: 1 2")
		if left := l.glob(".*"); len(left) > 0 {
			t.Errorf("left %q", left)
		}
		l.expectHealth("")
	})
}

func TestALakeStaysReadableAfterItsStateIsRestoredOrLost(t *testing.T) {
	for name, test := range map[string]struct {
		before, after []string
		lost          bool
		want          string
	}{
		"restored, a narrower value":  {[]string{`{"n":0.5}`}, []string{`{"n":2}`}, false, "double: 0.5 1 2"},
		"restored, a less wide value": {[]string{`{"n":"1.10x"}`, `{"n":"1.10"}`}, []string{`{"n":0.5}`}, false, "text: 0.5 1 1.10 1.10x"},
		"lost, a narrower value":      {[]string{`{"n":"x"}`}, []string{`{"n":2}`}, true, "text: 1 2 x"},
		"lost, a wider value":         {nil, []string{`{"n":0.5}`}, true, "double: 0.5 1"},
		"lost, a later column":        {[]string{`{"n":0.5}`}, []string{`{"m":0}`, `{"n":2}`}, true, "double: 0.5 1 2"},
	} {
		t.Run(name, func(t *testing.T) {
			inLake(t, nil, func(t *testing.T, l *testLake) {
				l.publish(`{"n":1}`)
				backup := maps.Clone(l.state)
				for _, body := range test.before {
					l.publish(body)
				}
				l.kill()
				if l.state = backup; test.lost {
					l.state = nil
				}
				l.start()
				for _, body := range test.after {
					l.must(l.offer(batchOf(body)))
					l.commit(t, l.sink)
				}
				l.restart()
				l.expect("*", test.want)
			})
		})
	}
}

func TestARewriteIsFinishedAlsoIfItsStateIsLost(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		time.Sleep(time.Second)
		l.publish(`{"n":2}`)
		l.interrupt(`{"n":0.5}`)
		l.state = nil
		l.start()
		l.publish(`{"n":0.5}`)
		l.expect("*.parquet", "double: 0.5 1 2")
	})
}

// connect is a record of Kafka Connect with the field n, and perhaps another.
func connect(headers, topic, typ, n, other string) string {
	fields, payload := fmt.Sprintf(`{"field":"n","type":%q}`, typ), `"n":`+n
	if other != "" {
		fields, payload = fields+fmt.Sprintf(`,{"field":%q,"type":"int32"}`, other), payload+fmt.Sprintf(`,%q:0`, other)
	}
	return fmt.Sprintf(`%s topic=%s {"schema":{"type":"struct","fields":[%s]},"payload":{%s}}`, headers, topic, fields, payload)
}

func TestWithoutItsTopicInThePathATablesFilesAreToldByTheirColumnsAndTheirDirectory(t *testing.T) {
	inLake(t, map[string]string{"hdfs.path": "%{dir}", "serializer.input": "connect"}, func(t *testing.T, l *testLake) {
		l.publish(connect("dir=a", "Order", "int64", "1", "x"), connect("dir=b", "Order", "int64", "2", "x"), connect("dir=c", "Refund", "int64", "3", "y"),
			connect("dir=d", "Visit", "int64", "4", "z"), connect("dir=e", "Twin", "int64", "5", "z"))
		l.publish(connect("dir=a", "Order", "string", `"s"`, "x"), connect("dir=d", "Visit", "string", `"t"`, "z"))
		l.expect("[ab]/*", "text: 1 2 s")
		l.expect("d/*", "text: 4 t")
		l.expect("[ce]/*", "long: 3 5")
	})
}

func TestAPromotionIsRewrittenUnlessTheLakeIsTooLarge(t *testing.T) {
	for limit, want := range map[string]string{"1000000": "long: 1 2 3", "0": "int long: 1 2 3"} {
		inLake(t, map[string]string{"serializer.input": "connect", "serializer.maxRewriteBytes": limit}, func(t *testing.T, l *testLake) {
			l.publish(connect("", "Order", "int32", "1", ""))
			l.publish(connect("", "Order", "int64", "2", ""))
			l.kill()
			l.settings["serializer.maxRewriteBytes"] = "1000000" // a start alone rewrites nothing for it
			l.start()
			l.publish(connect("", "Order", "int64", "3", ""))
			l.expect("*", want)
		})
	}
}

func TestASecondColumnShowsInHealthUntilItIsMerged(t *testing.T) {
	inLake(t, nil, func(t *testing.T, l *testLake) {
		l.publish(`{"n":1}`)
		l.publish(`{"n_2":0.5}`)
		l.kill()
		for key, value := range l.state { // as an earlier release has left it
			l.state[key] = bytes.ReplaceAll(value, []byte(`"field":"n_2"`), []byte(`"field":"n"`))
		}
		l.start()
		l.expectHealth("run sluice table merge  k1 n_2")
		deliver(t, l.sink, `{"n":2}`) // its file stays open
		l.commit(t, l.sink)
		merged, err := l.sink.(private.Merger).Merge(t.Context(), "n_2", func(int64, int64) {})
		if want := (private.Merged{Files: 3, Values: 1}); err != nil || merged != want {
			t.Errorf("merged %+v, %v; want %+v", merged, err, want)
		}
		l.expect("*", "double: 0.5 1 2")
		l.expectHealth("")
	})
}
