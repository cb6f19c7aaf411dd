package source

import (
	"math"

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
