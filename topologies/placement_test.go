package topologies_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func value(text string) topologies.Value { return topologies.Value{Text: text} }

func TestAnAgentRunsWhereItIsPlaced(t *testing.T) {
	for _, c := range []struct {
		placement, instances string
		want                 topologies.Placement
	}{
		{"", "", topologies.Placement{Instances: 1}},
		{"any", "3", topologies.Placement{Instances: 3}},
		{"every", "", topologies.Placement{Every: true}},
		{"node=n2", "", topologies.Placement{Node: "n2", Instances: 1}},
		{"nowhere", "-1", topologies.Placement{Instances: 1}},
	} {
		a := topologies.Agent{Placement: value(c.placement), Instances: value(c.instances)}
		if got := a.Placed(); got != c.want {
			t.Errorf("placement %q instances %q: got %+v, want %+v", c.placement, c.instances, got, c.want)
		}
	}
}

func TestAFileChannelKeepsItsAgentWhereItIs(t *testing.T) {
	for kind, want := range map[string]bool{"file": true, "SPILLABLEMEMORY": true, "memory": false} {
		top := agent(map[string]string{"type": "seq"}, map[string]string{"type": kind}, map[string]string{"type": "null"})
		if channel, pinned := top.Agents[0].Pinned(); pinned != want || pinned && channel != "c" {
			t.Errorf("channel of type %s: pinned %v to %q, want %v", kind, pinned, channel, want)
		}
	}
}

func TestAnAgentStaysWithTheCheckpointsOfARemoteDirectory(t *testing.T) {
	for _, c := range []struct {
		dir, deletePolicy string
		pinned            bool
	}{{"s3a://logs/in", "never", true}, {"s3a://logs/in", "immediate", false}, {"/in", "never", false}} {
		top := agent(map[string]string{"type": "spooldir", "spoolDir": c.dir, "deletePolicy": c.deletePolicy}, map[string]string{"type": "memory"}, map[string]string{"type": "null"})
		if _, pinned := top.Agents[0].Pinned(); pinned != c.pinned {
			t.Errorf("%+v: pinned %v", c, pinned)
		}
	}
}

func TestCopiesOfAnAgentMayNotReadOneRemoteDirectory(t *testing.T) {
	for _, c := range []struct {
		placement, instances string
		refused              bool
	}{{"every", "", true}, {"any", "2", true}, {"any", "1", false}} {
		top := agent(map[string]string{"type": "spooldir", "spoolDir": "s3a://logs/in"}, map[string]string{"type": "memory"}, map[string]string{"type": "null"})
		top.Agents[0].Placement, top.Agents[0].Instances = value(c.placement), value(c.instances)
		refused := false
		for _, f := range topologies.Validate(top) {
			refused = refused || f.Code == "SL0157"
		}
		if refused != c.refused {
			t.Errorf("%+v: refused %v", c, refused)
		}
	}
}

// names are the sinks of the first agent.
func names(top *topologies.Topology) string {
	var out []string
	for _, c := range top.Agents[0].Sinks {
		out = append(out, c.Name)
	}
	return strings.Join(out, " ")
}

func TestInstancesOfASinkTakeFromItsChannelAndWriteFilesOfTheirOwn(t *testing.T) {
	top := agent(map[string]string{"type": "seq"}, map[string]string{"type": "memory"}, map[string]string{"type": "hdfs", "hdfs.path": "/tmp/x"})
	top.Agents[0].Sinks[0].Instances = value("3")
	top.Expand(nil)
	if got := names(top); got != "k k-2 k-3" {
		t.Fatalf("sinks %s", got)
	}
	second := top.Agents[0].Sinks[1]
	if second.Of != "k" || second.Channels[0] != "c" || second.Settings.String("hdfs.filePrefix") != "FlumeData-2" || second.Settings.String("hdfs.path") != "/tmp/x" {
		t.Errorf("the second is %+v with prefix %q", second, second.Settings.String("hdfs.filePrefix"))
	}
	if first := top.Agents[0].Sinks[0].Settings.String("hdfs.filePrefix"); first != "FlumeData" {
		t.Errorf("the first one's files begin with %q", first)
	}
	plan := topologies.Diff(nil, top)
	if plan.Count(topologies.Start) != 5 {
		t.Errorf("plan %s", plan)
	}
	before := *top
	before.Agents = append([]topologies.Agent(nil), top.Agents...)
	top.Expand(topologies.Scaled{"a/k": 2})
	if got := names(top); got != "k k-2" {
		t.Errorf("scaled to 2: sinks %s", got)
	}
	if plan := topologies.Diff(&before, top); plan.Count(topologies.Stop) != 1 || plan.Count(topologies.Keep) != 4 {
		t.Errorf("one fewer: plan %s", plan)
	}
}

func TestSinksThatCannotHaveInstancesSayWhy(t *testing.T) {
	top := shop(nil)
	a := &top.Agents[0]
	a.Sinks = append(a.Sinks, component(kinds.Sink, "k9", map[string]string{"type": "kafka", "channel": "c1"}))
	for sink, want := range map[string]string{"k1": "in group", "k9": "writes to topics", "nobody": "no sink nobody"} {
		if err := a.Scalable(sink); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", sink, err, want)
		}
	}
	top = agent(map[string]string{"type": "seq"}, map[string]string{"type": "memory"}, map[string]string{"type": "null"})
	top.Agents[0].Sinks[0].Instances = value("2")
	top.Agents[0].Sinks = append(top.Agents[0].Sinks, component(kinds.Sink, "k-2", map[string]string{"type": "null", "channel": "c"}))
	if got := strings.Join(codes(topologies.Validate(top)), " "); !strings.HasPrefix(got, "error SL0157") {
		t.Errorf("a sink has the name of an instance: %s", got)
	}
}
