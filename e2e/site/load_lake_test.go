package site

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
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

func (l *lake) probe() *probe {
	count := func() int64 { return int64(len(l.files())) }
	return &probe{name: "files in the lake of " + l.topic, try: func(ctx context.Context) error { return reaches(ctx, "files", count()+1, count) }}
}

// joinFiles joins the numbers of a lake's files. Order is promised within a file, not by their names.
func joinFiles(files [][]int64) []int64 {
	slices.SortFunc(files, slices.Compare)
	return slices.Concat(files...)
}
