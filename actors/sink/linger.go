package sink

import (
	"context"
	"time"
)

// lingerMax is how long a sink waits for a full batch. It is small beside commitEveryCache.
const lingerMax = 5 * time.Millisecond

// linger follows the delivery of so many records. A file sink that keeps up with a memory
// channel would else wake and write for every put. Sparse records are not delayed.
func (o *outlet) linger(ctx context.Context, records int) {
	queue, ok := o.taker.(*queueSupply)
	if !ok || !o.exact || len(o.d.members) > 1 {
		return
	}
	previous := o.deliveredAt
	o.deliveredAt = time.Now()
	if full := o.most(); records < full && o.deliveredAt.Sub(previous) < 2*lingerMax {
		queue.Linger(ctx, full, lingerMax)
	}
}
