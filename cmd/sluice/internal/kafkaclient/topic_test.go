package kafkaclient

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

func TestDescribeShowsPartitionsWithDifferentReplicaCounts(t *testing.T) {
	for want, counts := range map[string][]int{"3 replicas": {3, 3, 3}, "1-3 replicas": {2, 3, 1}} {
		topic := kafkaadmin.Topic{Name: "orders", ID: "x", Replicas: counts[0]}
		for _, count := range counts {
			topic.Partitions = append(topic.Partitions, kafkaadmin.Partition{Replicas: make([]int32, count)})
		}
		var out strings.Builder
		if err := writeTopic(&out, topic); err != nil {
			t.Fatal(err)
		}
		if head, _, _ := strings.Cut(out.String(), "\n"); head != "topic orders, id x, 3 partitions, "+want {
			t.Errorf("replica counts %v: got %q, want it to end in %q", counts, head, want)
		}
	}
}
