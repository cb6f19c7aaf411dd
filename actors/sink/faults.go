package sink

import "context"

// awaitResume blocks while the sink or the channel of o is paused, and reports whether to go on.
// The channel counts because one that is backed by a topic is read without asking its actor.
func (d *drain) awaitResume(ctx context.Context, o *outlet) bool {
	faults := d.Tree.Faults()
	if faults == nil {
		return true
	}
	return faults.AwaitResume(ctx, o.channelPath()) == nil && faults.AwaitResume(ctx, d.self.Id) == nil
}

func (o *outlet) channelPath() string { return "agent/" + o.d.Agent + "/channel/" + o.Channel.Name() }

// injectedError is nil unless a fault makes the next delivery fail.
func (o *outlet) injectedError() error {
	return o.d.Tree.Faults().DeliveryError(o.d.Agent, o.d.Name, o.Name)
}

// disturbed tells a sink that takes many batches in one turn to end it, so that a fault applies.
func (o *outlet) disturbed() bool {
	faults := o.d.Tree.Faults()
	return faults != nil && (faults.Paused(o.d.self.Id) || faults.FailureShare(o.d.Agent, o.d.Name, o.Name) > 0)
}
