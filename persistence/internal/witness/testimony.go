package witness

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

// Testimony is what the witness says. It lies beside Badger, so that a Badger
// that has silently lost its newest transactions is found out.
type Testimony struct {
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
	Ends     []LogEnd // of logs with a lazy policy, as many as there is room for
}

// LogEnd says that no offset of log gid from next on was handed out.
type LogEnd struct {
	GID  uint32
	Next record.Offset
}

// EndOf is what is known of where log gid ended.
func (w Testimony) EndOf(gid uint32) record.Offset {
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

// Knows says whether the witness has heard of acknowledged records of log gid.
func (w Testimony) Knows(gid uint32) bool {
	return slices.ContainsFunc(w.Ends, func(e LogEnd) bool { return e.GID == gid && e.Next > 0 })
}

// Unrecorded is the doubt about offsets that w had not heard of before a crash, in a log that has
// lost its tail from end on. Their number is unknown.
func (w Testimony) Unrecorded(log string, end record.Offset) []health.Doubt {
	if w.Clean || w.Flushed {
		return nil
	}
	first := max(end, record.Offset(w.High))
	return []health.Doubt{{Log: log, First: first, Next: first, What: "records of the last 100 ms before the crash may be lost too"}}
}

// MachineStopped says that what was written and not synced is gone.
func MachineStopped(dd *datadir.Dir, w Testimony) bool {
	unknown := dd.Boot == [16]byte{}
	return !w.Clean && !w.Flushed && (w.Boot != dd.Boot || unknown)
}

const (
	witnessMagic = 0x534c5754 // "SLWT"
	witnessHead  = 76
	witnessSlot  = 4096 // each slot in a block of its own
	EndsMax      = (witnessSlot - witnessHead - 4) / 12
	// witnessEvery leaves half of the promised 100 ms for the sync.
	witnessEvery = 50 * time.Millisecond
)

func (w Testimony) Encode() []byte {
	b := binary.BigEndian.AppendUint32(nil, witnessMagic)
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

func decodeTestimony(b []byte) (w Testimony, ok bool) {
	if len(b) < witnessHead || binary.BigEndian.Uint32(b) != witnessMagic {
		return w, false
	}
	end := witnessHead + 12*int(binary.BigEndian.Uint16(b[witnessHead-2:]))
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
	for at := witnessHead; at < end; at += 12 {
		w.Ends = append(w.Ends, LogEnd{binary.BigEndian.Uint32(b[at:]), record.Offset(binary.BigEndian.Uint64(b[at+4:]))})
	}
	return w, true
}

// errNoWitness says that there is no witness that can be read.
var errNoWitness = errors.New("the durability checkpoint (file \"witness\") is missing or unreadable")

func Read(dir string) (Testimony, error) {
	b, err := os.ReadFile(filepath.Join(dir, "witness"))
	if err != nil && !os.IsNotExist(err) {
		return Testimony{}, err
	}
	var best Testimony
	found := false
	for at := 0; at < len(b) && at <= witnessSlot; at += witnessSlot {
		if w, ok := decodeTestimony(b[at:min(at+witnessSlot, len(b))]); ok && (!found || w.generation > best.generation) {
			best, found = w, true
		}
	}
	if !found {
		return best, errNoWitness
	}
	return best, nil
}

// LastSequence returns the last transaction that the witness in dir names, for disks.Set.Load.
func LastSequence(dir string) uint64 {
	w, err := Read(dir)
	if err != nil { // Load reports that
		return disks.UnknownSequence
	}
	return w.Sequence
}

// Load reads the witness and weighs it against what is there.
func Load(dd *datadir.Dir, old bool) (Testimony, error) {
	w, err := Read(dd.Path)
	switch {
	case errors.Is(err, errNoWitness) && !old:
		return Testimony{Clean: true}, nil
	case errors.Is(err, errNoWitness):
		return w, dd.DoubtAll(err.Error() + ": cannot verify that the newest transactions are on disk")
	case err != nil:
		return w, err
	case !old && w.Sequence > 0:
		return w, dd.DoubtAll(fmt.Sprintf("Badger and the segments are missing, but the durability checkpoint records %d transactions", w.Sequence))
	}
	return w, nil
}
