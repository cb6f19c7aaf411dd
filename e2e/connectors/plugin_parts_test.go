package connectors

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// partsAgent is the agent a1 of text, in which @DIR@ is its directory and @ a class of Parts.java.
func partsAgent(t *testing.T, flume *peers.Flume, text string) *pluginAgent {
	t.Helper()
	a := &pluginAgent{t: t, flume: flume, dir: harness.WorkDir(t)}
	a.conf = filepath.Join(a.dir, "flume.conf")
	for _, dir := range []string{"in", "even", "odd"} {
		harness.Must(t, os.Mkdir(filepath.Join(a.dir, dir), 0o700))
	}
	harness.WriteFile(t, a.conf, strings.NewReplacer("@DIR@", a.dir, "@", "com.example.parts.Parts$").Replace(text))
	return a
}

// partsOutput returns the contents of the files that match, unpacked.
func partsOutput(a *pluginAgent, pattern string) (texts []string) {
	files, _ := filepath.Glob(filepath.Join(a.dir, pattern))
	for _, file := range files {
		text, _ := os.ReadFile(file) // files come and go, and grow
		if z, err := gzip.NewReader(strings.NewReader(string(text))); err == nil {
			text, _ = io.ReadAll(z)
		}
		texts = append(texts, string(text))
	}
	return texts
}

const rarePartsConf = `
a1.sources = r
a1.channels = even odd
a1.sinks = even odd
a1.configfilters = f
a1.configfilters.f.type = @Prefixed
a1.configfilters.f.prefix = @DIR@/
a1.sources.r.type = http
a1.sources.r.bind = 127.0.0.1
a1.sources.r.handler = @Echo
a1.sources.r.channels = even odd
a1.sources.r.selector.type = @ByLength
a1.sources.r.selector.even = even
a1.sources.r.interceptors = i
a1.sources.r.interceptors.i.type = regex_extractor
a1.sources.r.interceptors.i.regex = (http)
a1.sources.r.interceptors.i.serializers = s
a1.sources.r.interceptors.i.serializers.s.name = scheme
a1.sources.r.interceptors.i.serializers.s.type = @Upper
a1.channels.even.type = memory
a1.channels.odd.type = memory
a1.sinks.even.type = file_roll
a1.sinks.even.channel = even
a1.sinks.even.sink.directory = ${f[even]}
a1.sinks.even.sink.rollInterval = 0
a1.sinks.even.sink.serializer = header_and_text
a1.sinks.odd.type = file_roll
a1.sinks.odd.channel = odd
a1.sinks.odd.sink.directory = ${f['odd']}
a1.sinks.odd.sink.rollInterval = 0
a1.sinks.odd.sink.serializer = header_and_text
a1.sinks.odd.sink.pathManager = @Numbered
`

// A servlet request, a selector, a config filter, and two parts that need Flume's own component.
func TestJavaPluginsRarePartsGiveFlumesOutput(t *testing.T) {
	t.Parallel()
	tier.Full(t)
	requests := [][4]string{
		{"GET", "/", "", ""},
		{"GET", "/a%20b/c?x=1&x=caf%C3%A9+2&bare&=", "", ""},
		{"POST", "/form?x=1", "application/x-www-form-urlencoded", "x=2&y=%C3%BC"},
		{"POST", "/form", "application/x-www-form-urlencoded; charset=ISO-8859-1", "y=%FC"},
		{"POST", "/json", "application/json", `"Grüße"`},
		{"POST", "/plain", "text/plain", "Grüße"},
		{"POST", "/plain?", "text/plain; charset=utf-8", "Grüße!"},
		{"POST", "/other", `text/csv;charset="GBK"`, "\xc8\xd5\xd6\xbe"},
		{"POST", "/other", "text/csv; Charset=GBK", "\xc8\xd5\xd6\xbe"},
	}
	flume := flumeWithPlugins(t)
	outputOf := func(run func(a *pluginAgent) (stop func())) string {
		listen := harness.FreePort(t)
		a := partsAgent(t, flume, rarePartsConf+"a1.sources.r.port = "+listen+"\n")
		defer run(a)()
		for _, r := range requests {
			harness.Until(t, "the request is accepted", func() bool { return sendEchoRequest(t, listen, r) })
		}
		var output string
		harness.Until(t, "both sinks have written", func() bool {
			output = strings.Join(partsOutput(a, "even/*"), "") + "and in n1:\n" + strings.Join(partsOutput(a, "odd/n1"), "")
			return strings.Count(output, "scheme=HTTP") == len(requests)
		})
		return strings.ReplaceAll(output, "{even=true, scheme=HTTP}", "{scheme=HTTP, even=true}") // a HashMap's order
	}
	want := outputOf(func(a *pluginAgent) func() { return flume.Start(t, "a1", a.conf) })
	got := outputOf(func(a *pluginAgent) func() { return a.startSluice().Stop })
	if got != want || !strings.Contains(got, "even=true") || !strings.Contains(got, "even=false") {
		t.Errorf("sluice:\n%s\nFlume:\n%s", got, want)
	}
}

