package adminserver

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// scrapeTopics scrapes a node on which each topic's first partition is offline, and a group lags in all.
func scrapeTopics(setting string, topics, partitions int) string {
	k, traffic := &admin.KafkaStatus{}, nodestats.Traffic{}
	for i := range topics {
		topic := admin.TopicStatus{Name: fmt.Sprintf("t%05d", i)}
		for p := range int32(partitions) {
			s := admin.PartitionStatus{Index: p, Leader: 1, Replicas: 3, InSync: 3, Here: true, HighWatermark: 5, Size: 100}
			if p == 0 {
				s.Leader, s.InSync = -1, 0
			}
			topic.Partitions = append(topic.Partitions, s)
			traffic.Lags = append(traffic.Lags, nodestats.GroupLag{Group: "g", Topic: topic.Name, Partition: p, Records: 2, Seconds: float64(p)})
		}
		k.Topics = append(k.Topics, topic)
	}
	r := prometheus.NewRegistry()
	r.MustRegister(collector{
		status: func() admin.Status { return admin.Status{Node: "n1", Kafka: k} }, tree: func() admin.ActorNode { return admin.ActorNode{} },
		traffic: func(context.Context) nodestats.Traffic { return traffic }, access: &httpauth.Guard{}, partitions: setting,
	})
	w := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}

func TestMetricsStaySmallWithManyPartitions(t *testing.T) {
	tier.Medium(t)
	const byPartition = `sluice_topic_partition_leader{node="n1",partition="0",topic="t00000"} -1`
	for _, c := range []struct {
		setting            string
		topics, partitions int
		linesMax           int
		want               []string
	}{
		{"auto", 1, 1000, 12_000, []string{byPartition, `sluice_topic_partitions{node="n1",topic="t00000"} 1000`}},
		{"on", 1, 1001, 12_000, []string{byPartition, `sluice_group_lag_records{group="g",node="n1",partition="7",topic="t00000"} 2`}},
		{"off", 1, 100, 100, []string{`sluice_topic_size_bytes{node="n1",topic="t00000"} 10000`}},
		{"auto", 100, 100, 1000, []string{
			`sluice_topic_offline_partitions{node="n1",topic="t00099"} 1`,
			`sluice_topic_under_replicated_partitions{node="n1",topic="t00099"} 1`,
			`sluice_topic_high_watermark_offsets{node="n1",topic="t00099"} 500`,
			`sluice_group_lag_records{group="g",node="n1",partition="",topic="t00099"} 200`,
			`sluice_group_lag_seconds{group="g",node="n1",partition="",topic="t00099"} 99`,
		}},
		{"auto", 10_000, 1, 4200, []string{`sluice_topic_offline_partitions{node="n1",topic="(other)"} 9500`}},
	} {
		text := scrapeTopics(c.setting, c.topics, c.partitions)
		if lines := strings.Count(text, "\n"); lines > c.linesMax {
			t.Errorf("%s, %d topics of %d partitions: %d lines, want at most %d", c.setting, c.topics, c.partitions, lines, c.linesMax)
		}
		for _, want := range c.want {
			if !strings.Contains(text, want+"\n") {
				t.Errorf("%s, %d topics of %d partitions: no line %s", c.setting, c.topics, c.partitions, want)
			}
		}
	}
}
