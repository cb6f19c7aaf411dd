package topologies

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestAKafkaSourceAndSinkAreWarnedOfOnlyIfTheyLoop(t *testing.T) {
	component := func(category kinds.Category, properties string) []Component {
		texts := map[string]string{}
		for _, property := range strings.Fields(strings.ReplaceAll(properties, " i.", " interceptors=i interceptors.i.")) {
			name, value, _ := strings.Cut(property, "=")
			texts[name] = value
		}
		s := SettingsOf(category, texts["type"], texts)
		return []Component{{Name: string(category), Kind: s.Kind(), Settings: s, Channels: []string{string(kinds.Channel)}}}
	}
	const byTopic = "selector.type=multiplexing selector.header=topic "
	for _, c := range []struct {
		source, channel, sink string
		loops                 bool
	}{
		{loops: true},
		{source: "setTopicHeader=false"},
		{sink: "allowTopicOverride=false"},
		{sink: "allowTopicOverride=false kafka.topic=%{topic}", loops: true},
		{sink: "allowTopicOverride=false kafka.topic=%{topic}-copy"},
		{sink: "kafka.topic=%{topic}-copy", loops: true},
		{source: "topicHeader=from"},
		{sink: "topicHeader=to"},
		{source: "topicHeader=t", sink: "topicHeader=t", loops: true},
		{source: "header.topic=target"},
		{sink: "kafka.bootstrap.servers=localhost:9093"},
		{sink: "kafka.bootstrap.servers=b:9092,PLAINTEXT://127.0.0.1:9092", loops: true},
		{channel: "type=kafka", loops: true},
		{channel: "type=kafka parseAsFlumeEvent=false"},
		{source: "i.type=timestamp", loops: true},
		{source: "i.type=static i.key=topic i.value=out", loops: true},
		{source: "i.type=static i.key=topic i.value=out i.preserveExisting=false"},
		{source: "i.type=static i.key=dc i.preserveExisting=false", loops: true},
		{source: "i.type=remove_header i.withName=topic"},
		{source: "i.type=remove_header i.fromList=key,topic"},
		{source: "i.type=remove_header i.matching=top.*"},
		{source: "i.type=remove_header i.fromList=topics", loops: true},
		{source: "i.type=regex_extractor i.regex=(.) i.serializers=s i.serializers.s.name=topic"},
		{source: "i.type=expr i.headers.topic=nil"},
		{source: "i.type=com.example.Router$Builder"},
		{source: byTopic + "selector.mapping.in=channel", loops: true},
		{source: byTopic + "selector.mapping.in=other selector.default=channel"},
		{source: byTopic + "selector.mapping.in=other selector.optional.in=channel", loops: true},
		{source: "selector.type=multiplexing selector.header=dc selector.default=channel", loops: true},
		{source: "selector.type=multiplexing selector.header=dc selector.default=other"},
	} {
		const kafka = "type=kafka kafka.bootstrap.servers=localhost:9092 "
		faults := Validate(&Topology{Agents: []Agent{{
			Name:     "a1",
			Sources:  component(kinds.Source, kafka+"kafka.topics=in "+c.source),
			Channels: component(kinds.Channel, "type=memory "+c.channel),
			Sinks:    component(kinds.Sink, kafka+"kafka.topic=out "+c.sink),
		}}})
		if warned := slices.ContainsFunc(faults, func(f Fault) bool { return f.Code == "SL0342" }); warned != c.loops {
			t.Errorf("%+v: got %v", c, faults)
		}
	}
}
