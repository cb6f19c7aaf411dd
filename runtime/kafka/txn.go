package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
)

// txnHandler serves the APIs of transactions and producer ids.
type txnHandler struct {
	*clusterView
	coordination *broker.Coordination
	// producerIDs are for idempotent producers without transactions.
	producerIDs idBlock
}

// askTxn passes a request on to the coordinator of a transactional id, and its
// answer back.
func (h *txnHandler) askTxn(r *request, id string) {
	done := func(resp kmsg.Response) {
		forOldTxnClients(resp, r.version)
		r.answer(resp)
	}
	ref, err := h.coordination.Txn(id)
	if err != nil {
		done(txn.Refusal(r.body, codeOf(err)))
		return
	}
	ref.Handle(txn.Request{Client: r.txnClient(), Body: r.body, Done: done})
}

func (r *request) txnClient() txn.Client {
	c := r.client
	return txn.Client{ID: c.id, Host: c.host, Software: c.software, SoftwareVersion: c.softwareVersion, Principal: c.principal}
}

// forOldTxnClients says INVALID_PRODUCER_EPOCH where a client is so old that it
// does not know PRODUCER_FENCED.
func forOldTxnClients(resp kmsg.Response, version int16) {
	old := func(code *int16, knows int16) {
		if version < knows && *code == kerr.ProducerFenced.Code {
			*code = kerr.InvalidProducerEpoch.Code
		}
	}
	switch resp := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		old(&resp.ErrorCode, 4)
	case *kmsg.EndTxnResponse:
		old(&resp.ErrorCode, 2)
	case *kmsg.AddOffsetsToTxnResponse:
		old(&resp.ErrorCode, 2)
	case *kmsg.AddPartitionsToTxnResponse:
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				old(&resp.Topics[i].Partitions[j].ErrorCode, 2)
			}
		}
	}
}

// addToTxn has a coordinator, on whichever node, add one partition to a transaction, or with
// a.VerifyOnly say whether it is part of it. done is called with Kafka's code,
// from any goroutine.
func (h *txnHandler) addToTxn(a txn.Add, id partition.ID, done func(code int16)) {
	a.Partitions = []partition.ID{id}
	a.Done = func(codes []int16) { done(codes[0]) }
	h.coordination.AddToTxn(a)
}
