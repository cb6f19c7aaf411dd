package load_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func readerConf(agent, directory string) string {
	return strings.NewReplacer("A", agent, "DIR", directory).Replace(`A.sources = r
A.channels = c
A.sinks = k
A.sources.r.type = org.apache.flume.source.kafka.KafkaSource
A.sources.r.kafka.bootstrap.servers = kafka:9092
A.sources.r.kafka.topics = orders
A.sources.r.channels = c
A.channels.c.type = file
A.sinks.k.type = file_roll
A.sinks.k.sink.directory = DIR
A.sinks.k.channel = c
`)
}

func TestReadersThatSplitATopicByDefaultGetAWarning(t *testing.T) {
	for second, want := range map[string]bool{
		readerConf("b", "/billing"): true,
		readerConf("b", "/audit"):   false,
		readerConf("b", "/billing") + "b.sources.r.kafka.consumer.group.id = flume\n": false,
	} {
		_, faults, err := load.Read([]flume.File{{Name: "flume.conf", Data: []byte(readerConf("a", "/audit") + second)}}, load.Options{})
		if warned := slices.ContainsFunc(faults, func(f topologies.Fault) bool { return f.Code == "SL0347" }); err != nil || warned != want {
			t.Errorf("got %v and %v, want a warning: %t, for\n%s", err, faults, want, second)
		}
	}
}

func TestConvertKeepsTheConsumerGroup(t *testing.T) {
	for more, want := range map[string]string{"": "kafka.consumer.group.id: flume", "a.sources.r.groupId = old\n": "groupId: old"} {
		text, _, err := load.Convert([]flume.File{{Name: "flume.conf", Data: []byte(readerConf("a", "/audit") + more)}}, load.Options{})
		if err != nil || !strings.Contains(string(text), want) || strings.Count(string(text), "group") != 1 {
			t.Errorf("got %v, want only the group %q:\n%s", err, want, text)
		}
	}
}
