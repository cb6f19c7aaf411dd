package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
)

// TxnOffsetCommit (28), versions 0 to 6: offsets that count when their
// transaction is committed. The partition that keeps them must be part of the
// transaction; from version 5 on it becomes so by this request (KIP-890).
// Version 6 names topics by id (KIP-1319).
func (h *txnHandler) txnOffsetCommit(r *request) {
	req := r.body.(*kmsg.TxnOffsetCommitRequest)
	refuse := func(code int16) { r.answer(group.Refuse(req, code)) }
	coordinator, err := h.coordination.Group(req.Group)
	if err != nil {
		refuse(codeOf(err))
		return
	}
	q := r.ofGroup(req, r.answer)
	commit := func() { coordinator.Handle(q) }
	id, err := h.coordination.GroupPartition(req.Group)
	var log partition.Ref
	if err == nil {
		log, err = h.catalog.Partition(id)
	}
	const firstImplicit = 5
	old := r.version < firstImplicit
	switch {
	case err != nil:
		refuse(kerr.CoordinatorNotAvailable.Code)
		return
	case old && !log.Leading(): // it may not know yet what its log says of the producer
		refuse(kerr.CoordinatorLoadInProgress.Code)
		return
	case old:
		q.Guard = log.TxnGuard(req.ProducerID)
	}
	if log.OngoingTxn(req.ProducerID, req.ProducerEpoch) {
		commit()
		return
	}
	h.addToTxn(txn.Add{
		TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, Epoch: req.ProducerEpoch, Version: 2,
		VerifyOnly: old, Wait: !old,
	}, id, func(code int16) {
		switch {
		case code == 0:
			commit()
		case code == kerr.ProducerFenced.Code:
			refuse(kerr.InvalidProducerEpoch.Code)
		case code == kerr.TransactionAbortable.Code && r.version < 4:
			refuse(kerr.InvalidTxnState.Code)
		case code == kerr.ConcurrentTransactions.Code && old:
			refuse(kerr.CoordinatorLoadInProgress.Code) // which old clients try again
		default:
			refuse(code)
		}
	})
}
