package site

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

const lakeTopology = `version: 1
agents:
  lake-%[1]s:
    channels:
      in: {type: topic, topic: %[1]s}
    sinks:
      files: {type: hdfs, channel: in, %[2]s,
        hdfs: {path: "file://%[3]s", fileSuffix: .data, rollInterval: %[4]d, rollSize: 0, rollCount: 0, %[5]s}}
`

// lake is a deployed agent that writes a topic to files.
type lake struct {
	site  *site
	topic string
	// sinkSettings and hdfsSettings are YAML pairs with commas.
	sinkSettings, hdfsSettings string
	deployments                int
}

func deployLake(s *site, topic, sinkSettings, hdfsSettings string) *lake {
	l := &lake{site: s, topic: topic, sinkSettings: sinkSettings, hdfsSettings: hdfsSettings}
	s.cluster.must("acl", "allow", "agent-lake-"+topic, "read", "--topic", topic)
	s.cluster.must("acl", "allow", "agent-lake-"+topic, "read", "--group", "*")
	s.must("deploy the lake of "+topic, l.deploy(nil))
	return l
}

// deploy changes how often files close, which restarts the sink.
func (l *lake) deploy(*rand.Rand) error {
	l.deployments++
	return deploy(l.site, "lake-"+l.topic, fmt.Sprintf(lakeTopology, l.topic, l.sinkSettings, l.site.path("lake", l.topic), 3+l.deployments%2, l.hdfsSettings))
}

func deploy(s *site, name, topology string, flags ...string) error {
	path := s.path(name + ".yaml")
	if err := os.WriteFile(path, []byte(topology), 0o600); err != nil {
		return err
	}
	if _, err := s.active.insist(append([]string{"deploy", path}, flags...)...); err != nil {
		return err
	}
	s.bindVersions(s.active, name)
	return nil
}

func (s *site) bindVersions(c *cluster, topology string) {
	ctx, cancel := context.WithTimeout(s.ctx, requestMax)
	defer cancel()
	versions, _ := c.anyNode().api.History(ctx, topology) // the next deployment looks again
	for _, v := range versions {
		s.check("a topology's version", s.ids.bind(fmt.Sprint(topology, " version ", v.Version), v.At.UnixMilli()))
	}
}

func (l *lake) change() change { return change{"deploy the lake of " + l.topic, l.deploy} }

// files are the published ones.
func (l *lake) files() []string {
	files, _ := filepath.Glob(l.site.path("lake", l.topic, "*.data")) // the pattern is valid
	return files
}

const gzipStream = "fileType: CompressedStream, codeC: gzip"

func (l *lake) text(path string) []byte {
	data, err := os.ReadFile(path)
	if err == nil && l.hdfsSettings == gzipStream {
		var plain io.Reader
		if plain, err = compression.OpenGzip(bytes.NewReader(data)); err == nil {
			data, err = io.ReadAll(plain)
		}
	}
	l.site.check("read "+path, err)
	return data
}

func (l *lake) lines(paths ...string) (lines []string) {
	for _, path := range paths {
		for line := range strings.Lines(string(l.text(path))) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// checkSize compares a gzip lake's files with their lines compressed at once. It takes their sum,
// since a fault may cost one of them its repack.
func (l *lake) checkSize(since time.Time) error {
	var size, atOnce int
	for _, path := range l.files() {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(since) {
			size += int(info.Size())
			atOnce += len(compression.Gzip.Append(nil, l.text(path)))
		}
	}
	l.site.note("the lake of %s has %d bytes, and %d if compressed at once", l.topic, size, atOnce)
	if size*10 > atOnce*12 {
		return fmt.Errorf("the lake of %s has %d bytes, want at most 1.2 times the %d of its lines compressed at once", l.topic, size, atOnce)
	}
	return nil
}

func (l *lake) probe() *probe {
	count := func() int64 { return int64(len(l.files())) }
	return &probe{name: "files in the lake of " + l.topic, try: func(ctx context.Context) error { return reaches(ctx, "files", count()+1, count) }}
}

// joinFiles joins the numbers of a lake's files. Order is promised within a file, not by their names.
func joinFiles(files [][]int64) []int64 {
	slices.SortFunc(files, slices.Compare)
	return slices.Concat(files...)
}
