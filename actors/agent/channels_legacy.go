package agent

import (
	"cmp"
	"math"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

// jdbcChannel is a file channel under the JDBC channel's properties.
func (g *Agent) jdbcChannel(c *topologies.Component, spec *channel.Spec) error {
	spec.Capacity = cmp.Or(c.Settings.Int("maximum.capacity"), math.MaxInt32)
	spec.KeepAlive = 3 * time.Second // the file channel's default
	return g.openLog(spec, persistence.Always)
}

// pseudoTxnChannel is a memory channel with the default limit on bytes.
func (g *Agent) pseudoTxnChannel(c *topologies.Component, spec *channel.Spec) error {
	spec.Capacity, spec.KeepAlive = c.Settings.Int("capacity"), c.Settings.Duration("keep-alive")
	spec.ByteCapacity = heap * 8 / 10
	return nil
}
