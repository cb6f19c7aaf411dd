package txn

import (
	"github.com/sluicehq/sluice/actors/internal/producers"
)

// upgrade fills in the history that a stored value lacks.
func (v *value) upgrade(aborts *earlierAborts) {
	if v.state == PrepareCommit && v.history.decided == 0 { // an earlier release has decided, or the epoch was bumped
		v.history.decided = v.updated
	}
	aborts.complete(v)
}

// earlierAborts finds in the log when one producer epoch last aborted in each partition. That stands
// in for the offsets of history.aborts, which earlier releases do not store.
type earlierAborts struct {
	producer int64
	epoch    int16
	last     map[Partition]producers.Abort
}

// stateAt is the place of the state in a stored value, after its version, producer, epoch and timeout.
const stateAt = 2 + 8 + 2 + 4

// note takes the values of one transactional id in their order.
func (e *earlierAborts) note(stored []byte) {
	if len(stored) <= stateAt || State(stored[stateAt]) != PrepareAbort { // to decode all would slow a load
		return
	}
	v, err := decodeValue(stored)
	if err != nil || v.version >= versionBumps {
		return
	}
	if e.last == nil || !e.of(&v) {
		*e = earlierAborts{v.producer, v.epoch, map[Partition]producers.Abort{}}
	}
	for _, p := range v.partitions {
		e.last[p] = producers.AbortAfter((v.started + v.updated) / 2) // furthest from the markers on both sides
	}
}

func (e *earlierAborts) of(v *value) bool { return e.producer == v.producer && e.epoch == v.epoch }

// complete adds the aborts that the history of v lacks.
func (e *earlierAborts) complete(v *value) {
	for p, abort := range e.last {
		if e.of(v) && v.history.aborts[p] == 0 {
			v.history.setAbort(p, abort)
		}
	}
}
