package kafka

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// indexed is the ordered topic users, and an index of it behind each kind of reader.
type indexed struct {
	*site
	search     *harness.Search
	partitions int32
	round      int64
	want       map[string]int64
}

func newIndexed(t *testing.T, configs ...string) *indexed {
	tier.Long(t)
	t.Parallel()
	x := &indexed{site: newSite(t), search: harness.NewSearch(t, "127.0.0.1"), partitions: 1, want: map[string]int64{}}
	x.create("users", 1, append(configs, "scale=ordered", "scale.settle.ms=0")...)
	return x
}

func (x *indexed) deployReaders() {
	kafka := "kafka.bootstrap.servers: '" + x.addr + "', kafka.consumer: {auto.offset.reset: earliest, heartbeat.interval.ms: 200, group.id: "
	source := "sources: {r: {type: kafka, channels: [c], kafka.topics: users, header.key: key, " + kafka + "source}}}, channels: {c: {type: memory, capacity: 10000, transactionCapacity: 1000}}"
	channel := "channels: {c: {type: kafka, kafka.topic: users, parseAsFlumeEvent: false, " + kafka + "channel}}}"
	text := "version: 1\nagents:\n"
	for n, a := range [][2]string{
		{"topic", "channels: {c: {type: topic, topic: users}}"},
		{"pattern", "channels: {c: {type: topic, topic: '^us.*'}}"},
		{"source", source},
		{"source", source},
		{"channel", channel},
		{"channel", channel},
	} {
		text += fmt.Sprintf("  a%d: {%s, sinks: {k: %s}}\n", n, a[1], x.search.Sink("c", a[0]))
	}
	file := filepath.Join(x.t.TempDir(), "search.yaml")
	harness.Must(x.t, os.WriteFile(file, []byte(text), 0o600))
	x.sluice(0, "", "deploy "+file)
}

// update writes rounds of all keys, and then more, in one batch for each partition.
func (x *indexed) update(rounds int, more ...*kgo.Record) {
	var records []*kgo.Record
	for range rounds {
		for key := range int32(8) {
			r := kgo.KeyStringRecord(fmt.Sprint(key), fmt.Sprintf(`{"number":%d}`, x.round))
			r.Partition, r.Headers = key%x.partitions, []kgo.RecordHeader{{Key: "key", Value: []byte("a header")}}
			records, x.want[string(r.Key)] = append(records, r), x.round
		}
		x.round++
	}
	harness.Must(x.t, x.client(kgo.DefaultProduceTopic("users")).ProduceSync(x.t.Context(), append(records, more...)...).FirstErr())
}

func (x *indexed) scale(partitions int32) {
	x.partitions = partitions
	x.tool(fmt.Sprint("kafka-topics --alter --topic users --partitions ", partitions))
	x.until("topic describe users", "!scale.settle.ms)", "!shrinking")
}

func (x *indexed) awaitIndexes() {
	x.t.Helper()
	for _, name := range []string{"topic", "pattern", "source", "channel"} {
		harness.Until(x.t, fmt.Sprint("index ", name, " is ", x.want), func() bool {
			got, early := x.search.Index(name)
			harness.Must(x.t, early)
			return maps.Equal(got, x.want)
		})
	}
}

func TestOwnReadersKeepKeysInOrderAcrossGrowthsBeforeAndAfterTheirStart(t *testing.T) {
	x := newIndexed(t)
	x.update(200)
	x.scale(2)
	x.update(200)
	x.scale(4)
	x.update(1, &kgo.Record{Value: []byte(`{"number":0}`), Headers: []kgo.RecordHeader{{Key: "key", Value: []byte("no key")}}}) // a dead letter
	x.deployReaders()
	x.awaitIndexes()

	resume := x.search.Stall()
	defer resume()
	x.update(200)
	x.scale(8)
	x.update(1, &kgo.Record{Partition: 7, Key: []byte("7")})
	delete(x.want, "7")
	resume()
	x.awaitIndexes()
}

func TestOwnReadersPassASealWhoseLastRecordsAreGone(t *testing.T) {
	x := newIndexed(t, "delete.retention.ms=0", "segment.ms=100", "max.compaction.lag.ms=100")
	x.update(1, &kgo.Record{Key: []byte("deleted")})
	producer := x.client(kgo.TransactionalID("aborts"))
	harness.Must(t, producer.BeginTransaction())
	x.produce(producer, "users", "aborted")
	x.scale(2)
	harness.Must(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	x.tool("topic alter users --config cleanup.policy=compact")
	x.until("kafka-configs --describe --all --entity-type topics --entity-name users", "1=8 2")
	x.update(0, &kgo.Record{Partition: 1, Key: []byte("1")})
	delete(x.want, "1")
	x.deployReaders()
	x.awaitIndexes()
}

func TestOwnReadersBeginAgainInAPartitionThatWasRemovedAndAdded(t *testing.T) {
	x := newIndexed(t)
	x.scale(2)
	x.update(5)
	x.deployReaders()
	x.awaitIndexes()
	x.tool("topic trim users --partition 1 --before end --yes")
	x.scale(1)
	harness.Until(t, "all readers notice", func() bool { return strings.Count(x.node.Messages(), "has shrunk;") >= 6 })
	x.scale(2)
	x.update(10)
	x.awaitIndexes()
}

func TestOwnReadersSkipNothingInAPartitionThatIsRemovedAndAddedAtOnce(t *testing.T) {
	x := newIndexed(t)
	x.scale(2)
	x.update(5)
	x.deployReaders()
	x.awaitIndexes()
	x.tool("topic trim users --partition 1 --before end --yes")
	x.tool("kafka-topics --alter --topic users --partitions 1")
	client := x.client()
	harness.Until(t, "the topic has shrunk", func() bool {
		histories, _ := scaling.Describe(t.Context(), client, []string{"users"})
		return histories["users"].Partitions == 1
	})
	_, err := x.admin.UpdatePartitions(t.Context(), 2, "users")
	harness.Must(t, err)
	x.update(10)
	x.awaitIndexes()
}

func TestAConsumerThatKeepsItsPositionSkipsNothingInAPartitionThatIsAddedAgain(t *testing.T) {
	x := newIndexed(t)
	x.scale(2)
	consumer := x.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"users": {1: kgo.NewOffset().AtStart()}}))
	var offsets []int64
	read := func(total int) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for len(offsets) < total && ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
		}
	}
	x.update(1)
	read(4)
	consumer.PauseFetchTopics("users")
	x.tool("topic trim users --partition 1 --before end --yes")
	x.scale(1)
	x.scale(2)
	x.update(2)
	consumer.ResumeFetchTopics("users")
	if read(12); len(offsets) != 12 || offsets[11] != 11 {
		t.Errorf("read the offsets %v, want 0 to 11", offsets)
	}
}

func TestHealthNamesTheOffsetsThatAKafkaSourceAndChannelHaveSkipped(t *testing.T) {
	x := newIndexed(t)
	x.update(1)
	x.commit("source", "users", 2)
	x.commit("channel", "users", 3)
	x.trim("users", 5)
	x.deployReaders()
	x.until("health", "offsets 2 to 4 of users/0", "offsets 3 to 4 of users/0")
}
