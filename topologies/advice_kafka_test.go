package topologies

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestAKafkaSinkThatFeedsItsInputIsRefusedUnlessTheLoopMayEnd(t *testing.T) {
	component := func(category kinds.Category, properties string) []Component {
		texts := map[string]string{}
		for _, property := range strings.Fields(strings.ReplaceAll(properties, " i.", " interceptors=i interceptors.i.")) {
			name, value, _ := strings.Cut(property, "=")
			texts[name] = value
			if value == "" {
				delete(texts, name)
			}
		}
		s := SettingsOf(category, texts["type"], texts)
		return []Component{{Name: string(category), Kind: s.Kind(), Settings: s, Channels: []string{string(kinds.Channel)}}}
	}
	const byTopic = "selector.type=multiplexing selector.header=topic "
	const (
		obeys        = "allowTopicOverride=true "
		topicChannel = "type=topic topic=in"
		here         = "kafka.bootstrap.servers=this-node:9092 "
	)
	const refused, warned = "refused", "warned"
	for _, c := range []struct {
		source, channel, sink string
		compat                bool
		want                  string
	}{
		{},
		{compat: true, want: warned},
		{sink: obeys, want: refused},
		{sink: "kafka.topic=", want: refused},
		{sink: "kafka.topic= kafka.bootstrap.servers=mirror:9092"},
		{sink: "kafka.topic=in", want: refused},
		{sink: "kafka.topic=in kafka.bootstrap.servers=mirror:9092"},
		{source: "setTopicHeader=false", sink: "kafka.topic=in", want: refused},
		{source: "i.type=expr i.filter=false", sink: "kafka.topic=in", want: warned},
		{source: "i.type=static i.key=topic i.value=out i.preserveExisting=false", sink: "kafka.topic=in", want: warned},
		{source: "kafka.topics=in,out", want: refused},
		{source: "kafka.topics.regex=o.*", want: refused},
		{source: "kafka.topics.regex=in.*"},
		{source: "kafka.topics.regex=in.*", sink: "kafka.topic=%{topic}-copy", want: refused},
		{source: "kafka.topics.regex=in.*", sink: "kafka.topic=copy-%{topic}"},
		{source: "kafka.topics.regex=in[0-9]+", sink: "kafka.topic=%{topic}", want: refused},
		{channel: topicChannel, sink: here},
		{channel: topicChannel, sink: here, compat: true},
		{channel: topicChannel, sink: here + obeys, want: refused},
		{channel: topicChannel, sink: here + "kafka.topic=in", want: refused},
		{channel: "type=topic topic=^o.*", sink: here, want: refused},
		{channel: "type=kafka kafka.bootstrap.servers=localhost:9092 kafka.topic=out", want: refused},
		{channel: "type=kafka kafka.bootstrap.servers=localhost:9092 kafka.topic=in", want: refused},
		{channel: "type=kafka kafka.bootstrap.servers=localhost:9092 kafka.topic=mid"},
		{source: "setTopicHeader=false", sink: obeys},
		{sink: "allowTopicOverride=false", compat: true},
		{sink: "kafka.topic=%{topic}", want: refused},
		{sink: "kafka.topic=%{topic}-copy"},
		{sink: obeys + "kafka.topic=%{topic}-copy", want: refused},
		{source: "topicHeader=from", sink: obeys},
		{sink: obeys + "topicHeader=to"},
		{source: "topicHeader=t", sink: obeys + "topicHeader=t", want: refused},
		{source: "header.topic=target", sink: obeys},
		{sink: obeys + "kafka.bootstrap.servers=localhost:9093"},
		{sink: obeys + "kafka.bootstrap.servers=b:9092,PLAINTEXT://127.0.0.1:9092", want: refused},
		{channel: "type=kafka", sink: obeys, want: refused},
		{channel: "type=kafka parseAsFlumeEvent=false", sink: obeys},
		{source: "i.type=timestamp", sink: obeys, want: refused},
		{source: "i.type=static i.key=topic i.value=out", sink: obeys, want: refused},
		{source: "i.type=static i.key=topic i.value=out i.preserveExisting=false", sink: obeys},
		{source: "i.type=static i.key=dc i.preserveExisting=false", sink: obeys, want: refused},
		{source: "i.type=remove_header i.withName=topic", sink: obeys},
		{source: "i.type=remove_header i.fromList=key,topic", sink: obeys},
		{source: "i.type=remove_header i.matching=top.*", sink: obeys},
		{source: "i.type=remove_header i.fromList=topics", sink: obeys, want: refused},
		{source: "i.type=regex_extractor i.regex=(.) i.serializers=s i.serializers.s.name=topic", sink: obeys},
		{source: "i.type=expr i.headers.topic=nil", sink: obeys},
		{source: "i.type=com.example.Router$Builder", sink: obeys},
		{source: byTopic + "selector.mapping.in=channel", sink: obeys, want: warned},
		{source: byTopic + "selector.mapping.in=other selector.default=channel", sink: obeys},
		{source: byTopic + "selector.mapping.in=other selector.optional.in=channel", sink: obeys, want: warned},
		{source: "selector.type=multiplexing selector.header=dc selector.default=channel", sink: obeys, want: warned},
		{source: "selector.type=multiplexing selector.header=dc selector.default=other", sink: obeys},
	} {
		const kafka = "type=kafka kafka.bootstrap.servers=localhost:9092 "
		faults := Validate(&Topology{Agents: []Agent{{
			Name:     "a1",
			Compat:   c.compat,
			Sources:  component(kinds.Source, kafka+"kafka.topics=in "+c.source),
			Channels: component(kinds.Channel, "type=memory "+c.channel),
			Sinks:    component(kinds.Sink, kafka+"kafka.topic=out "+c.sink),
		}}})
		got := ""
		if at := slices.IndexFunc(faults, func(f Fault) bool { return f.Code == "SL0342" }); at >= 0 {
			got = map[Severity]string{Error: refused, Warning: warned}[faults[at].Severity]
		}
		if got != c.want {
			t.Errorf("%+v: got %q in %v", c, got, faults)
		}
	}

	a := &Agent{
		Channels: component(kinds.Channel, topicChannel),
		Sinks:    component(kinds.Sink, "type=kafka kafka.bootstrap.servers=n2:9092 kafka.topic=in"),
	}
	for _, own := range []bool{true, false} {
		if err := CheckKafkaLoops(a, func(string) bool { return own }); (err != nil) != own {
			t.Errorf("n2 is of the agent's own cluster: %v; got %v", own, err)
		}
	}
}
