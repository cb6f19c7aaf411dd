package agent_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// classes holds the compiled testdata/Plugins.java.
var classes struct {
	once sync.Once
	dir  string
	err  error
}

// javaRuntime runs the test plugins with the JDK of JAVA_HOME or of the PATH.
func javaRuntime(t testing.TB) javaclass.Runtime {
	t.Helper()
	lib := filepath.Join(peers.Home(t, "flume"), "lib", "*")
	javac, java := "javac", "java"
	if home := os.Getenv("JAVA_HOME"); home != "" {
		javac, java = filepath.Join(home, "bin", javac), filepath.Join(home, "bin", java)
	}
	if _, err := exec.LookPath(javac); err != nil {
		t.Skip("needs a JDK:", err)
	}
	classes.once.Do(func() {
		if classes.dir, classes.err = os.MkdirTemp("", "plugins"); classes.err != nil {
			return
		}
		out, err := exec.Command(javac, "-J-XX:TieredStopAtLevel=1", "-proc:none", "-encoding", "UTF-8", "-cp", lib, "-d", classes.dir, "testdata/Plugins.java").CombinedOutput()
		if err != nil {
			classes.err = fmt.Errorf("%w: %s", err, out)
			return
		}
		classes.err = os.Remove(filepath.Join(classes.dir, "Plugins$Missing.class"))
	})
	if classes.err != nil {
		t.Fatal(classes.err)
	}
	return javaclass.Runtime{Java: java, Classpath: []string{classes.dir, lib}, Options: []string{"-Xmx32m", "-Ddb.password=swordfish"}}
}

// resolver takes every unknown type for a class of its runtime.
type resolver javaclass.Runtime

func (r resolver) Resolve(s *kinds.Set, c kinds.Category, typ string, _ *kinds.Kind) (*kinds.Kind, *kinds.Refusal) {
	return javaclass.Kind(s, c, javaclass.Class{Name: typ, Runtime: javaclass.Runtime(r)}), nil
}

func javaKinds(rt javaclass.Runtime) *kinds.Set { return (*kinds.Set)(nil).WithResolver(resolver(rt)) }

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func newLog(t testing.TB) (*slog.Logger, *logBuffer) {
	log := new(logBuffer)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(log)
		}
	})
	return slog.New(slog.NewTextHandler(log, nil)), log
}

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	for tick := time.Tick(10 * time.Millisecond); !holds(); {
		select {
		case <-tick:
		case <-deadline:
			t.Fatal("waited in vain until", what)
		}
	}
}

// settingsOf are those of a component of rt's kinds, from lines of name=value.
func settingsOf(rt javaclass.Runtime, c kinds.Category, typ string, lines ...string) topologies.Settings {
	values := map[string]topologies.Value{}
	for _, line := range lines {
		name, text, _ := strings.Cut(line, "=")
		values[name] = topologies.Value{Text: text}
	}
	kind, _ := javaKinds(rt).Lookup(c, typ)
	return topologies.NewSettings(kind, string(c)+" x", values)
}

// startScripts starts two Script interceptors, a and b.
func startScripts(ctx context.Context, rt javaclass.Runtime, log *slog.Logger, lines ...string) (*interceptor.Java, func(), error) {
	lines = append([]string{"interceptors=a b", "interceptors.a.type=Plugins$Script", "interceptors.b.type=Plugins$Script", "interceptors.a.password=hunter2"}, lines...)
	chain, err := interceptor.Chain(settingsOf(rt, kinds.Source, "http", lines...), interceptor.Env{Log: log})
	if err != nil {
		return nil, nil, err
	}
	stop, err := interceptor.Start(ctx, chain)
	return chain[0].(*interceptor.Java), stop, err
}

// describe lists the events of a batch as "body name=value…".
func describe(batch *record.Slab) (events []string) {
	for i := range batch.Len() {
		event, headers := string(batch.Body(i)), maps.Collect(batch.Headers(i))
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			event += fmt.Sprintf(" %s=%s", name, headers[name])
		}
		events = append(events, event)
	}
	return events
}

func batchOf(bodies ...string) *record.Slab {
	batch := record.NewSlab(0)
	for _, body := range bodies {
		batch.Append([]byte(body))
	}
	return batch
}

