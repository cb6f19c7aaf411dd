package node

import (
	"encoding/binary"
	"log/slog"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

var incarnationKey = persistence.NodeKey("incarnation")

// incarnations number the processes of a node. Of two, others take the one with the higher number.
type incarnations struct {
	// incarnation is the time of this process's start in nanoseconds, or more where the clock was set back.
	incarnation uint64
	// lastIncarnation is that of the store's last run, or the time of its restore; 0: unknown.
	lastIncarnation uint64
	unsaved         bool
}

func nextIncarnation(store *persistence.Store, now time.Time, log *slog.Logger) incarnations {
	next := incarnations{incarnation: uint64(now.UnixNano()), unsaved: true}
	if v, _, _ := store.Get(incarnationKey); len(v) == 8 { // after an error it is unknown
		last := binary.BigEndian.Uint64(v)
		restored, _ := store.Restored() // the broker reports the error
		next.incarnation, next.lastIncarnation = max(next.incarnation, last+1), max(last, restored.Incarnation*uint64(time.Microsecond))
	}
	next.saveIncarnation(store, log)
	return next
}

// saveIncarnation can be repeated: a node starts on a full disk too.
func (i *incarnations) saveIncarnation(store *persistence.Store, log *slog.Logger) {
	if !i.unsaved {
		return
	}
	err := store.Do(&persistence.Write{Sets: []persistence.KV{{Key: incarnationKey, Value: binary.BigEndian.AppendUint64(nil, i.incarnation)}}})
	i.unsaved = err != nil
	if i.unsaved {
		log.Warn("cannot store the node's incarnation number; the next start may take the directory for an old copy", "err", err)
	}
}
