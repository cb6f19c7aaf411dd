package agent

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestValidateConnectPassesAgainstARunningNodeAndWritesNothing(t *testing.T) {
	tier.Long(t)
	dir := harness.WorkDir(t)
	port := func() string { _, p, _ := net.SplitHostPort(harness.FreeAddr(t)); return p }
	avro, thrift, http, kafka := port(), port(), port(), harness.FreeAddr(t)
	// conf writes an agent with one channel, and with components given as "sources.r1 type=avro …".
	conf := func(name string, components ...string) string {
		text, lists := "a1.channels = c1\na1.channels.c1.type = memory\n", map[string]string{}
		for _, component := range components {
			words := strings.Fields(component)
			list, id, _ := strings.Cut(words[0], ".")
			lists[list] += " " + id
			for _, property := range append(words[1:], map[string]string{"sources": "channels=c1", "sinks": "channel=c1"}[list]) {
				text += "a1." + words[0] + "." + property + "\n"
			}
		}
		path := filepath.Join(dir, name)
		harness.WriteFile(t, path, fmt.Sprintf("%sa1.sources =%s\na1.sinks =%s\n", text, lists["sources"], lists["sinks"]))
		return path
	}
	collector := conf("collector.conf", "sources.a type=avro bind=127.0.0.1 compression-type=deflate port="+avro,
		"sources.t type=thrift bind=127.0.0.1 port="+thrift, "sources.h type=http bind=127.0.0.1 port="+http, "sinks.k1 type=null")
	n := harness.Start(t, filepath.Join(dir, "stderr"), harness.Command(nil, "serve", collector, "--data", filepath.Join(dir, "data"),
		"--http", "127.0.0.1:0", "--kafka", kafka, "--ready-json"))
	n.MustBeReady()
	n.UntilReady()
	defer n.Stop()
	harness.ExpectExit(t, 0, "", "topic", "create", "t", "copy", "--bootstrap-server", kafka)

	source := "sources.r1 type=org.apache.flume.source.kafka.KafkaSource batchSize=10 kafka.topics=t kafka.bootstrap.servers=" + kafka
	out, _, code := harness.Call(t, "validate", "--connect", conf("good.conf", source,
		"sinks.a type=avro hostname=127.0.0.1 compression-type=deflate port="+avro, "sinks.t type=thrift hostname=127.0.0.1 port="+thrift,
		"sinks.h type=http endpoint=http://127.0.0.1:"+http,
		"sinks.k type=org.apache.flume.sink.kafka.KafkaSink kafka.topic=copy kafka.bootstrap.servers="+kafka))
	if t.Log(out); code != 0 || strings.Count(out, "not checked: ") != 5 {
		t.Errorf("exit code %d, want 0 and five targets", code)
	}
	out, _, code = harness.Call(t, "validate", "--connect", "--connect-timeout", "3s", conf("bad.conf", source,
		"sinks.a type=avro hostname=127.0.0.1 port="+avro, "sinks.t type=thrift hostname=127.0.0.1 port="+avro,
		"sinks.k type=org.apache.flume.sink.kafka.KafkaSink kafka.topic=new kafka.bootstrap.servers="+kafka))
	if t.Log(out); code != 69 || strings.Count(out, "FAILED") != 3 {
		t.Errorf("with the wrong compression, type and topic: exit code %d, want 69 and three failures", code)
	}

	if topics, _, _ := harness.Call(t, "topic", "list", "--bootstrap-server", kafka); strings.Contains(topics, "new") {
		t.Errorf("a topic was created:\n%s", topics)
	}
	counters := 0
	for line := range strings.Lines(n.Get("/metrics")) {
		if strings.HasPrefix(line, "sluice_source_events_received_total") {
			if counters++; !strings.HasSuffix(line, " 0\n") {
				t.Errorf("an event arrived: %s", line)
			}
		}
	}
	if counters != 3 {
		t.Errorf("found the counters of %d sources, want 3", counters)
	}
}
