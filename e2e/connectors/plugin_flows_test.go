package connectors

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// flowKind is a source, a file channel and a sink, with one kind of plugin among them.
// Properties may use @DIR@ and @PORT@.
type flowKind struct {
	name         string
	source, sink string // properties, one a line; the default is TAILDIR, and file_roll
	agent        string // properties outside the flow
	send         func(f *pluginFlow, lines []string)
	class        string // in the stack of a fault
	actor        string // the suffix of the component that has the plugin
	repeats      bool   // the plugin or its client only promises at-least-once delivery
}

const (
	tailedSource = "type = TAILDIR\nfilegroups = f1\nfilegroups.f1 = @DIR@/in/log\npositionFile = @DIR@/positions.json\nmaxBackoffSleep = 100\n"
	rolledSink   = "type = file_roll\nsink.directory = @DIR@/out\nsink.rollInterval = 0\n"
)

var (
	nativeFlow = flowKind{name: "native", send: appendToLog}

	interceptorFlow = flowKind{name: "interceptor", send: appendToLog, class: "SplitInterceptor", actor: "-in", source: tailedSource + `
		interceptors = etl static split time
		interceptors.etl.type = com.example.flume.ETLInterceptor$Builder
		interceptors.static.type = static
		interceptors.static.key = secret
		interceptors.split.type = com.example.flume.SplitInterceptor$Builder
		interceptors.split.add.site = north
		interceptors.split.add.rack.row = 7
		interceptors.split.faultFile = @DIR@/fault
		interceptors.time.type = com.example.flume.TimestampInterceptor$Builder`}

	pollableFlow = flowKind{name: "pollable", send: appendToLog, class: "OffsetFileSource", actor: "-in", repeats: true, source: `
		type = com.example.flume.OffsetFileSource
		file = @DIR@/in/log
		batchSize = 30
		faultFile = @DIR@/fault
		interceptors = split
		interceptors.split.type = com.example.flume.SplitInterceptor$Builder`}

	eventDrivenFlow = flowKind{name: "eventdriven", send: spoolWith("\n"), class: "QueueSource", actor: "-in", repeats: true, source: `
		type = com.example.flume.QueueSource
		directory = @DIR@/in
		faultFile = @DIR@/fault`}

	sinkFlow = flowKind{name: "sink", send: appendToLog, class: "AppendSink", actor: "-out", repeats: true,
		source: tailedSource + "byteOffsetHeader = true", sink: `
		type = com.example.flume.AppendSink
		file = @DIR@/out/appended
		batchSize = 30
		faultFile = @DIR@/fault`}

	serializerFlow = flowKind{name: "serializer", send: appendToLog, class: "CsvSerializer", actor: "-out",
		source: tailedSource + "byteOffsetHeader = true", sink: rolledSink + `
		sink.serializer = com.example.flume.CsvSerializer$Builder
		sink.serializer.columns = byteoffset absent
		sink.serializer.faultFile = @DIR@/fault`}

	deserializerFlow = flowKind{name: "deserializer", send: spoolWith("|"), class: "RecordDeserializer", actor: "-in", source: `
		type = spooldir
		spoolDir = @DIR@/in
		basenameHeader = true
		batchSize = 30
		pollDelay = 50
		decodeErrorPolicy = REPLACE
		deserializer = com.example.flume.RecordDeserializer$Builder
		deserializer.delimiter = |
		deserializer.faultFile = @DIR@/fault`}

	handlerFlow = flowKind{name: "handler", send: postUntilAccepted, class: "LinesHandler", actor: "-in", source: `
		type = http
		bind = 127.0.0.1
		port = @PORT@
		handler = com.example.flume.LinesHandler
		handler.copyHeader = X-Tenant
		handler.faultFile = @DIR@/fault`}

	pluginFlows = []flowKind{interceptorFlow, pollableFlow, eventDrivenFlow, sinkFlow, serializerFlow, deserializerFlow, handlerFlow}
)

// pluginFlow is a flow of an agent, with what was sent to it.
type pluginFlow struct {
	flowKind
	t             *testing.T
	dir, port     string
	sent, batches int
	posted        chan struct{} // closed when the latest request is accepted
}

