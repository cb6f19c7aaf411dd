package upgrade

import (
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const tailingAgent = `version: 1
agents:
  NAME:
    sources: {log: {type: taildir, channels: [disk], filegroups: {app: 'DIR/logs/app.log.*'}}}
    channels: {disk: {type: file}}
    sinks: {files: {type: file_roll, channel: disk, sink.directory: DIR/NAME}}
`

// tailedLog is app.log, its rotated files, and the agents of a node that read them.
type tailedLog struct {
	t       *testing.T
	node    *harness.Member
	written []string
}

func (l *tailedLog) path(name string) string { return filepath.Join(l.node.C.Dir, "logs", name) }

func (l *tailedLog) deploy(agent string) {
	dir := l.node.C.Dir
	harness.Must(l.t, os.Mkdir(filepath.Join(dir, agent), 0o700))
	file := filepath.Join(dir, agent+".yaml")
	harness.WriteFile(l.t, file, strings.NewReplacer("NAME", agent, "DIR", dir).Replace(tailingAgent))
	l.node.Do("deploy", file)
}

// write appends some lines, and returns the last.
func (l *tailedLog) write() string {
	f, err := os.OpenFile(l.path("app.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	harness.Must(l.t, err)
	from := len(l.written)
	for i := range 100 {
		l.written = append(l.written, fmt.Sprintf("line %05d\n", from+i))
	}
	_, err = f.WriteString(strings.Join(l.written[from:], ""))
	harness.Must(l.t, errors.Join(err, f.Close()))
	return l.written[len(l.written)-1]
}

func (l *tailedLog) copyTruncate(to string) {
	text, err := os.ReadFile(l.path("app.log"))
	harness.Must(l.t, err)
	harness.WriteFile(l.t, l.path(to), string(text))
	harness.Must(l.t, os.Truncate(l.path("app.log"), 0))
}

// compress leaves the text as it is inside the gzip file, so that reading it raw shows as lines.
func (l *tailedLog) compress(from, to string) {
	text, err := os.ReadFile(l.path(from))
	harness.Must(l.t, err)
	var packed strings.Builder
	z, err := gzip.NewWriterLevel(&packed, gzip.NoCompression)
	harness.Must(l.t, err)
	_, err = z.Write(text)
	harness.Must(l.t, errors.Join(err, z.Close()))
	harness.WriteFile(l.t, l.path(to), packed.String())
	harness.Must(l.t, os.Remove(l.path(from)))
}

func (l *tailedLog) delivered(agent string) []string {
	files, err := filepath.Glob(filepath.Join(l.node.C.Dir, agent, "*"))
	harness.Must(l.t, err)
	var lines []string
	for _, file := range files {
		text, _ := os.ReadFile(file) // the sink removes a file that stays empty
		lines = slices.AppendSeq(lines, strings.Lines(string(text)))
	}
	slices.Sort(lines)
	return lines
}

func (l *tailedLog) await(agent, line string, times int) {
	harness.Until(l.t, agent+" has delivered "+line, func() bool {
		return strings.Count(strings.Join(l.delivered(agent), ""), line) >= times
	})
}

func TestALogThatTheReleaseHasTailedGoesOnWithoutAGapOrARepeat(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.SixthRelease, checkTailedLog)
}

func checkTailedLog(t *testing.T, from harness.Release) {
	d := from.Data(t, "tailed-log")
	l := &tailedLog{t: t, node: d.Standalone("")}
	ownHome := []string{"env", "HOME=" + d.Dir} // for the default position file
	d.Written(&l.written, func(released []string) {
		harness.Must(t, os.Mkdir(l.path(""), 0o700))
		l.node.Wrap = slices.Concat(ownHome, released)
		l.node.Start()
		packed := l.write()
		if from.Live { // the stored data has no compressed log
			l.compress("app.log", "app.log-1.gz")
		}
		copied := l.write()
		l.deploy("archive")
		l.await("archive", packed, 1)
		l.await("archive", copied, 1)
		l.copyTruncate("app.log-2")
		l.await("archive", l.write(), 1)
		l.node.Stop()
	})
	before, stoppedAt := l.delivered("archive"), len(l.written)

	l.write()
	l.compress("app.log-2", "app.log-2.gz")
	l.copyTruncate("app.log-3")
	l.write()
	l.node.Wrap = ownHome
	l.node.Start()
	l.await("archive", l.write(), 1)
	l.write()
	l.compress("app.log-3", "app.log-3.gz")
	l.compress("app.log", "app.log-4.gz")
	l.write()
	l.deploy("audit")
	want := map[string][]string{"archive": slices.Concat(before, l.written[stoppedAt:]), "audit": l.written}
	for agent, lines := range want {
		harness.Until(t, agent+" has all lines", func() bool { return len(l.delivered(agent)) >= len(lines) })
	}
	l.node.Stop()
	for agent, lines := range want {
		if got := l.delivered(agent); !slices.Equal(got, slices.Sorted(slices.Values(lines))) {
			t.Errorf("%s has %d lines, want %d: %q", agent, len(got), len(lines), got)
		}
	}
}
