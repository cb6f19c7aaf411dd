package kafka

import (
	"regexp"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// ListTransactions (66), versions 0 to 2: the transactional ids that this node
// coordinates, by state, producer, age (from version 1) and name (from version
// 2). While a coordinator here reads its log the whole answer says so. While one of
// any node is missing, the answer has an error besides the ids that are known.
func (h *txnHandler) listTransactions(r *request) {
	req := r.body.(*kmsg.ListTransactionsRequest)
	resp := req.ResponseKind().(*kmsg.ListTransactionsResponse)
	if _, err := regexp.Compile(nullable.OrEmpty(req.TransactionalIDPattern)); err != nil { // also on a node without coordinators
		resp.ErrorCode = kerr.InvalidRegularExpression.Code
		r.answer(resp)
		return
	}
	refs, missing := h.coordination.TxnsToList()
	if len(refs) == 0 {
		resp.ErrorCode = missing
		resp.UnknownStateFilters = txn.UnknownStates(req.StateFilters)
		r.answer(resp)
		return
	}
	var mu sync.Mutex
	answered := countdown(len(refs), func() {
		if resp.ErrorCode != 0 {
			resp.TransactionStates = nil
		} else {
			resp.ErrorCode = missing
		}
		r.answer(resp)
	})
	for _, ref := range refs {
		ref.Handle(txn.Request{Client: r.txnClient(), Body: req, Done: func(of kmsg.Response) {
			one := of.(*kmsg.ListTransactionsResponse)
			mu.Lock()
			resp.TransactionStates = append(resp.TransactionStates, one.TransactionStates...)
			resp.UnknownStateFilters = one.UnknownStateFilters
			if one.ErrorCode != 0 {
				resp.ErrorCode = one.ErrorCode
			}
			mu.Unlock()
			answered()
		}})
	}
}