func TestInterceptors(t *testing.T) {
	tier.Long(t)
	log, logged := newLog(t)
	closed := filepath.Join(t.TempDir(), "closed")
	java, stop, err := startScripts(t.Context(), javaRuntime(t), log, "interceptors.a.drop=x", "interceptors.b.drop=y", "interceptors.b.closed="+closed)
	if err != nil {
		t.Fatal(err)
	}
	for single, via := range map[bool]string{false: "list", true: "event"} {
		batch := batchOf("keep", "x", "edit", "y", "y", "replace", "print", "")
		batch.SetCommon("gone", []byte("1"))
		batch.SetHeader(0, "own", []byte("é"))
		result, err := java.InterceptAll(batch, interceptor.JavaMode{Single: single})
		dropped := result.Dropped
		want := []string{"keep own=é via=" + via, "Edit via=" + via, "replaced ü via=" + via, "print via=" + via, " via=" + via}
		if got := describe(batch); err != nil || !slices.Equal(got, want) || !slices.Equal(dropped, []int{1, 2}) {
			t.Errorf("got %q, dropped %v, %v; want %q", got, dropped, err, want)
		}
	}
	for _, single := range []bool{false, true} {
		batch := batchOf("edit", "throw", "y", "throw", "keep")
		result, err := java.InterceptAll(batch, interceptor.JavaMode{Single: single, Reject: true})
		if err != nil || len(result.Rejected) != 2 || !slices.Equal(result.Dropped, []int{0, 1}) || batch.Len() != 2 || string(batch.Body(0)) != "Edit" {
			t.Errorf("exceptions left %q, with %+v, %v", describe(batch), result, err)
		}
	}
	if _, err := java.InterceptAll(batchOf("null"), interceptor.JavaMode{Reject: true}); err == nil {
		t.Error("a null list, which is no event's fault, rejected the event")
	}
	large := batchOf(strings.Repeat("x", 3<<20))
	if err := java.Intercept(large); err != nil || large.BodyBytes() != 3<<20 {
		t.Errorf("a batch larger than the pipe: %d bytes, %v", large.BodyBytes(), err)
	}
	stop()
	if _, err := os.Stat(closed); err != nil {
		t.Error("close() was not called:", err)
	}
	for _, want := range []string{`from=stdout text="on the real stdout"`, `level=WARN msg="Java plugin output" interceptor=a,b from=slf4j text="audit: *** and ***"`} {
		if !strings.Contains(logged.String(), want) {
			t.Errorf("the log lacks %s", want)
		}
	}
	if n := strings.Count(logged.String(), "JVM started"); n != 1 {
		t.Errorf("%d JVMs were started", n)
	}
}

func TestAFailingInterceptorLosesNothingAndRecovers(t *testing.T) {
	tier.Full(t)
	log, _ := newLog(t)
	java, stop, err := startScripts(t.Context(), javaRuntime(t), log, "interceptors.b.sluice.java.timeout=2000")
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for _, c := range []struct {
		body, summary, stack string
		fatal                bool
	}{
		{"throw", "interceptor a, b: Plugins$Script: java.lang.IllegalStateException: no access with ***", "Plugins.misbehave", false},
		{"null", "intercept(List) returned null", "", false},
		{"exit", "called System.exit", "Plugins.misbehave", true},
		{"halt", "exit status 4", "last words", true},
		{"hang", "has not answered for 2s", "Plugins.misbehave", true},
		{"leak", "raise -Xmx", "Plugins.misbehave", true},
		{"missing", "add the jar that holds Plugins$Missing", "Plugins.misbehave", true},
	} {
		batch := batchOf(c.body, "edit")
		failure, ok := errors.AsType[*jvm.Error](java.Intercept(batch))
		if !ok || !strings.Contains(failure.Summary, c.summary) || !strings.Contains(failure.Stack, c.stack) || failure.Fatal != c.fatal {
			t.Errorf("%s: got %#v", c.body, failure)
		}
		if got := describe(batch); !slices.Equal(got, []string{c.body, "edit"}) {
			t.Errorf("%s: the batch became %q", c.body, got)
		}
		if err := java.Intercept(batchOf("fine")); err != nil {
			t.Errorf("after %s: %v", c.body, err)
		}
	}
}

func TestAnInterceptorThatCannotStart(t *testing.T) {
	tier.Long(t)
	log, _ := newLog(t)
	rt, bare := javaRuntime(t), javaRuntime(t)
	bare.Classpath = bare.Classpath[:1]
	for _, c := range []struct {
		rt         javaclass.Runtime
		line, want string
	}{
		{rt, "interceptors.a.initialize=throw", "no access with ***"},
		{rt, "interceptors.b.type=Plugins$Writer", "does not implement org.apache.flume.interceptor.Interceptor$Builder"},
		{rt, "interceptors.b.sluice.java.timeout=1m", "must be a number of milliseconds"},
		{bare, "", "set FLUME_HOME"},
	} {
		if _, _, err := startScripts(t.Context(), c.rt, log, c.line); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.line, err, c.want)
		}
	}
}

// BenchmarkInterceptor is the cost of crossing to Java and back, with a plugin that does little.
func BenchmarkInterceptor(b *testing.B) {
	log, _ := newLog(b)
	rt := javaRuntime(b)
	rt.Options = nil
	java, stop, err := startScripts(b.Context(), rt, log, "interceptors=a")
	if err != nil {
		b.Fatal(err)
	}
	defer stop()
	for _, size := range []int{1, 100, 1000} {
		b.Run(fmt.Sprint("batch=", size), func(b *testing.B) {
			bodies := slices.Repeat([]string{strings.Repeat("x", 200)}, size)
			for b.Loop() {
				batch := batchOf(bodies...)
				if err := java.Intercept(batch); err != nil {
					b.Fatal(err)
				}
				batch.Release()
			}
			b.ReportMetric(float64(b.N*size)/b.Elapsed().Seconds(), "events/s")
		})
	}
}
