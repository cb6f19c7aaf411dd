package link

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
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
)

// wireLog is a cluster as the copier sees it, over Kafka's protocol.
type wireLog struct {
	side
	end     bound
	explain func(doing string, err error) error // nil for nil
	stepped func()                              // after each answer
}

func locally(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s here: %w", doing, err)
}

// Ends implements copyback.Log. Once one broker has answered it soon gives up on the others, so that
// one that hangs holds up only its own partitions.
func (l *wireLog) Ends(ctx context.Context, ids []partition.ID) (map[partition.ID]int64, error) {
	led := map[int32][]partition.ID{}
	for _, id := range ids {
		leader := l.routeOf(id).leader
		led[leader] = append(led[leader], id)
	}
	ends, err := listEach(ctx, slices.Collect(maps.Keys(led)), func(ctx context.Context, leader int32) (offsets, error) {
		if leader < 0 {
			return nil, kerr.LeaderNotAvailable
		}
		return l.listAt(ctx, leader, l.end, led[leader])
	})
	return ends, l.explain("list offsets", err)
}

// listEach joins the answers that come within suspectAfter of the last good one.
func listEach(ctx context.Context, brokers []int32, list func(context.Context, int32) (offsets, error)) (offsets, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(stepTimeout, cancel)
	defer timeout.Stop()
	var mu sync.Mutex
	all := offsets{}
	errs := concurrently(brokers, func(broker int32) error {
		found, err := list(ctx, broker)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(all, found)
		if err == nil {
			timeout.Reset(suspectAfter)
		} else if ctx.Err() != nil {
			err = fmt.Errorf("broker %d: %w", broker, context.DeadlineExceeded)
		}
		return err
	})
	return all, cmp.Or(errs...)
}

// byLeader divides positions into requests.
func byLeader(positions []position) (requests [][]position) {
	led := map[int32][]position{}
	for _, at := range positions {
		led[at.leader] = append(led[at.leader], at)
	}
	for _, all := range led {
		requests = slices.AppendSeq(requests, slices.Chunk(all, requestPartitions))
	}
	return requests
}

// Read implements copyback.Log.
func (l *wireLog) Read(ctx context.Context, from []copyback.At, bytes int, isolation copyback.Isolation) []copyback.Chunk {
	var positions []position
	index := map[partition.ID]int{}
	for i, at := range from {
		positions = append(positions, position{at.ID, l.routeOf(at.ID), at.Offset})
		positions[i].epoch = -1
		index[at.ID] = i
	}
	chunks, requests := make([]copyback.Chunk, len(from)), byLeader(positions)
	concurrently(requests, func(asked []position) error {
		fetching, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		answers, err := l.fetch(fetching, fetchLimits{int32(bytes / len(requests)), fetchWait, int8(isolation)}, asked...)
		size := 0
		for i, at := range asked {
			chunk := copyback.Chunk{Next: at.offset, Err: err}
			if err == nil && answers[i] != nil {
				chunk = chunkOf(answers[i], at.offset, isolation)
				size += len(answers[i].RecordBatches)
			}
			if isOutOfRange(chunk.Err) {
				if start, moved := l.startAfter(fetching, at.id, at.offset); moved {
					chunk = copyback.Chunk{Next: start, Deleted: true}
				}
			}
			chunk.Err = l.explain("fetch", chunk.Err)
			chunks[index[at.id]] = chunk
		}
		if l.throttle != nil {
			l.throttle(ctx, size)
		}
		return nil
	})
	l.stepped()
	return chunks
}

func chunkOf(answer *kmsg.FetchResponseTopicPartition, from int64, isolation copyback.Isolation) copyback.Chunk {
	batches, err := split(answer.RecordBatches)
	chunk := copyback.Chunk{Next: from, End: answer.HighWatermark, Err: cmp.Or(kerr.ErrorForCode(answer.ErrorCode), err)}
	if chunk.Err != nil || len(batches) == 0 {
		return chunk
	}
	chunk.Next = int64(batches[len(batches)-1].LastOffset()) + 1
	chunk.Sparse = thinned(min(record.Offset(from), batches[0].BaseOffset()), batches)
	chunk.Gap = slices.ContainsFunc(batches, func(b record.Batch) bool { return b.Control() && b.ProducerID() < 0 })
	chunk.Batches = slices.DeleteFunc(batches, func(b record.Batch) bool { return isGap(b) && b.ProducerID() < 0 })
	if isolation == copyback.Committed {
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
			marker, err := decode(b)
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

// NewProducer implements copyback.Source.
func (l *wireLog) NewProducer(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, l.Client)
	if err != nil {
		return 0, l.explain("write", err)
	}
	return resp.ProducerID, l.explain("write", kerr.ErrorForCode(resp.ErrorCode))
}

// Write implements copyback.Source.
func (l *wireLog) Write(ctx context.Context, batches map[partition.ID]record.Batch) map[partition.ID]copyback.Ack {
	var positions []position
	for id := range batches {
		positions = append(positions, position{id: id, route: l.routeOf(id)})
	}
	var mu sync.Mutex
	acks := map[partition.ID]copyback.Ack{}
	concurrently(byLeader(positions), func(to []position) error {
		answered, err := l.produce(ctx, to, batches)
		mu.Lock()
		defer mu.Unlock()
		for _, at := range to {
			ack, ok := answered[at.id]
			if !ok {
				ack.Err = cmp.Or[error](err, kerr.RequestTimedOut)
			}
			acks[at.id] = copyback.Ack{Offset: ack.Offset, Err: l.explain("write", ack.Err)}
		}
		return nil
	})
	l.stepped()
	return acks
}

// produce asks the one leader of to.
func (l *wireLog) produce(ctx context.Context, to []position, batches map[partition.ID]record.Batch) (map[partition.ID]copyback.Ack, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(stepTimeout.Milliseconds())
	topicAt, names := map[string]int{}, map[[16]byte]string{}
	for _, at := range to {
		if _, ok := topicAt[at.id.Topic]; !ok {
			topicAt[at.id.Topic], names[at.topicID] = len(req.Topics), at.id.Topic
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: at.id.Topic, TopicID: at.topicID})
		}
		t := &req.Topics[topicAt[at.id.Topic]]
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: at.id.Index, Records: batches[at.id]})
	}
	resp, err := req.RequestWith(ctx, l.Broker(int(to[0].leader)))
	if err != nil {
		l.ForceMetadataRefresh() // the broker may have another address
		return nil, err
	}
	acks := map[partition.ID]copyback.Ack{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			ack := copyback.Ack{Offset: p.BaseOffset, Err: kerr.ErrorForCode(p.ErrorCode)}
			if ack.Err != nil && p.ErrorMessage != nil {
				ack.Err = fmt.Errorf("%w (%.200s)", ack.Err, *p.ErrorMessage)
			}
			acks[partition.ID{Topic: cmp.Or(t.Topic, names[t.TopicID]), Index: p.Partition}] = ack
		}
	}
	return acks, nil
}
