package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// addPartitionsBatched is the first version of AddPartitionsToTxn that only brokers send.
const addPartitionsBatched = 4

func sentByBroker(r *request) bool { return r.version >= addPartitionsBatched }
func sentByClient(r *request) bool { return !sentByBroker(r) }

func transactional(r *request) bool {
	return r.body.(*kmsg.InitProducerIDRequest).TransactionalID != nil
}

// onTxnID refuses the whole request without op on its transactional id.
func onTxnID(op acl.Operation) check {
	return check{op: op, on: acl.TransactionalID, enforce: func(r *request, op acl.Operation) kmsg.Response {
		return r.refuseIf(r.require(op, acl.TransactionalID, transactionalIDOf(r.body)))
	}}
}

func transactionalIDOf(body kmsg.Request) string {
	switch b := body.(type) {
	case *kmsg.InitProducerIDRequest:
		return *b.TransactionalID
	case *kmsg.AddPartitionsToTxnRequest:
		return b.TransactionalID
	case *kmsg.AddOffsetsToTxnRequest:
		return b.TransactionalID
	case *kmsg.TxnOffsetCommitRequest:
		return b.TransactionalID
	case *kmsg.EndTxnRequest:
		return b.TransactionalID
	}
	panic(unchecked(body))
}

// idempotentProducer gives a producer id without a transactional id to a client that may
// do op on any topic.
func idempotentProducer(op acl.Operation) check {
	return check{op, acl.Topic, "on any topic, without a transactional id", func(r *request, op acl.Operation) kmsg.Response {
		agent := r.client.inProcess != nil && r.client.inProcess.Agent != "" // its denied write names the topic; this would not
		if transactional(r) || agent || r.conn.authorizer.acls.AllowedAny(r.client.aclClient(), op, acl.Topic) {
			return nil
		}
		return r.refuseIf(r.deny(acl.IdempotentWrite, acl.Cluster, acl.ClusterName))
	}}
}

// checkAddPartitions adds all partitions or none. Nobody may add an internal topic.
func (r *request) checkAddPartitions(b *kmsg.AddPartitionsToTxnRequest, op acl.Operation) kmsg.Response {
	cluster, denied := r.conn.authorizer.cluster, map[string]bool{}
	for _, q := range b.Topics {
		if t, ok := cluster.image().Topic(q.Topic); ok && t.Internal || !r.may(op, acl.Topic, q.Topic) {
			r.deny(op, acl.Topic, q.Topic)
			denied[q.Topic] = true
		}
	}
	if len(denied) == 0 {
		return nil
	}
	return answerAdd(b, func(topic string, index int32) int16 {
		switch {
		case denied[topic]:
			return kerr.TopicAuthorizationFailed.Code
		case !cluster.exists(topic, index):
			return kerr.UnknownTopicOrPartition.Code
		}
		return kerr.OperationNotAttempted.Code
	})
}

// eachTxnID checks op on each transactional id that a request describes.
func eachTxnID(op acl.Operation) check {
	return check{op: op, on: acl.TransactionalID, enforce: func(r *request, op acl.Operation) kmsg.Response {
		type result = kmsg.DescribeTransactionsResponseTransactionState
		return partial(r, &r.body.(*kmsg.DescribeTransactionsRequest).TransactionalIDs,
			func(id *string) int16 { return r.require(op, acl.TransactionalID, *id) },
			func(id *string, code int16) result { return result{TransactionalID: *id, ErrorCode: code} },
			func(resp *kmsg.DescribeTransactionsResponse) *[]result { return &resp.TransactionStates })
	}}
}
