package durability

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/record"
)

// Checkpoint records how far the store had come. It lies beside Badger, in the file "witness",
// so that a start detects a Badger that has silently lost its newest transactions.
type Checkpoint struct {
	generation uint64
	Sequence   uint64 // of the last transaction
	High       int64  // no offset above was handed out
	Shared     uint64 // the last frame of the shared segments that was fsynced
	NextGID    uint32
	Clean      bool // the store was closed
	// Starting: it was, and no start since has come to its end. So every log must
	// still reach the end that the stop has noted.
	Starting bool
	// Flushed: the stop would have been clean but for offline logs. The others were fsynced.
	Flushed  bool
	Boot     [16]byte
	Manifest badgerdb.Manifest
	Ends     []LogEnd // of logs with an interval policy, as many as there is room for
}

// LogEnd says that no offset of log gid from next on was handed out.
type LogEnd struct {
	GID  uint32
	Next record.Offset
}

// EndOf is what is known of where log gid ended.
func (w Checkpoint) EndOf(gid uint32) record.Offset {
	for _, e := range w.Ends {
		if e.GID == gid {
			return e.Next
		}
	}
	if len(w.Ends) == EndsMax {
		return record.Offset(w.High)
	}
	return 0 // the log was made later
}

// Knows says whether w covers acknowledged records of log gid.
func (w Checkpoint) Knows(gid uint32) bool {
	return slices.ContainsFunc(w.Ends, func(e LogEnd) bool { return e.GID == gid && e.Next > 0 })
}

// Unrecorded is the possible loss of offsets that w had not heard of before a crash, in a log that has
// lost its tail from end on. Their number is unknown.
func (w Checkpoint) Unrecorded(log string, end record.Offset) []health.Doubt {
	if w.Clean || w.Flushed {
		return nil
	}
	first := max(end, record.Offset(w.High))
	return []health.Doubt{{Log: log, First: first, Next: first, What: "records of the last 100 ms before the crash may be lost too"}}
}

// MachineStopped says that what was written and not synced is gone.
func MachineStopped(dd *datadir.Dir, w Checkpoint) bool {
	unknown := dd.Boot == [16]byte{}
	return !w.Clean && !w.Flushed && (w.Boot != dd.Boot || unknown)
}

const (
	checkpointMagic = 0x534c5754 // "SLWT"
	checkpointHead  = 76
	checkpointSlot  = 4096 // each slot in a block of its own
	EndsMax         = (checkpointSlot - checkpointHead - 4) / 12
	// checkpointEvery leaves half of the promised 100 ms for the sync.
	checkpointEvery = 50 * time.Millisecond
)

func (w Checkpoint) Encode() []byte {
	b := binary.BigEndian.AppendUint32(nil, checkpointMagic)
	b = binary.BigEndian.AppendUint32(b, w.NextGID)
	b = binary.BigEndian.AppendUint64(b, w.generation)
	b = binary.BigEndian.AppendUint64(b, w.Sequence)
	b = binary.BigEndian.AppendUint64(b, uint64(w.High))
	b = append(b, w.Boot[:]...)
	b = binary.BigEndian.AppendUint32(b, w.Manifest.Size)
	b = binary.BigEndian.AppendUint32(b, w.Manifest.CRC)
	b = binary.BigEndian.AppendUint64(b, w.Manifest.Inode)
	b = append(b, byte(btoi(w.Clean)+2*btoi(w.Flushed)), byte(btoi(w.Starting)))
	b = binary.BigEndian.AppendUint64(b, w.Shared)
	b = binary.BigEndian.AppendUint16(b, uint16(len(w.Ends)))
	for _, e := range w.Ends {
		b = binary.BigEndian.AppendUint32(b, e.GID)
		b = binary.BigEndian.AppendUint64(b, uint64(e.Next))
	}
	return checksum.Append(b, 0)
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func decodeCheckpoint(b []byte) (w Checkpoint, ok bool) {
	if len(b) < checkpointHead || binary.BigEndian.Uint32(b) != checkpointMagic {
		return w, false
	}
	end := checkpointHead + 12*int(binary.BigEndian.Uint16(b[checkpointHead-2:]))
	if len(b) < end+4 || !checksum.Valid(b[:end+4]) {
		return w, false
	}
	w.NextGID = binary.BigEndian.Uint32(b[4:])
	w.generation = binary.BigEndian.Uint64(b[8:])
	w.Sequence = binary.BigEndian.Uint64(b[16:])
	w.High = int64(binary.BigEndian.Uint64(b[24:]))
	copy(w.Boot[:], b[32:48])
	w.Manifest = badgerdb.Manifest{Size: binary.BigEndian.Uint32(b[48:]), CRC: binary.BigEndian.Uint32(b[52:]), Inode: binary.BigEndian.Uint64(b[56:])}
	w.Clean, w.Flushed, w.Starting = b[64] == 1, b[64] == 2, b[65] == 1
	w.Shared = binary.BigEndian.Uint64(b[66:])
	for at := checkpointHead; at < end; at += 12 {
		w.Ends = append(w.Ends, LogEnd{binary.BigEndian.Uint32(b[at:]), record.Offset(binary.BigEndian.Uint64(b[at+4:]))})
	}
	return w, true
}

// errNoCheckpoint says that there is no checkpoint that can be read.
var errNoCheckpoint = errors.New("the durability checkpoint (file \"witness\") is missing or unreadable")

func Read(dir string) (Checkpoint, error) {
	b, err := os.ReadFile(filepath.Join(dir, "witness"))
	if err != nil && !os.IsNotExist(err) {
		return Checkpoint{}, err
	}
	var best Checkpoint
	found := false
	for at := 0; at < len(b) && at <= checkpointSlot; at += checkpointSlot {
		if w, ok := decodeCheckpoint(b[at:min(at+checkpointSlot, len(b))]); ok && (!found || w.generation > best.generation) {
			best, found = w, true
		}
	}
	if !found {
		return best, errNoCheckpoint
	}
	return best, nil
}

// LastSequence returns the last transaction that the durability checkpoint in dir names, for disks.Set.Load.
func LastSequence(dir string) uint64 {
	w, err := Read(dir)
	if err != nil { // Load reports that
		return disks.UnknownSequence
	}
	return w.Sequence
}

// Load reads the durability checkpoint and compares it with the store.
func Load(dd *datadir.Dir, old bool) (Checkpoint, error) {
	w, err := Read(dd.Path)
	switch {
	case errors.Is(err, errNoCheckpoint) && !old:
		return Checkpoint{Clean: true}, nil
	case errors.Is(err, errNoCheckpoint):
		return w, dd.DamagedStore(err.Error() + ": cannot verify that the newest transactions are on disk")
	case err != nil:
		return w, err
	case !old && w.Sequence > 0:
		return w, dd.DamagedStore(fmt.Sprintf("Badger and the segments are missing, but the durability checkpoint records %d transactions", w.Sequence))
	}
	return w, nil
}
