package txn

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/period"
)

// Without memory, new transactional ids are refused, and the ids that have been idle longest
// expire early. That goes through the log like any expiry, and spares open transactions.

const (
	// What an id and a partition of its transaction take, beside their names.
	idBytes        = 300
	partitionBytes = 32
	importedBytes  = 32

	// How full the node's pool may get by new ids, and by the transactions of known ones.
	shareForNewIDs     = 7.0 / 8
	shareForPartitions = 1.5
	// An application may move into a pool that takes no new ids, but its old ids must not fill one.
	shareForImports         = 1
	shareForOptionalImports = 0.5

	// Early expiry takes up to an eighth of the ids, and then pauses.
	expireShare       = 8
	expirePauseMillis = 1000
)

// resized says that the state is to be measured.
type resized struct{}

// bytes is about the memory that the coordinator's ids take.
func (c *Coordinator) bytes() (n int64) {
	for id, t := range c.txns {
		n += int64(idBytes + len(id) + partitionsBytes(t.partitions))
		for p := range t.history.aborts {
			n += int64(partitionBytes + len(p.Topic))
		}
		if t.imported != nil {
			n += importedBytes
		}
		if t.pending != nil {
			n += int64(partitionsBytes(t.pending.next.partitions))
		}
	}
	return n
}

func partitionsBytes(list []Partition) (n int) {
	for _, p := range list {
		n += partitionBytes + len(p.Topic)
	}
	return n
}

// admitRequest reports whether there is memory for the id that q may create.
func (a *Actor) admitRequest(q *Request) bool {
	if q.Import != nil {
		return a.admitImport(q.Body.(*kmsg.DescribeTransactionsRequest).TransactionalIDs[0], q.Import.Action)
	}
	m, ok := q.Body.(*kmsg.InitProducerIDRequest)
	if !ok || !a.logic.ready || m.TransactionalID == nil || a.logic.txns[*m.TransactionalID] != nil {
		return true
	}
	return a.admit(*m.TransactionalID, idBytes+len(*m.TransactionalID), shareForNewIDs)
}

func (a *Actor) admitImport(id string, action txnimport.Action) bool {
	switch {
	case !a.logic.ready, a.logic.txns[id] != nil, action.Invalidates():
		return true
	case action == txnimport.Register:
		return a.admit(id, idBytes+len(id), shareForNewIDs)
	case action == txnimport.StoreIfRoom:
		return a.meter.Admit(int64(idBytes+importedBytes+len(id)), shareForOptionalImports)
	}
	return a.admit(id, idBytes+importedBytes+len(id), shareForImports)
}

// admitAdd reports whether there is memory for the partitions that x may add.
func (a *Actor) admitAdd(x *Add) bool {
	t := a.logic.txns[x.TransactionalID]
	return t == nil || x.VerifyOnly || t.hasAll(x.Partitions) || a.admit(t.id, partitionsBytes(x.Partitions), shareForPartitions)
}

func (a *Actor) admit(id string, bytes int, share float64) bool {
	if a.meter.Admit(int64(bytes), share) {
		return true
	}
	if a.Memory.Refused() {
		a.Logger.Warn("no memory for more transaction state: reuse transactional ids, lower transactional.id.expiration.ms or raise --memory-budget", "id", fmt.Sprintf("%.200s", id))
	}
	if n := a.logic.expireEarly(a.now()); n > 0 {
		a.Logger.Warn("expiring idle transactional ids early to free memory", "partition", a.Log.ID().String(), "ids", n)
	}
	return false
}

// expireEarly forgets the ids that have been idle longest, and returns how many.
func (c *Coordinator) expireEarly(now int64) int {
	if now < c.expireAt {
		return 0
	}
	c.expireAt = now + expirePauseMillis
	var idle []*transaction
	for _, t := range c.txns {
		if t.state.idle() && t.pending == nil && now-t.updated >= period.TransactionalIDEviction.Duration().Milliseconds() {
			idle = append(idle, t)
		}
	}
	slices.SortFunc(idle, func(a, b *transaction) int {
		return cmp.Or(cmp.Compare(a.updated, b.updated), cmp.Compare(a.id, b.id))
	})
	idle = idle[:min(len(idle), 1+len(c.txns)/expireShare)]
	for _, t := range idle {
		c.expire(t)
		period.TransactionalIDEviction.Fired()
	}
	return len(idle)
}

// followGeneration precedes each request: a restore or failover begins a generation while coordinators run.
func (a *Actor) followGeneration(q *Request) {
	if _, assigns := q.Body.(*kmsg.InitProducerIDRequest); (assigns || q.Import != nil) && a.MinProducerID != nil {
		a.logic.raiseMinProducerID(a.MinProducerID())
	}
}

// raiseMinProducerID also drops a block of ids that another cluster may have given out.
func (c *Coordinator) raiseMinProducerID(least int64) {
	c.config.MinProducerID = max(c.config.MinProducerID, least)
	if c.firstID < least {
		c.firstID = c.endID
	}
}
