package connectors

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/peers"
)

// compareWithFlume runs one file under Flume and under sluice, each in a directory of its
// own, and wants the same output from each flow. options are for both.
func compareWithFlume(t *testing.T, flume *peers.Flume, kinds []flowKind, feed func(*pluginFlow), options ...string) {
	t.Helper()
	want, got := newPluginAgent(t, flume, kinds...), newPluginAgent(t, flume, kinds...)
	deliver := func(a *pluginAgent) {
		for _, f := range a.flows {
			feed(f)
		}
		awaitDelivery(t, a.flows...)
	}
	stop := flume.Start(t, "a1", want.conf, options...)
	deliver(want)
	stop()
	n := got.startSluice(options...)
	deliver(got)
	n.Stop()
	for i, f := range got.flows {
		mustHaveSameLines(t, f.name, sortHeaders(f.output()), sortHeaders(want.flows[i].output()))
	}
}

var printedHeaders = regexp.MustCompile(`(?m)^\{[^}]*\} `)

// sortHeaders sorts what header_and_text prints before each body. Flume's order is that of
// a hash table, and sluice's that in which the headers were added.
func sortHeaders(output string) string {
	return printedHeaders.ReplaceAllStringFunc(output, func(headers string) string {
		return "{" + strings.Join(slices.Sorted(strings.SplitSeq(headers[1:len(headers)-2], ", ")), ", ") + "} "
	})
}

func mustHaveSameLines(t *testing.T, what, sluice, flume string) {
	t.Helper()
	got, want := strings.SplitAfter(sluice, "\n"), strings.SplitAfter(flume, "\n")
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] { // the last elements are empty, so a missing line shows too
			t.Errorf("%s, line %d:\nsluice: %.300q\nFlume:  %.300q", what, i+1, got[i], want[i])
			return
		}
	}
}

func TestJavaPluginsGiveFlumesOutput(t *testing.T) {
	t.Parallel()
	compareWithFlume(t, flumeWithPlugins(t), pluginFlows, func(f *pluginFlow) {
		lines := []string{"not JSON", `{"cut":"off`, "", "one;two", "\x00\xff\xfe binary", f.line(strings.Repeat("long ", 20_000)), f.line("😀")}
		for range 250 {
			lines = append(lines, f.line("Grüße 日志"))
		}
		f.send(f, lines)
		if f.name == handlerFlow.name {
			<-f.posted
			if status := f.post("/logs", "no app"); status != http.StatusBadRequest {
				t.Errorf("a request that the handler refuses: status %d, want 400", status)
			}
		}
	})
}
