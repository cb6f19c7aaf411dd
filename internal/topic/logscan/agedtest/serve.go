package agedtest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fetch is a broker's answer to a fetch at from, of about limit bytes.
func (l *Log) Fetch(from int64, limit int32) *kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.LogStartOffset = int64(l.Start)
	p.HighWatermark, p.LastStableOffset = int64(l.End), int64(l.End)
	for _, b := range l.Batches {
		if int64(b.LastOffset()) >= from && len(p.RecordBatches) < int(limit) {
			p.RecordBatches = append(p.RecordBatches, b...)
		}
	}
	if from <= int64(l.aborted) {
		p.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: producer, FirstOffset: int64(l.aborted)}}
	}
	return &p
}

// Broker starts a broker that serves the log as a topic, and returns its address.
func (l *Log) Broker(t testing.TB, topic string) string {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topic))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	l.Serve(cluster, topic)
	return cluster.ListenAddrs()[0]
}

// Serve makes the log the only partition of a topic that exists.
func (l *Log) Serve(cluster *kfake.Cluster, topic string) {
	id := cluster.TopicInfo(topic).TopicID
	cluster.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		topics := req.(*kmsg.FetchRequest).Topics
		if len(topics) != 1 || topics[0].TopicID != id && topics[0].Topic != topic {
			return nil, nil, false
		}
		asked := topics[0].Partitions[0]
		p := l.Fetch(asked.FetchOffset, asked.PartitionMaxBytes)
		if len(p.RecordBatches) == 0 {
			time.Sleep(10 * time.Millisecond) // or the client would spin
		}
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchResponseTopicPartition{*p}}}
		return resp, nil, true
	})
	cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		topics := req.(*kmsg.ListOffsetsRequest).Topics
		if len(topics) != 1 || topics[0].Topic != topic {
			return nil, nil, false
		}
		const latest = -1
		p := kmsg.NewListOffsetsResponseTopicPartition()
		p.Offset = int64(l.Start)
		if topics[0].Partitions[0].Timestamp == latest {
			p.Offset = int64(l.End)
		}
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}
		return resp, nil, true
	})
}
