package node

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

// runsKey lists the store's last incarnations, 8 bytes each. The newest is the last.
var runsKey = persistence.NodeKey("runs")

// runsMax is how many starts in a row may fail before a run on another directory is forgotten.
const runsMax = 1000

// incarnations number the processes of a node. Of two, others take the one with the higher number.
type incarnations struct {
	// incarnation is the time of this process's start in nanoseconds, or more where the clock was set back.
	incarnation uint64
	earlierRuns []uint64 // see broker.Env
	unsaved     bool
}

func nextIncarnation(store *persistence.Store, now time.Time, log *slog.Logger) incarnations {
	next := incarnations{incarnation: uint64(now.UnixNano()), unsaved: true}
	if listed, _, _ := store.Get(runsKey); len(listed) >= 8 { // after an error they are unknown
		last := binary.BigEndian.Uint64(listed[len(listed)-8:])
		restored, _ := store.Restored() // the broker reports the error
		next.incarnation = max(next.incarnation, last+1)
		next.earlierRuns = earlierRuns(listed, restored.Incarnation*uint64(time.Microsecond))
	}
	next.saveIncarnation(store, log)
	return next
}

// earlierRuns takes the value of runsKey, which is not empty, and the time of the last restore or 0.
func earlierRuns(listed []byte, restoredAt uint64) []uint64 {
	var runs []uint64
	for ; len(listed) >= 8; listed = listed[8:] {
		runs = append(runs, binary.BigEndian.Uint64(listed))
	}
	if runs[0] < restoredAt {
		runs = slices.DeleteFunc(runs, func(run uint64) bool { return run <= restoredAt })
		runs = slices.Insert(runs, 0, restoredAt)
	}
	return runs[max(0, len(runs)-runsMax):]
}

// saveIncarnation can be repeated: a node starts on a full disk too.
func (i *incarnations) saveIncarnation(store *persistence.Store, log *slog.Logger) {
	if !i.unsaved {
		return
	}
	var runs []byte
	for _, run := range i.earlierRuns {
		runs = binary.BigEndian.AppendUint64(runs, run)
	}
	runs = binary.BigEndian.AppendUint64(runs, i.incarnation)
	err := store.Do(&persistence.Write{Sets: []persistence.KV{{Key: runsKey, Value: runs}}})
	i.unsaved = err != nil
	if i.unsaved {
		log.Warn("cannot store the node's incarnation number; the next start may take the directory for an old copy", "err", err)
	}
}
