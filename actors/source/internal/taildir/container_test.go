package taildir_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const stamp = "2026-01-02T03:04:05.678901234Z"

func cri(entries ...string) string { return stamp + " " + strings.Join(entries, "\n"+stamp+" ") + "\n" }

func docker(stream, text string) string {
	return fmt.Sprintf(`{"log":"%s","stream":%q,"attrs":{"a":"b"},"time":%q}`+"\n", text, stream, stamp)
}

func TestTaildirJoinsTheLinesOfAContainerWhereverItResumes(t *testing.T) {
	long := strings.Repeat("x", 16<<10)
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"CRI":         {cri("stdout F  a b\r", "stdout F ", "stderr F", "stdout P:x c\r", "stdout P "+long, "stdout F d"), []string{" a b", "", "", "c\r" + long + "d"}},
		"Docker":      {docker("stdout", `\u003c\"a\r\n`) + docker("stderr", `b\\n`) + docker("stderr", `c\n`), []string{`<"a`, `b\nc`}},
		"two streams": {cri("stdout F a", "stdout P b", "stderr P 1", "stdout F c", "stderr F 2", "stderr F 3"), []string{"a", "bc", "12", "3"}},
		"full batch":  {cri("stdout P a", "stderr F 1", "stderr F 2", "stdout F b"), []string{"a", "1", "2", "b"}},
		"too long":    {cri("stdout P "+long, "stdout P "+long, "stdout F a"), []string{long, long + "a"}},
		"no format":   {"a stdout F b\n{}\n\n", []string{"a stdout F b", "{}", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tl := newTail(t, `.*\.log`, "format", "container", "batchSize", "2", "multilineMaxBytes", "20000", "multilineEventTimeoutSeconds", "0", "byteOffsetHeader", "true")
			tl.write("0.log", c.text+cri("stdout P incomplete"))
			for want := c.want; len(want) > 0; {
				tl.start().wants(want...)
				stored := tl.crash(1)
				if len(stored) > 2 {
					t.Fatalf("a batch has %d events, want at most batchSize", len(stored))
				}
				want = want[len(stored):]
			}
		})
	}
}

func TestTaildirNamesTheContainerOfALine(t *testing.T) {
	for path, text := range map[string]string{
		"pods/shop_web-0_1f-2e/side-car/3.log.20260102-030405":               cri("stderr F a"),
		"pods/shop_web-0_1f-2e/side-car/0.log":                               cri("stderr P a"), // its container died
		"containers/web-0_shop_side-car-" + strings.Repeat("f", 64) + ".log": docker("stderr", `a\n`),
	} {
		tl := newTail(t, `**/.*`, "format", "container", "idleTimeout", "20")
		tl.do(os.MkdirAll(filepath.Dir(tl.path(path)), 0o755))
		tl.write(path, text)
		tl.start().wants("a")
		want := map[string]string{"namespace": "shop", "pod": "web-0", "container": "side-car", "stream": "stderr", "timestamp": "1767323045678"}
		if got := tl.out.Records()[0].Headers; !maps.Equal(got, want) {
			t.Errorf("%s: the headers are %v, want %v", path, got, want)
		}
	}
}

func TestTaildirFollowsTheKubeletsRotation(t *testing.T) {
	tl := newTail(t, `[0-9]+\.log(\.[0-9-]+(\.gz)?)?`, "format", "container", "gzipFiles", "read", "multilineEventTimeoutSeconds", "0")
	var previous string
	rotate := func(second int, entries ...string) {
		if previous != "" {
			tl.write(previous+".tmp", tl.gzipped(tl.read(previous)))
			tl.do(os.Rename(tl.path(previous+".tmp"), tl.path(previous+".gz")))
			tl.do(os.Remove(tl.path(previous)))
		}
		previous = fmt.Sprint("0.log.20260102-03040", second)
		tl.do(os.Rename(tl.path("0.log"), tl.path(previous)))
		tl.write("0.log", cri(entries...))
	}
	tl.write("0.log", cri("stdout F a", "stdout P b"))
	tl.start().wants("a")
	rotate(1, "stdout F c")
	tl.wants("a", "bc")
	rotate(2, "stdout F d")
	tl.wants("a", "bc", "d")
	tl.stop()
	tl.write("0.log", cri("stdout F e"))
	rotate(3, "stdout F f")
	rotate(4, "stdout F g")
	rotate(5, "stdout F h")
	tl.do(os.Chtimes(tl.path(previous), time.Time{}, time.Now().Add(-time.Minute))) // before the compressions
	tl.start().wants("e", "f", "g", "h")
}

const frame = "\tat a.B.c(B.java:1)"

func joiningTraces(more ...string) []string {
	return append([]string{"format", "container", "multiline.preset", "java", "multilineEventTimeoutSeconds", "0"}, more...)
}

