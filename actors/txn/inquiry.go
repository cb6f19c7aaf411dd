package txn

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// A partition can lose records without its coordinator hearing of it. So a commit is decided only
// after each of its partitions has said that it has the whole transaction.

// inquiry is a commit with the answers of its partitions. The last answer puts it into the inbox.
type inquiry struct {
	request *Request
	t       *transaction
	writes  int // of t, when the partitions were asked
	answers []partition.Appended
	left    atomic.Int64
}

// committedBy returns the transaction whose commit q would decide, or nil.
func (c *Coordinator) committedBy(q *Request) *transaction {
	m, ends := q.Body.(*kmsg.EndTxnRequest)
	if !ends || !m.Commit {
		return nil
	}
	t := c.txns[m.TransactionalID]
	if t == nil || t.state != Ongoing || t.pending != nil || t.mustAbort() || t.producer != m.ProducerID || t.epoch != m.ProducerEpoch {
		return nil
	}
	return t
}

// inquire reports whether q has to wait for the answers of partitions.
func (a *Actor) inquire(q *Request) bool {
	t := a.logic.committedBy(q)
	if t == nil || len(t.partitions) == 0 {
		return false
	}
	x := &inquiry{request: q, t: t, writes: t.writes, answers: make([]partition.Appended, len(t.partitions))}
	x.left.Store(int64(len(t.partitions)))
	age := a.now() - t.started
	for i, id := range t.partitions {
		answered := func(r partition.Appended) {
			x.answers[i] = r
			if x.left.Add(-1) == 0 && !a.put(x) {
				q.Done(Refusal(q.Body, kerr.NotCoordinator.Code))
			}
		}
		a.Append(id, partition.Append{
			Batch: producers.NewInquiry(t.producer, t.epoch, age), Origin: producers.Inquiry, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
			Done: func(r partition.Appended) {
				if r.Err == nil {
					answered(r)
					return
				}
				task.Go(a.crashed, func() { answered(partition.Appended{Base: -1, Err: a.orGone(id, r.Err)}) })
			},
		})
	}
	return true
}

// inquired decides a commit, or refuses it.
func (a *Actor) inquired(x *inquiry) {
	code, cause := x.refusal(a.logic)
	if code == kerr.UnknownProducerID.Code {
		a.Logger.Warn("refused a commit; its producer must abort the transaction and repeat it", "id", x.t.id, "err", cause)
	}
	if code != 0 {
		a.logic.refuse(x.request, code)
		return
	}
	for _, r := range x.answers {
		x.t.answered = append(x.t.answered, producers.Fingerprint(r.Base))
	}
	a.logic.Handle(a.now(), x.request)
	x.t.answered = nil
}

// refusal is the code that refuses the commit, or 0.
func (x *inquiry) refusal(c *Coordinator) (code int16, cause error) {
	if c.txns[x.t.id] != x.t || x.t.writes != x.writes { // it may be the producer's next transaction by now
		return kerr.ConcurrentTransactions.Code, nil
	}
	for _, r := range x.answers {
		switch {
		case errors.Is(r.Err, partitionlog.ErrTxnState):
			// Java, librdkafka and franz-go abort on this code, and go on with a new epoch.
			return kerr.UnknownProducerID.Code, r.Err
		case r.Err == nil, final(r.Err): // a partition that is deleted or a mirror takes no marker either
		default:
			code, cause = kerr.ConcurrentTransactions.Code, r.Err
		}
	}
	return code, cause
}
