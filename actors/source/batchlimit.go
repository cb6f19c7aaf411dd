package source

import (
	"math"
	"slices"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
)

var _ batching.Limiter = (*emitter)(nil)

// BatchLimit implements batching.Limiter.
func (e *emitter) BatchLimit() int {
	limit := math.MaxInt
	for _, c := range e.Channels {
		limit = min(limit, c.Capacity())
	}
	return limit
}

// Durable implements batching.Durability.
func (e *emitter) Durable() bool { return slices.ContainsFunc(e.Channels, channel.Ref.Durable) }
