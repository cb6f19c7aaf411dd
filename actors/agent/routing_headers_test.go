package agent

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/topologies/flume"
)

func TestRoutingHeadersAreThoseThatASourcesOwnSinksName(t *testing.T) {
	const conf = `a.sources = r
a.channels = c other
a.sinks = files copy elsewhere
a.sources.r.type = seq
a.sources.r.channels = c
a.channels.c.type = memory
a.channels.other.type = memory
a.sinks.files.type = hdfs
a.sinks.files.channel = c
a.sinks.files.hdfs.path = /logs/%{level}/%Y/%{log.day}
a.sinks.copy.type = org.apache.flume.sink.kafka.KafkaSink
a.sinks.copy.channel = c
a.sinks.copy.kafka.bootstrap.servers = localhost:9092
a.sinks.copy.partitionIdHeader = shard
a.sinks.elsewhere.type = hdfs
a.sinks.elsewhere.channel = other
a.sinks.elsewhere.hdfs.path = /logs/%{card}
`
	p, err := flume.Read([]flume.File{{Name: "flume.conf", Data: []byte(conf)}}, flume.Options{})
	if err != nil {
		t.Fatal(err)
	}
	got := fieldsWantedIn(&p.Topology.Agents[0]).routing["r"]
	if want := []string{"level", "log.day", "shard"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
