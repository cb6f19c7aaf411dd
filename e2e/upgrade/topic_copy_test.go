package upgrade

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const topicCopy = `version: 1
name: NAME
topics: {NAME: {partitions: 1}}
agents:
  NAME:
    sources:
      SOURCE:
        type: kafka
        kafka: {bootstrap.servers: "this-node:9092", topics: src, consumer.auto.offset.reset: earliest}
        channels: [disk]
    channels: {disk: {type: file}}
    sinks:
      out: {type: kafka, channel: disk, allowTopicOverride: false, kafka: {bootstrap.servers: "this-node:9092", topic: NAME}}
`

func TestATopicCopyOfTheReleaseGoesOnWithoutAGapOrARepeat(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.SixthRelease, checkTopicCopy)
}

func checkTopicCopy(t *testing.T, from harness.Release) {
	d := from.Data(t, "topic-copy")
	n := d.Standalone("")
	client := n.C.NewClient()
	var written []string
	write := func() {
		for range 20 {
			value := []byte(strconv.Itoa(1000 + len(written)))
			harness.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "src", Key: value, Value: value}).FirstErr())
			written = append(written, string(value))
		}
	}
	deploy := func(name, source string, flags ...string) {
		file := filepath.Join(n.C.Dir, "topology.yaml")
		harness.WriteFile(t, file, strings.NewReplacer("NAME", name, "SOURCE", source).Replace(topicCopy))
		n.Do(append([]string{"deploy", file}, flags...)...)
	}
	expectAll := func(when, topic string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		reader := n.C.NewClient(kgo.ConsumeTopics(topic))
		var got []string
		for ctx.Err() == nil && slices.ContainsFunc(written, func(value string) bool { return !slices.Contains(got, value) }) {
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		}
		if slices.Sort(got); !slices.Equal(got, written) {
			t.Fatalf("%s: %s has %q, want each of %d records once", when, topic, got, len(written))
		}
	}

	d.Written(&written, func([]string) {
		n.Start()
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 4, 1, nil, "src")
		harness.Must(t, err)
		deploy("audit", "in", "--as", "topology") // as the release's own command names it
		write()
		expectAll("under the release", "audit")
		write()
		n.Stop()
	})
	n.Start()
	write()
	expectAll("after the upgrade", "audit")

	deploy("billing", "in")
	deploy("audit", "renamed")
	write()
	expectAll("beside a second pipeline", "audit")
	expectAll("as a new pipeline", "billing")

	n.Do("undeploy", "topology")
	write()
	deploy("audit", "renamed")
	expectAll("under its declared name", "audit")
}
