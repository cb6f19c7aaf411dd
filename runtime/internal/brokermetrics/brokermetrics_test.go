package brokermetrics

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

var byName = Labels{ByPartition: true, Topic: func(name string) string { return name }}

func TestAPartitionCountsOnceOverAllNodes(t *testing.T) {
	type sums struct{ underReplicated, underMin, atMin, offline int64 }
	all := []int32{1, 2, 3}
	for name, c := range map[string]struct {
		up, isr   []int32
		leader    int32 // of the metadata too
		minInSync int
		want      sums
	}{
		"healthy":                    {all, all, 2, 2, sums{}},
		"a minimum above the factor": {all, all, 2, 5, sums{atMin: 1}},
		"a follower lags":            {all, []int32{1, 2}, 2, 1, sums{underReplicated: 1, atMin: 1}},
		"a follower has just failed": {[]int32{2, 3}, all, 2, 3, sums{underReplicated: 1, underMin: 1}},
		"an election":                {[]int32{2, 3}, []int32{2, 3}, -1, 2, sums{underReplicated: 1, atMin: 1, offline: 1}},
		"no quorum":                  {[]int32{3}, []int32{3}, -1, 1, sums{underReplicated: 1, underMin: 1, offline: 1}},
		"two failed disks":           {all, []int32{3}, -1, 1, sums{underReplicated: 1, underMin: 1, offline: 1}},
	} {
		var got sums
		topics := []Topic{{Name: "t", Partitions: []Partition{{Leader: c.leader, Replicas: all, ISR: c.isr, Local: true, MinInSync: c.minInSync}}}}
		for _, node := range c.up {
			r := new(Reporter).Report(&Snapshot{Node: node, Controller: c.leader, Reachable: c.up, Topics: topics}, byName)
			got.underReplicated += r.replicas.UnderReplicated
			got.underMin += r.replicas.UnderMinISR
			got.atMin += r.replicas.AtMinISR
			got.offline += r.cluster.offline
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestASharedLabelGrowsOnlyByNewTraffic(t *testing.T) {
	var reporter Reporter
	for _, step := range []struct {
		what, named string
		bytes       map[string]int64
		want        int64
	}{
		{"at first", "b", map[string]int64{"b": 1000, "c": 10, "d": 20}, 30},
		{"after a deletion", "b", map[string]int64{"b": 1000, "c": 11}, 31},
		{"after b lost its label", "a", map[string]int64{"a": 5, "b": 1002, "c": 11}, 33},
		{"in a late scrape", "a", map[string]int64{"a": 5, "b": 1001, "c": 11}, 33},
		{"after that", "a", map[string]int64{"a": 5, "b": 1002, "c": 11}, 33},
	} {
		var s Snapshot
		for name, n := range step.bytes {
			s.Topics = append(s.Topics, Topic{Name: name, ID: [16]byte{name[0]}, Traffic: topicstats.Counts{topicstats.BytesIn: n}})
		}
		report := reporter.Report(&s, Labels{Topic: func(name string) string {
			if name == step.named {
				return name
			}
			return "(other)"
		}})
		if got := report.ByTopic["(other)"].Traffic[topicstats.BytesIn]; got != step.want || len(reporter.last) != len(s.Topics) {
			t.Errorf("%s: %d bytes and %d remembered topics, want %d and %d", step.what, got, len(reporter.last), step.want, len(s.Topics))
		}
	}
}

func TestRecentValuesCoverOneToTwoWindows(t *testing.T) {
	start := sample{at: time.Unix(1000, 0)}
	e := &JMXExporter{older: start, newer: start}
	for age := time.Duration(0); age < 5*window; age += window / 4 {
		now := sample{at: start.at.Add(age)}
		if covered := now.at.Sub(e.baseline(now).at); covered < min(age, window) || covered > 2*window {
			t.Errorf("%v after the start they cover %v", age, covered)
		}
	}
}

func TestJMXReferenceIsCurrent(t *testing.T) {
	const (
		page    = "../../../docs/reference/jmx-metrics.md"
		command = "SLUICE_ACCEPT=1 go test ./runtime/internal/brokermetrics"
		mark    = "<!-- Generated from here on: " + command + " -->\n"
	)
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	want, _, _ := strings.Cut(string(got), mark)
	want += mark + "\n| metric | type | labels | meaning |\n|---|---|---|---|\n"
	for _, m := range jmxMetrics {
		want += fmt.Sprintf("| `%s` | %s | %s | %s |\n", m.name, strings.ToLower(m.kind.ToDTO().String()), strings.Join(m.source.labels, ", "), m.meaning)
	}
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(got) != want {
		t.Errorf("%s is out of date; run %s", page, command)
	}
}
