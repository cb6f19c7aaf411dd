package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// WriteTxnMarkers (27), versions 1 and 2: an operator ends a transaction that
// hangs in some partitions. From version 2 on the request says how its producer
// counts epochs: where each transaction has its own, the marker's must be newer.
func (h *txnHandler) writeTxnMarkers(r *request) {
	req := r.body.(*kmsg.WriteTxnMarkersRequest)
	resp, n := markersResponse(req, 0), 0
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			n += len(t.Partitions)
		}
	}
	written := countdown(n, func() { r.answer(resp) })
	for i := range req.Markers {
		for j, t := range req.Markers[i].Topics {
			for k, index := range t.Partitions {
				h.writeTxnMarker(&req.Markers[i], t.Topic, index, func(err error) {
					resp.Markers[i].Topics[j].Partitions[k].ErrorCode = codeOf(err)
					written()
				})
			}
		}
	}
}

func (h *txnHandler) writeTxnMarker(m *kmsg.WriteTxnMarkersRequestMarker, topic string, index int32, done func(error)) {
	t, _ := h.image().Topic(topic)
	ref, err := h.partition(t, index)
	if err != nil {
		done(err)
		return
	}
	origin := partition.CoordinatorV1
	if m.TransactionVersion >= 2 {
		origin = partition.Coordinator
	}
	ref.Append(partition.Append{
		Batch: partitionlog.AppendMarker(nil, m.ProducerID, m.ProducerEpoch, partitionlog.Marker{
			Commit: m.Committed, CoordinatorEpoch: m.CoordinatorEpoch,
		}, time.Now().UnixMilli()),
		Origin: origin, LeaderEpoch: -1, MarkerCoordinatorEpoch: m.CoordinatorEpoch,
		Done: func(a partition.Appended) { done(a.Err) },
	})
}
