package site

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// checksTopic takes the probes' records between the disasters. It keeps them, so recoveries must too.
const checksTopic = "checks"

// checkGreen waits until the active cluster is green. Then every service must work. The shop must be open.
func (d *disasters) checkGreen() {
	awaitHealthy(d.active)
	connCtx, disconnect := context.WithCancel(d.ctx)
	defer disconnect()
	sending := func(r *kgo.Record) { d.shop.sending(writeOf(r)) }
	probes := prober{site: d.site, cluster: d.active, topic: checksTopic, connCtx: connCtx, sending: sending}.all()
	probes = append(probes, d.shop.lake.probe(), d.warehouse.probe(), (&relay{site: d.site}).probe())
	if d.fleet != nil {
		probes = append(probes, d.fleet.lake.probe())
	}
	if d.typed != nil {
		probes = append(probes, d.typed.probeRegistry())
	}
	atHome := d.active == d.cluster
	if atHome && d.layout.tier {
		probes = append(probes, probeUploads(d.site))
	}
	if atHome && d.standby != nil && d.standby.node.healthy(d.ctx) == nil { // not while its link is paused
		probes = append(probes, d.standby.probe("sales"))
	}
	d.must("health is true", passAll(d.ctx, probes))
	d.note("  is green, and %d probes pass", len(probes))
}
