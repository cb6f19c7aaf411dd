package broker

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// fallbackWait is how long the controller has to make this node a fallback. It takes a second at most.
const fallbackWait = 3 * time.Second

// overdueFallback ends this node's drain if it should have become a fallback and has not. That
// happens under a controller of the release b175a93c, whose drains last without fallbacks:
// a rolling upgrade with drains would hang at its last node.
type overdueFallback struct {
	// ruledOut is set once this process has run undrained. It has then not restarted since its drain.
	ruledOut bool
	needed   time.Time // since when; zero if it is not
}

// step says whether to end the drain now.
func (o *overdueFallback) step(state controller.State, needed func() bool, now time.Time) bool {
	if state == controller.Alive {
		o.ruledOut = true
	}
	if o.ruledOut || state != controller.Draining || !needed() {
		o.needed = time.Time{}
		return false
	}
	if o.needed.IsZero() {
		o.needed = now
	}
	return now.Sub(o.needed) >= fallbackWait
}

func (r *reassignment) endOverdueDrain(ctx context.Context) {
	image := r.catalog.image()
	me, _ := image.Broker(r.env.Node())
	if me.Incarnation != r.env.Incarnation {
		return // the image is from before this start
	}
	needed := func() bool { return image.MayBeFallback(me) && image.NeededAsFallback(me) }
	if !r.fallback.step(me.State, needed, time.Now()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	if r.catalog.Controller().Drain(ctx, controller.Drain{Node: me.Node, Off: true}) == nil { // else the next round tries again
		r.env.Log.Warn("ended this node's drain: it has restarted, and another drain has nowhere else to go")
	}
}
