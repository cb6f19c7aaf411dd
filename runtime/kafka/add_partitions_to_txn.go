package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/txn"
)

// AddPartitionsToTxn (24), versions 0 to 5: partitions become part of a
// transaction. Up to version 3 a client says so before it produces to them; all
// are added or none. From version 4 on brokers ask for several transactions at
// once, to add (KIP-890) or only to verify. Before version 2 a fenced producer is
// told INVALID_PRODUCER_EPOCH.
func (h *txnHandler) addPartitionsToTxn(r *request) {
	req := r.body.(*kmsg.AddPartitionsToTxnRequest)
	if r.version < addPartitionsBatched {
		h.addPartitions(r, req.TransactionalID, req, func(resp kmsg.Response) {
			forOldTxnClients(resp, r.version)
			r.answer(resp)
		})
		return
	}
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	answered := countdown(len(req.Transactions), func() { r.answer(resp) })
	for i := range req.Transactions {
		one := &kmsg.AddPartitionsToTxnRequest{Version: r.version, Transactions: req.Transactions[i : i+1]}
		h.addPartitions(r, one.Transactions[0].TransactionalID, one, func(of kmsg.Response) {
			resp.Transactions[i] = of.(*kmsg.AddPartitionsToTxnResponse).Transactions[0]
			answered()
		})
	}
}

// addPartitions passes req, which is about the one transaction id, to its coordinator.
func (h *txnHandler) addPartitions(r *request, id string, req *kmsg.AddPartitionsToTxnRequest, done func(kmsg.Response)) {
	if resp := h.unknownInTxn(req); resp != nil {
		done(resp)
		return
	}
	ref, err := h.coordination.Txn(id)
	if err != nil {
		done(refuseAdd(req, codeOf(err)))
		return
	}
	ref.Handle(txn.Request{Client: r.txnClient(), Body: req, Done: done})
}

// unknownInTxn is the answer to req when it names partitions that do not exist;
// nil when all do. The others are not added then.
func (h *txnHandler) unknownInTxn(req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	unknown := false
	resp := answerAdd(req, func(topic string, index int32) int16 {
		if h.exists(topic, index) {
			return kerr.OperationNotAttempted.Code
		}
		unknown = true
		return kerr.UnknownTopicOrPartition.Code
	})
	if !unknown {
		return nil
	}
	return resp
}

// refuseAdd is the answer to req that says code for every partition.
func refuseAdd(req *kmsg.AddPartitionsToTxnRequest, code int16) *kmsg.AddPartitionsToTxnResponse {
	return answerAdd(req, func(string, int32) int16 { return code })
}

func answerAdd(req *kmsg.AddPartitionsToTxnRequest, code func(topic string, index int32) int16) *kmsg.AddPartitionsToTxnResponse {
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	for _, t := range req.Topics {
		out := kmsg.NewAddPartitionsToTxnResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: code(t.Topic, p)})
		}
		resp.Topics = append(resp.Topics, out)
	}
	for _, x := range req.Transactions {
		of := kmsg.NewAddPartitionsToTxnResponseTransaction()
		of.TransactionalID = x.TransactionalID
		for _, t := range x.Topics {
			out := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
			out.Topic = t.Topic
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: code(t.Topic, p)})
			}
			of.Topics = append(of.Topics, out)
		}
		resp.Transactions = append(resp.Transactions, of)
	}
	return resp
}