// sendEchoRequest sends a method, target, content type and body.
func sendEchoRequest(t *testing.T, port string, r [4]string) bool {
	req, err := http.NewRequestWithContext(t.Context(), r[0], "http://127.0.0.1:"+port+r[1], strings.NewReader(r[3]))
	harness.Must(t, err)
	req.Host = "localhost:8080" // the same for both agents
	req.Header = http.Header{"X-Twice": {"a", "b, c"}, "Cookie": {`a=1; b="2"`}, "Date": {"Tue, 14 Nov 2023 22:13:20 GMT"}}
	if r[2] != "" {
		req.Header.Set("Content-Type", r[2])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	harness.Must(t, resp.Body.Close())
	return resp.StatusCode == http.StatusOK
}

const arraysConf = `
a1.sources = r
a1.channels = even odd
a1.sinks = even odd
a1.sources.r.type = spooldir
a1.sources.r.spoolDir = @DIR@/in
a1.sources.r.pollDelay = 50
a1.sources.r.deserializer = @ReadAhead
a1.sources.r.channels = even odd
a1.sources.r.selector.type = @ByLength
a1.sources.r.selector.even = even
a1.channels.even.type = file
a1.channels.even.capacity = 20000
a1.channels.even.minimumRequiredSpace = 1048576
a1.channels.odd.type = file
a1.channels.odd.capacity = 20000
a1.channels.odd.minimumRequiredSpace = 1048576
a1.sinks.even.type = file_roll
a1.sinks.even.channel = even
a1.sinks.even.sink.directory = @DIR@/even
a1.sinks.even.sink.rollInterval = 1
a1.sinks.even.sink.serializer = @JsonArray
a1.sinks.odd.type = hdfs
a1.sinks.odd.channel = odd
a1.sinks.odd.hdfs.path = file://@DIR@/odd
a1.sinks.odd.hdfs.fileType = CompressedStream
a1.sinks.odd.hdfs.codeC = gzip
a1.sinks.odd.hdfs.rollCount = 7777
a1.sinks.odd.hdfs.rollSize = 0
a1.sinks.odd.serializer = @JsonArray
`

// spoolNumbers spools the numbers from first on, so that every other line has an even length.
func spoolNumbers(a *pluginAgent, first, count int) {
	var text strings.Builder
	for i := first; i < first+count; i++ {
		fmt.Fprintf(&text, "%0*d\n", 8+i%2, i)
	}
	staged := filepath.Join(a.dir, "staged")
	harness.WriteFile(a.t, staged, text.String())
	harness.Must(a.t, os.Rename(staged, filepath.Join(a.dir, "in", strconv.Itoa(first))))
}

func countNumbers(a *pluginAgent) int {
	return strings.Count(strings.Join(append(partsOutput(a, "even/*"), partsOutput(a, "odd/*")...), ""), `"`) / 2
}

// Under Flume a kill would cost this deserializer the rest of its file, and this serializer its "]".
func TestJavaPluginsLeaveWholeFilesUnderKills(t *testing.T) {
	t.Parallel()
	tier.Full(t)
	needProcFS(t)
	const kills, each = 5, 100_000
	a := partsAgent(t, flumeWithPlugins(t), arraysConf)
	n := a.startSluice()
	awaitNumbers := func(want int) {
		last := -1
		harness.UntilStill(t, "the numbers are delivered", func() (bool, bool) {
			have := countNumbers(a)
			moved := have != last
			last = have
			return have >= want, moved
		})
	}
	for i := range kills {
		spoolNumbers(a, i*each, each)
		awaitNumbers(i*each + 1000)
		killJVMs(t, n, time.Duration(i)*time.Millisecond)
	}
	awaitNumbers(kills * each)
	n.Stop()
	var all []string
	for _, text := range append(partsOutput(a, "even/*"), partsOutput(a, "odd/*")...) {
		var numbers []string
		if err := json.Unmarshal([]byte(text), &numbers); err != nil {
			t.Fatalf("a file that ends with %q: %v", text[max(0, len(text)-30):], err)
		}
		all = append(all, numbers...)
	}
	slices.Sort(all)
	if total, distinct := len(all), len(slices.Compact(all)); total != kills*each || distinct != total {
		t.Errorf("%d events, %d distinct; want %d", total, distinct, kills*each)
	}
}

func TestJavaPluginsOfAStoredTopologyWaitForTheirJar(t *testing.T) {
	t.Parallel()
	tier.Full(t)
	a := partsAgent(t, flumeWithPlugins(t), arraysConf)
	kafka := harness.FreeAddr(t)
	serve := func(flags ...string) *harness.Node {
		c := harness.Command(nil, append([]string{"serve", "--data", a.data(), "--kafka", kafka, "--http", "127.0.0.1:0", "--ready-json"}, flags...)...)
		c.Env = append(os.Environ(), javaEnv(a.flume)...)
		n := harness.Start(t, filepath.Join(a.dir, "stderr"), c)
		n.MustBeReady()
		return n
	}
	n := serve("--allow-exec")
	harness.ExpectExit(t, 0, "", "deploy", "--lenient", a.conf, "--server", a.data())
	n.Stop()
	spoolNumbers(a, 0, 10)
	for want, flags := range map[string][]string{"start the node with --allow-exec": nil, "not found; looked in": {"--allow-exec", "--plugins-path", a.dir}} {
		n = serve(flags...)
		n.UntilReason("cannot run all of its plugins", want)
		n.Stop()
	}
	n = serve("--allow-exec")
	harness.Until(t, "the file is delivered", func() bool { return countNumbers(a) == 10 })
	n.Stop()
}

func TestJavaPluginsDeserializerContinuesWhereFlumeStopped(t *testing.T) {
	t.Parallel()
	tier.Full(t)
	a := newPluginAgent(t, flumeWithPlugins(t), deserializerFlow)
	f := a.flows[0]
	f.injectFault("throw")
	stop := a.flume.Start(t, "a1", a.conf)
	harness.Until(t, "Flume has delivered the batch before the fault", func() bool {
		missing, _ := countSeqs(f.output(), 30)
		return missing == 0
	})
	stop()
	f.clearFault()
	n := a.startSluice()
	awaitDelivery(t, f)
	n.Stop()
	f.mustBeComplete()
}
