package site

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// rehearseFailover practises on the standby of the running site. The real failover that follows
// would find anything that is left of it.
func (d *disasters) rehearseFailover(end ending) {
	standby := d.standby.cluster
	d.note("  rehearse a failover")
	_, err := standby.run(d.ctx, "link", "failover", "main")
	d.must("a failover is refused while the primary lives", expectExit(err, 1, "refused: the primary"))

	standby.must("link", "failover", "main", "--rehearse")
	ctx, cancel := d.deadline()
	defer cancel()
	d.must("a rehearsal takes writes", produce(ctx, standby.connect(ctx), &kgo.Record{Topic: "sales", Value: []byte("rehearsed")}))
	standby.must("topic", "create", "rehearsed")
	standby.must("user", "create", "rehearsed", "--generate")
	if end == killed {
		standby.together((*node).kill)
		standby.start(d.current, standby.all()...)
	}
	if here, there := d.readInventory(standby).fence, d.readInventory(d.cluster).fence; here.Kind != lineage.Rehearsal || there.Set() {
		d.must("a rehearsal fences only the standby", fmt.Errorf("the standby has the fence %+v, and the primary %+v", here, there))
	}

	standby.must("link", "resume", "main")
	d.must("a rehearsal ends in a true standby", eventually(d.ctx, func(ctx context.Context) error {
		_, err := standby.run(ctx, "link", "verify", "main")
		return err
	}))
	d.awaitCopy(standby)
}
