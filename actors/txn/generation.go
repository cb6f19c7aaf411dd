package txn

import "github.com/twmb/franz-go/pkg/kmsg"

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
