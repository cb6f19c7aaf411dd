//go:build long

package capacity

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestTheSettingThatLimitsAStageIsNamed(t *testing.T) {
	w := way{name: "a.c", channel: memory("c"), sinks: []topologies.Component{
		component(kinds.Sink, "hdfs", "k", map[string]string{"hdfs.batchSize": "1000", "hdfs.rollSize": "0"}, "c"),
	}}
	r := &capacityRun{asked: capacityAsked{Rate: 5000}}
	limits, jobs := r.limitJobs([]way{w}, []measuredStage{{Path: "a.c", Stage: "sink", Name: "k", PerSecond: 900}, {Path: "a.c", Stage: "channel", Name: "c", PerSecond: 1e6}})
	if len(jobs) != 1 {
		t.Fatalf("%d stages are measured again, want only the sink", len(jobs))
	}
	if got := confirmed(limits, []measuredStage{{PerSecond: 9000}}); len(got) != 1 || !strings.Contains(got[0].String(), "limited by k.hdfs.rollCount = 10; with 0") {
		t.Errorf("got %v, want hdfs.rollCount", got)
	}
	if got := confirmed(limits, []measuredStage{{PerSecond: 1000}}); len(got) > 0 {
		t.Errorf("a setting that made no difference is named: %v", got)
	}
}
