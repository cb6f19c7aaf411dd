package copyback

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
)

// wireLog is a cluster as the copier sees it, over Kafka's protocol.
type wireLog struct {
	cluster.Side
	end     cluster.Bound
	explain func(doing string, err error) error // nil for nil
	stepped func()                              // after each answer
}

func locally(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s here: %w", doing, err)
}

// Ends implements Log. Once one broker has answered it soon gives up on the others, so that
// one that hangs holds up only its own partitions.
func (l *wireLog) Ends(ctx context.Context, ids []partition.ID) (map[partition.ID]int64, error) {
	led := map[int32][]partition.ID{}
	for _, id := range ids {
		leader := l.RouteOf(id).Leader
		led[leader] = append(led[leader], id)
	}
	ends, err := listEach(ctx, slices.Collect(maps.Keys(led)), func(ctx context.Context, leader int32) (cluster.Offsets, error) {
		if leader < 0 {
			return nil, kerr.LeaderNotAvailable
		}
		return l.ListAt(ctx, leader, l.end, led[leader])
	})
	return ends, l.explain("list offsets", err)
}

// listEach joins the answers that come within cluster.SuspectAfter of the last good one.
func listEach(ctx context.Context, brokers []int32, list func(context.Context, int32) (cluster.Offsets, error)) (cluster.Offsets, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(cluster.StepTimeout, cancel)
	defer timeout.Stop()
	var mu sync.Mutex
	all := cluster.Offsets{}
	errs := cluster.Concurrently(brokers, func(broker int32) error {
		found, err := list(ctx, broker)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(all, found)
		if err == nil {
			timeout.Reset(cluster.SuspectAfter)
		} else if ctx.Err() != nil {
			err = fmt.Errorf("broker %d: %w", broker, context.DeadlineExceeded)
		}
		return err
	})
	return all, cmp.Or(errs...)
}

// byLeader divides positions into requests.
func byLeader(positions []cluster.Position) (requests [][]cluster.Position) {
	led := map[int32][]cluster.Position{}
	for _, at := range positions {
		led[at.Leader] = append(led[at.Leader], at)
	}
	for _, all := range led {
		requests = slices.AppendSeq(requests, slices.Chunk(all, cluster.RequestPartitions))
	}
	return requests
}

// Read implements Log.
func (l *wireLog) Read(ctx context.Context, from []At, bytes int, isolation Isolation) []Chunk {
	var positions []cluster.Position
	index := map[partition.ID]int{}
	for i, at := range from {
		positions = append(positions, cluster.Position{Id: at.ID, Route: l.RouteOf(at.ID), Offset: at.Offset})
		positions[i].Epoch = -1
		index[at.ID] = i
	}
	chunks, requests := make([]Chunk, len(from)), byLeader(positions)
	cluster.Concurrently(requests, func(asked []cluster.Position) error {
		fetching, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
		defer cancel()
		answers, err := l.Fetch(fetching, cluster.FetchLimits{Bytes: int32(bytes / len(requests)), Wait: cluster.FetchWait, Isolation: int8(isolation)}, asked...)
		size := 0
		for i, at := range asked {
			chunk := Chunk{Next: at.Offset, Err: err}
			if err == nil && answers[i] != nil {
				chunk = chunkOf(answers[i], at.Offset, isolation)
				size += len(answers[i].RecordBatches)
			}
			if cluster.IsOutOfRange(chunk.Err) {
				if start, moved := l.StartAfter(fetching, at.Id, at.Offset); moved {
					chunk = Chunk{Next: start, Deleted: true}
				}
			}
			chunk.Err = l.explain("fetch", chunk.Err)
			chunks[index[at.Id]] = chunk
		}
		if l.Throttle != nil {
			l.Throttle(ctx, size)
		}
		return nil
	})
	l.stepped()
	return chunks
}

