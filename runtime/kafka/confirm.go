package kafka

import (
	"sync"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// A leader that is cut off does not know it at once, and others may have
// acknowledged more by then. Before a node says where a log ends, or that
// something is not in it, most of the partition's replicas have confirmed that it
// leads. Partitions with one replica are answered without that.
//
// A Fetch is not confirmed: the records that it brings are committed whoever leads,
// and who reads on gets the others from the next leader.

// confirmation waits until partitions are known to be led by this node.
type confirmation struct {
	mu      sync.Mutex
	waiting int
	refused map[partition.Ref]error
	led     map[partition.Ref]bool // at the time of asking
	then    func()
}

// ask has the leadership of a partition confirmed, if it is on this node.
func (c *confirmation) ask(v *clusterView, topic string, index int32) {
	t, _ := v.image().Topic(topic)
	ref, err := v.partition(t, index)
	if err != nil {
		return // whoever answers finds that, too
	}
	c.mu.Lock()
	c.waiting++
	if ref.Leading() {
		if c.led == nil {
			c.led = map[partition.Ref]bool{}
		}
		c.led[ref] = true
	}
	c.mu.Unlock()
	ref.Confirm(func(_ record.Offset, err error) { c.told(ref, err) })
}

func (c *confirmation) told(ref partition.Ref, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if c.refused == nil {
			c.refused = map[partition.Ref]error{}
		}
		c.refused[ref] = err
	}
	if c.waiting--; c.waiting == 0 && c.then != nil {
		c.then()
	}
}

// answer runs fn, which answers r, when all who were asked have answered and the answers
// before r are written. The requests of a connection are confirmed together, in any order.
func (c *confirmation) answer(r *request, fn func()) {
	inTurn := func() {
		if r.awaitTurn() {
			fn()
		} else {
			r.silence()
		}
	}
	c.mu.Lock()
	if c.waiting > 0 {
		c.then = func() { r.background(inTurn) }
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	inTurn()
}

// end returns the high watermark, or the last stable offset for a reader of committed records.
// It checks again after the read: a replica that restarts resigns, then shows a lower offset.
func (c *confirmation) end(ref partition.Ref, current int32, committed bool) (record.Offset, error) {
	if err := c.check(ref, current); err != nil {
		return 0, err
	}
	end := readableEnd(ref, committed)
	return end, ref.CheckEpoch(current)
}

func readableEnd(ref partition.Ref, committed bool) record.Offset {
	if committed {
		return ref.LastStable()
	}
	return ref.HighWatermark()
}

// check says whether this node leads ref, with the epoch that the client takes for
// the current one; -1: it does not say.
func (c *confirmation) check(ref partition.Ref, current int32) error {
	if err := ref.CheckEpoch(current); err != nil {
		return err
	}
	return c.refused[ref]
}
