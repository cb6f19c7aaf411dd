// Package agedtest has a log with all that compaction, retention, repair and restore leave behind.
package agedtest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Committed names the records that a read_committed consumer gets, in order. The log has also
// held "deleted", "superseded" and "aborted".
var Committed = []string{"first", "thinned", "committed", "last"}

const (
	producer = 5
	// emptyRun is how many batches without records fill more than a read of 1 MiB.
	emptyRun = 1<<20/record.HeaderSize + 1
)

// Log begins and ends in a gap. The timestamp of each batch is its base offset.
type Log struct {
	Batches    []record.Batch
	Start, End record.Offset
	Last       record.Offset // of the last record
	aborted    record.Offset // of the aborted record, which its marker follows
}

// Named makes a record whose key and value are its name.
func Named(name string) (key, value []byte) { return []byte(name), []byte(name) }

// New builds the log with the records that encode makes of their names.
func New(t testing.TB, encode func(name string) (key, value []byte)) *Log {
	l := &Log{Start: 20}
	data := func(transactional bool, names ...string) record.Batch {
		b := record.Builder{At: int64(l.End), Transactional: transactional, Producer: producer}
		for _, name := range names {
			b.Add(encode(name))
		}
		return b.Batch()
	}
	marker := func(id int64, commit bool) record.Batch {
		return partitionlog.AppendMarker(nil, id, 0, partitionlog.Marker{Commit: commit}, int64(l.End))
	}
	compacted := func(b record.Batch, keep ...bool) record.Batch {
		out, err := b.Retain(nil, b[record.HeaderSize:], keep, record.NoHorizon)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	l.add(data(false, "deleted"))
	l.add(record.Blank(0, 50, -1))
	l.add(compacted(marker(producer, true)))
	l.add(data(false, "first"))
	l.add(compacted(data(false, "superseded", "thinned", "superseded"), false, true))
	l.End += 100
	l.aborted = l.End
	l.add(data(true, "aborted"))
	l.add(marker(producer, false))
	l.add(data(true, "committed"))
	l.add(marker(producer, true))
	for range emptyRun {
		l.add(compacted(marker(producer, false)))
	}
	l.add(marker(-1, true)) // how a broker shows the end of a gap
	l.Last = l.End
	l.add(data(false, "last"))
	l.add(compacted(data(false, "superseded")))
	l.add(compacted(marker(producer, true)))
	l.add(record.Blank(0, 1<<30, -1))
	return l
}

func (l *Log) add(b record.Batch) {
	record.SetBaseOffset(b, l.End)
	l.Batches = append(l.Batches, b)
	l.End = b.LastOffset() + 1
}

// Fill copies the log into an empty partition.
func (l *Log) Fill(t testing.TB, ref partition.Ref) {
	t.Helper()
	config := ref.Config()
	defer ref.Configure(config)
	config.Mirror = partition.MirrorCopying
	ref.Configure(config)
	mirror := partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()}
	var next record.Offset
	for batches := range slices.Chunk(l.Batches, 1000) {
		end := batches[len(batches)-1].LastOffset() + 1
		if err := mirror.Copy(t.Context(), next, batches, end); err != nil {
			t.Fatal(err)
		}
		next = end
	}
	if err := mirror.FollowStart(t.Context(), l.Start); err != nil {
		t.Fatal(err)
	}
}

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