func TestTaildirJoinsTheTracesOfEachStreamWhereverItResumes(t *testing.T) {
	tl := newTail(t, `.*\.log`, joiningTraces("batchSize", "1", "byteOffsetHeader", "true")...)
	tl.write("0.log", cri("stdout F a", "stderr F b", "stdout P \ta", "stderr F "+frame, "stdout F "+frame[2:], "stderr F c", "stdout F d")+
		docker("stdout", `\t`+frame[1:]+`\n`)+cri("stdout F held", "stderr F held"))
	for want := []string{"a\n" + frame, "b\n" + frame, "c", "d\n" + frame}; len(want) > 0; {
		tl.start().wants(want...)
		want = want[len(tl.crash(1)):]
	}
}

func TestTaildirEndsAContainersLastTraceAtItsTimeout(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	tl := newTail(t, `.*\.log`, joiningTraces("multilineEventTimeoutSeconds", "1")...)
	tl.write("0.log", cri("stderr F a", "stdout F b", "stderr F "+frame))
	tl.start().wants("a\n"+frame, "b")
}

// crashBeforeLatePositions stores all records, but no checkpoint without records, which a node
// writes up to a second later. Only a truncated file's waiting event was stored in time.
func (tl *tail) crashBeforeLatePositions() {
	tl.crash(0)
	started := len(tl.env.Checkpoints) > 0
	for _, b := range tl.out.Batches() {
		keptEvent := strings.HasPrefix(b.At.Stream, "kept:") && !b.At.Gone && !started
		if len(b.Records) > 0 || keptEvent {
			tl.env.Checkpoints[b.At.Stream] = []api.Checkpoint{b.At}
		}
	}
}

func TestTaildirRepeatsNoLineOfATraceThatSpansARotationWhereverItCrashes(t *testing.T) {
	rename := func(tl *tail) { tl.do(os.Rename(tl.path("0.log"), tl.path("0.log.1"))) }
	truncate := func(tl *tail) { tl.do(os.Truncate(tl.path("0.log"), 0)) }
	plain := func(entries ...string) string {
		return strings.ReplaceAll(strings.Join(entries, "\n")+"\n", "stdout F ", "")
	}
	for name, c := range map[string]struct {
		format string
		text   func(...string) string
		rotate func(*tail)
	}{
		"container, renamed": {"container", cri, rename},
		"text, renamed":      {"text", plain, rename},
		"text, truncated":    {"text", plain, truncate},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tl := newTail(t, `0\.log.*`, joiningTraces("format", c.format, "batchSize", "1")...)
			tl.write("0.log", c.text("stdout F a", "stdout F b", "stdout F "+frame))
			tl.start().wants("a")
			tl.write("0.log.marker", c.text("stdout F {\"x\":1}")) // by its turn, 0.log was read to its end
			tl.wants("a", `{"x":1}`)
			c.rotate(tl)
			tl.write("0.log", c.text("stdout F "+frame, "stdout F c"))
			trace := "b\n" + frame + "\n" + frame
			tl.wants("a", `{"x":1}`, trace)
			for _, lines := range [][2]string{{"c", "d"}, {"d", "e"}} {
				tl.crashBeforeLatePositions()
				tl.write("0.log", c.text("stdout F "+lines[1]))
				tl.start().wants(lines[0])
			}
			tl.crashBeforeLatePositions()
			tl.settings["idleTimeout"] = "20"
			tl.start().wants("e")
			tl.write("0.log", c.text("stdout F f"))
			tl.wants("e", "f")
		})
	}
}

func TestTaildirNamesADockerContainerThatIsRemovedWhileItsLastLineWaits(t *testing.T) {
	id := strings.Repeat("f", 64)
	tl := newTail(t, `.*\.log`, joiningTraces()...)
	tl.write("config.v2.json", `{"ID":"`+id+`","Name":"/web","Config":{"Image":"shop:1"}}`)
	tl.write(id+"-json.log", docker("stderr", `a\n`))
	tl.start()
	tl.write("z.log", docker("stderr", `x\n`)+docker("stderr", `y\n`)) // by its turn, the first was read
	tl.wants("x")
	tl.do(os.Remove(tl.path("config.v2.json")))
	tl.write(id+"-json.log", docker("stderr", `b\n`))
	tl.wants("x", "a")
	want := map[string]string{"container": "web", "container_id": id, "image": "shop:1", "stream": "stderr", "timestamp": "1767323045678"}
	if got := tl.out.Records()[1].Headers; !maps.Equal(got, want) {
		t.Errorf("the headers are %v, want %v", got, want)
	}
}

func TestTaildirJoinsATraceAcrossRotationsThatItHasNotSeen(t *testing.T) {
	tl := newTail(t, `[0-9]\.log.*`, joiningTraces()...)
	for i, log := range [][2]string{
		{"0.log.20260102-030401", cri("stdout F a", "stdout F b")},
		{"0.log.20260102-030402", cri("stdout F " + frame)},
		{"1.log", cri("stdout F " + frame)},
		{"0.log", cri("stdout F "+frame, "stdout F c")},
	} {
		tl.write(log[0], log[1])
		tl.do(os.Chtimes(tl.path(log[0]), time.Time{}, time.Now().Add(time.Duration(i-5)*time.Second)))
	}
	tl.start().wants("a", "b\n"+frame+"\n"+frame)
}
