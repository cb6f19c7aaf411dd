package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
)

// DescribeTransactions (65), version 0: the state of transactional ids, their
// producers and the partitions of their transactions.
func (h *txnHandler) describeTransactions(r *request) {
	req := r.body.(*kmsg.DescribeTransactionsRequest)
	imports, code := r.txnImports(req)
	if code != 0 {
		r.answer(txn.Refusal(req, code))
		return
	}
	resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(req.TransactionalIDs))
	if imports != nil {
		resp.UnknownTags.Set(txnimport.Tag, nil)
	}
	answered := countdown(len(req.TransactionalIDs), func() { r.answer(resp) })
	for i, id := range req.TransactionalIDs {
		one := kmsg.NewPtrDescribeTransactionsRequest()
		one.TransactionalIDs = []string{id}
		done := func(of kmsg.Response) {
			resp.TransactionStates[i] = of.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
			answered()
		}
		ref, err := h.coordination.Txn(id)
		if err != nil {
			done(txn.Refusal(one, codeOf(err)))
			continue
		}
		q := txn.Request{Client: r.txnClient(), Body: one, Done: done}
		if imports != nil {
			q.Import = &imports[i]
		}
		ref.Handle(q)
	}
}
