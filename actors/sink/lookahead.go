package sink

import (
	"errors"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
)

// A refused batch grows by lookaheadFactor with each retry, until it reaches one of the limits.
const (
	lookaheadFactor    = 4
	lookaheadEventsMax = 10_000
	lookaheadBytesMax  = 8 << 20
)

// lookaheadAfter returns how many events the take after a delivery of l may have, whatever the
// batch size. It is 0 unless err is a private.Ambiguous.
func lookaheadAfter(l *channel.Lease, err error) int {
	if _, ok := errors.AsType[private.Ambiguous](err); !ok {
		return 0
	}
	if l.Bytes >= lookaheadBytesMax {
		return l.Records
	}
	return min(lookaheadFactor*l.Records, lookaheadEventsMax)
}