func newPluginFlow(t *testing.T, agentDir string, kind flowKind) *pluginFlow {
	t.Helper()
	f := &pluginFlow{flowKind: kind, t: t, dir: filepath.Join(agentDir, kind.name), port: harness.FreePort(t), posted: make(chan struct{})}
	close(f.posted)
	for _, dir := range []string{"in", "out"} {
		harness.Must(t, os.MkdirAll(filepath.Join(f.dir, dir), 0o700))
	}
	return f
}

func (f *pluginFlow) properties() string {
	var b strings.Builder
	add := func(prefix, properties string) {
		for line := range strings.Lines(strings.NewReplacer("@DIR@", f.dir, "@PORT@", f.port).Replace(properties)) {
			if line = strings.TrimSpace(line); line != "" {
				fmt.Fprintf(&b, "a1.%s%s\n", prefix, line)
			}
		}
	}
	channel := f.name + "-channel"
	add("sources."+f.name+"-in.", cmp.Or(f.source, tailedSource)+"\nchannels = "+channel)
	add("channels."+channel+".", "type = file\ncapacity = 100000\nminimumRequiredSpace = 1048576\ncheckpointDir = @DIR@/checkpoint\ndataDirs = @DIR@/data")
	add("sinks."+f.name+"-out.", cmp.Or(f.sink, rolledSink+"sink.serializer = header_and_text")+"\nchannel = "+channel)
	add("", f.agent)
	return b.String()
}

// line is the next numbered line.
func (f *pluginFlow) line(text string) string {
	f.sent++
	return fmt.Sprintf(`{"seq":%d,"ts":%d,"text":"%s"}`, f.sent-1, 1700000000000+f.sent, text)
}

// sendLines sends count lines, of which the middle one has the text.
func (f *pluginFlow) sendLines(count int, text string) {
	lines := make([]string, count)
	for i := range lines {
		if i == count/2 {
			lines[i] = f.line(text)
		} else {
			lines[i] = f.line("Grüße 日志")
		}
	}
	f.send(f, lines)
}

// output is the contents of the flow's files, in the order of their names.
func (f *pluginFlow) output() string {
	var all []byte
	files, _ := filepath.Glob(filepath.Join(f.dir, "out", "*"))
	for _, file := range files {
		text, _ := os.ReadFile(file) // files come and go
		all = append(all, text...)
	}
	return string(all)
}

func (f *pluginFlow) count() (missing, repeated int) { return countSeqs(f.output(), f.sent) }

func (f *pluginFlow) mustBeComplete() {
	f.t.Helper()
	if missing, repeated := f.count(); missing > 0 || repeated > 0 && !f.repeats {
		f.t.Errorf("%s: of %d events, %d are missing and %d repeated", f.name, f.sent, missing, repeated)
	}
}

func appendToLog(f *pluginFlow, lines []string) {
	appendToFile(f.t, filepath.Join(f.dir, "in", "log"), strings.Join(lines, "\n")+"\n")
}

// spoolWith moves a complete file into the flow's directory.
func spoolWith(delimiter string) func(*pluginFlow, []string) {
	return func(f *pluginFlow, lines []string) {
		f.batches++
		staged := filepath.Join(f.dir, "staged")
		harness.WriteFile(f.t, staged, strings.Join(lines, delimiter)+delimiter)
		harness.Must(f.t, os.Rename(staged, filepath.Join(f.dir, "in", fmt.Sprintf("%06d", f.batches))))
	}
}

// postUntilAccepted returns at once. Requests go one after the other, and are retried.
func postUntilAccepted(f *pluginFlow, lines []string) {
	previous, done := f.posted, make(chan struct{})
	f.posted = done
	go func() {
		defer close(done)
		<-previous
		for f.post("/logs/a%20b?app=caf%C3%A9+shop&x=1", strings.Join(lines, "\n")) != http.StatusOK && f.t.Context().Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}
	}()
}

// post returns the status, or 0 without an answer.
func (f *pluginFlow) post(target, body string) int {
	req, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, "http://127.0.0.1:"+f.port+target, strings.NewReader(body))
	if err != nil {
		return 0
	}
	req.Header.Set("Content-Type", "text/plain; charset=utf-8")
	req.Header.Set("x-tenant", "acme")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}