func chunkOf(answer *kmsg.FetchResponseTopicPartition, from int64, isolation Isolation) Chunk {
	batches, err := cluster.Split(answer.RecordBatches)
	chunk := Chunk{Next: from, End: answer.HighWatermark, Err: cmp.Or(kerr.ErrorForCode(answer.ErrorCode), err)}
	if chunk.Err != nil || len(batches) == 0 {
		return chunk
	}
	chunk.Next = int64(batches[len(batches)-1].LastOffset()) + 1
	chunk.Sparse = cluster.Thinned(min(record.Offset(from), batches[0].BaseOffset()), batches)
	chunk.Gap = slices.ContainsFunc(batches, func(b record.Batch) bool { return b.Control() && b.ProducerID() < 0 })
	chunk.Batches = slices.DeleteFunc(batches, func(b record.Batch) bool { return cluster.IsGap(b) && b.ProducerID() < 0 })
	if isolation == Committed {
		chunk.End = answer.LastStableOffset
		chunk.Batches, chunk.Err = committedBatches(chunk.Batches, answer.AbortedTransactions)
	}
	return chunk
}

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// committedBatches drops markers and aborted batches, as a read_committed consumer does.
func committedBatches(batches []record.Batch, aborted []abortedTransaction) (kept []record.Batch, err error) {
	const abortMarker = 0
	slices.SortFunc(aborted, func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	aborting := map[int64]bool{}
	for _, b := range batches {
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= int64(b.LastOffset()); aborted = aborted[1:] {
			aborting[aborted[0].ProducerID] = true
		}
		switch {
		case b.Count() == 0:
		case b.Control() && aborting[b.ProducerID()]:
			marker, err := cluster.Decode(b)
			if err != nil || len(marker) == 0 || len(marker[0].Key) < 4 {
				return nil, fmt.Errorf("%w: the marker at offset %d", record.ErrCorrupt, b.BaseOffset())
			}
			aborting[b.ProducerID()] = binary.BigEndian.Uint16(marker[0].Key[2:]) != abortMarker
		case b.Control(), b.Transactional() && aborting[b.ProducerID()]:
		default:
			kept = append(kept, b)
		}
	}
	return kept, nil
}

// NewProducer implements Source.
func (l *wireLog) NewProducer(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.StepTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, l.Client)
	if err != nil {
		return 0, l.explain("write", err)
	}
	return resp.ProducerID, l.explain("write", kerr.ErrorForCode(resp.ErrorCode))
}

// Write implements Source.
func (l *wireLog) Write(ctx context.Context, batches map[partition.ID]record.Batch) map[partition.ID]Ack {
	var positions []cluster.Position
	for id := range batches {
		positions = append(positions, cluster.Position{Id: id, Route: l.RouteOf(id)})
	}
	var mu sync.Mutex
	acks := map[partition.ID]Ack{}
	cluster.Concurrently(byLeader(positions), func(to []cluster.Position) error {
		answered, err := l.produce(ctx, to, batches)
		mu.Lock()
		defer mu.Unlock()
		for _, at := range to {
			ack, ok := answered[at.Id]
			if !ok {
				ack.Err = cmp.Or[error](err, kerr.RequestTimedOut)
			}
			acks[at.Id] = Ack{Offset: ack.Offset, Err: l.explain("write", ack.Err)}
		}
		return nil
	})
	l.stepped()
	return acks
}

// produce asks the one leader of to.
func (l *wireLog) produce(ctx context.Context, to []cluster.Position, batches map[partition.ID]record.Batch) (map[partition.ID]Ack, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
	defer cancel()
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(cluster.StepTimeout.Milliseconds())
	topicAt, names := map[string]int{}, map[[16]byte]string{}
	for _, at := range to {
		if _, ok := topicAt[at.Id.Topic]; !ok {
			topicAt[at.Id.Topic], names[at.TopicID] = len(req.Topics), at.Id.Topic
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: at.Id.Topic, TopicID: at.TopicID})
		}
		t := &req.Topics[topicAt[at.Id.Topic]]
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: at.Id.Index, Records: batches[at.Id]})
	}
	resp, err := req.RequestWith(ctx, l.Broker(int(to[0].Leader)))
	if err != nil {
		l.ForceMetadataRefresh() // the broker may have another address
		return nil, err
	}
	acks := map[partition.ID]Ack{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			ack := Ack{Offset: p.BaseOffset, Err: kerr.ErrorForCode(p.ErrorCode)}
			if ack.Err != nil && p.ErrorMessage != nil {
				ack.Err = fmt.Errorf("%w (%.200s)", ack.Err, *p.ErrorMessage)
			}
			acks[partition.ID{Topic: cmp.Or(t.Topic, names[t.TopicID]), Index: p.Partition}] = ack
		}
	}
	return acks, nil
}
