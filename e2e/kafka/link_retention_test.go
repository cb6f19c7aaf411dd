package kafka

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAPromotedTopicKeepsWhatKafkasSegmentsWould(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t, "--broker-configs", "log.retention.check.interval.ms=100")
	old.create("aged", 1, "retention.ms=1000")
	old.create("sized", 1, "retention.bytes=2")
	old.create("table", 1, "cleanup.policy=compact", "segment.ms=600000")
	topics := []string{"aged", "sized", "table"}
	here.sluice(0, "was created", "link create old --from "+old.addr)
	for _, topic := range topics {
		// An open transaction keeps the stand-in for Kafka from deleting by batch.
		holder := old.client(kgo.TransactionalID(topic))
		harness.Must(t, holder.BeginTransaction())
		harness.Must(t, holder.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("open"), Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
		producer := old.client()
		for _, age := range []time.Duration{time.Hour, time.Hour, -10 * time.Minute} {
			r := &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte("value"), Timestamp: time.Now().Add(-age)}
			harness.Must(t, producer.ProduceSync(t.Context(), r).FirstErr())
		}
	}
	here.until("link verify old", "equal")
	old.node.Kill()
	here.until("link failover old", "now writable")
	here.sluice(0, "was deleted", "link delete old")
	here.node.Kill()
	here.node.Start()

	hasOldest := func(topic string) bool {
		if topic == "table" {
			return strings.Contains(strings.Join(here.dump(topic, 0), ""), "0@1 ")
		}
		starts, err := here.admin.ListStartOffsets(t.Context(), topic) // retention could overtake a dump
		harness.Must(t, errors.Join(err, starts.Error()))
		return starts[topic][0].Offset <= 1
	}
	here.create("control", 1, "retention.ms=1000")
	here.produce(here.client(), "control", "first", "second")
	harness.Until(t, "retention has run", func() bool { return !hasOldest("control") })
	for topic, lower := range map[string]string{"aged": "retention.ms=999", "sized": "retention.bytes=1", "table": "max.compaction.lag.ms=1"} {
		if !hasOldest(topic) {
			t.Errorf("%s has lost a record that Kafka could still serve: %q", topic, here.dump(topic, 0))
		}
		here.tool("topic alter " + topic + " --config " + lower)
		harness.Until(t, lower+" deletes it", func() bool { return !hasOldest(topic) })
	}
}
