// Package backendtest is the crash suite that every file.Backend must pass, against
// a fake or a real store. It drives the real file sinks through the backend, crashes
// them at every step, and expects each record exactly once.
package backendtest

import (
	"bytes"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Destination is an empty directory of a store. The suite asks for a new one for each
// case, about a hundred in all, so a real store is started once, outside.
type Destination struct {
	// Dir is the directory's absolute slash path within the store.
	Dir string
	// Open returns the backend of one process. The Location it gets names no store:
	// Open adds what its backend needs. The backend may call fault anywhere, such as
	// around each request, and must return its error: each call is a step at which the
	// process can crash, and after a crash every call fails.
	Open func(fault func() error) file.Open
	// Files returns the contents of all files below Dir, unpublished ones included,
	// in any order.
	Files func(t *testing.T) [][]byte
	// Unpublished names whatever holds data and is not a published file.
	Unpublished func(t *testing.T) []string
	// Break makes Stage and Write fail until repaired. Its cases run in a child
	// process, which repeats the test's setup. Without it they are skipped.
	Break func(t *testing.T) (repair func())
}

// Run is the whole suite, for the hdfs sink.
func Run(t *testing.T, open func(t *testing.T) Destination) {
	t.Run("sink contract", func(t *testing.T) { SinkContract(t, open, ".tmp") })
	t.Run("sink contract without in-use suffix", func(t *testing.T) { SinkContract(t, open, "") })
	t.Run("crash at every backend call", func(t *testing.T) { CrashAtEveryCall(t, open, "hdfs") })
}

// SinkContract runs sinktest, which crashes a sink between its calls, on an hdfs sink.
func SinkContract(t *testing.T, open func(t *testing.T) Destination, inUseSuffix string) {
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		d := open(t)
		properties := hdfsProperties(d.Dir+"/below/it", "25")
		if inUseSuffix == "" {
			properties["hdfs.emptyInUseSuffix"] = "true"
		} else {
			properties["hdfs.inUseSuffix"] = inUseSuffix
		}
		var last *process
		return sinktest.Target{
			New: func(env api.Env) (api.Sink, error) {
				if last != nil {
					last.kill()
				}
				last = &process{}
				t.Cleanup(last.kill)
				return newSink("hdfs", last.open(d), properties, env)
			},
			Read:  d.lines,
			Break: d.Break,
		}
	})
}

func hdfsProperties(dir, rollCount string) map[string]string {
	return map[string]string{
		"hdfs.path": "file://" + dir, "hdfs.fileType": "DataStream",
		"hdfs.rollCount": rollCount, "hdfs.rollSize": "0", "hdfs.rollInterval": "0",
	}
}

func newSink(kind string, open file.Open, properties map[string]string, env api.Env) (api.Sink, error) {
	factory := file.HDFS(open)
	if kind == "file_roll" {
		factory = file.FileRoll(open)
	}
	return factory(topologies.SettingsOf(kinds.Sink, kind, properties), env)
}

// lines returns the lines of all files. Records are numbered, so sorting the files by
// content puts them in the order of writing, which their names need not show.
func (d Destination) lines(t *testing.T) (lines []string) {
	t.Helper()
	for _, content := range slices.SortedFunc(slices.Values(d.Files(t)), bytes.Compare) {
		for line := range strings.Lines(string(content)) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// ReadFiles returns the contents of all regular files in dir, for Destination.Files.
func ReadFiles(t *testing.T, dir fs.FS) (contents [][]byte) {
	t.Helper()
	err := fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := fs.ReadFile(dir, path)
		contents = append(contents, content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return contents
}
