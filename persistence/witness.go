package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// testimony is what the witness says. It lies beside Badger, so that a Badger
// that has silently lost its newest transactions is found out.
type testimony struct {
	generation uint64
	sequence   uint64 // of the last transaction
	high       int64  // no offset above was handed out
	shared     uint64 // the last frame of the shared segments that was fsynced
	nextGID    uint32
	clean      bool // the store was closed
	// starting: it was, and no start since has come to its end. So every log must
	// still reach the end that the stop has noted.
	starting bool
	boot     [16]byte
	manifest manifest
	ends     []logEnd // of logs with a lazy policy, as many as there is room for
}

// logEnd says that no offset of log gid from next on was handed out.
type logEnd struct {
	gid  uint32
	next record.Offset
}

// endOf is what is known of where log gid ended.
func (w testimony) endOf(gid uint32) record.Offset {
	for _, e := range w.ends {
		if e.gid == gid {
			return e.next
		}
	}
	if len(w.ends) == endsMax {
		return record.Offset(w.high)
	}
	return 0 // the log was made later
}

// knows says whether the witness has heard of acknowledged records of log gid.
func (w testimony) knows(gid uint32) bool {
	return slices.ContainsFunc(w.ends, func(e logEnd) bool { return e.gid == gid && e.next > 0 })
}

const (
	witnessMagic = 0x534c5754 // "SLWT"
	witnessHead  = 76
	witnessSlot  = 4096 // each slot in a block of its own
	endsMax      = (witnessSlot - witnessHead - 4) / 12
	// witnessEvery leaves half of the promised 100 ms for the sync.
	witnessEvery = 50 * time.Millisecond
)

func (w testimony) encode() []byte {
	b := binary.BigEndian.AppendUint32(nil, witnessMagic)
	b = binary.BigEndian.AppendUint32(b, w.nextGID)
	b = binary.BigEndian.AppendUint64(b, w.generation)
	b = binary.BigEndian.AppendUint64(b, w.sequence)
	b = binary.BigEndian.AppendUint64(b, uint64(w.high))
	b = append(b, w.boot[:]...)
	b = binary.BigEndian.AppendUint32(b, w.manifest.size)
	b = binary.BigEndian.AppendUint32(b, w.manifest.crc)
	b = binary.BigEndian.AppendUint64(b, w.manifest.inode)
	b = append(b, byte(btoi(w.clean)), byte(btoi(w.starting)))
	b = binary.BigEndian.AppendUint64(b, w.shared)
	b = binary.BigEndian.AppendUint16(b, uint16(len(w.ends)))
	for _, e := range w.ends {
		b = binary.BigEndian.AppendUint32(b, e.gid)
		b = binary.BigEndian.AppendUint64(b, uint64(e.next))
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, segment.Table))
}

func decodeTestimony(b []byte) (w testimony, ok bool) {
	if len(b) < witnessHead || binary.BigEndian.Uint32(b) != witnessMagic {
		return w, false
	}
	end := witnessHead + 12*int(binary.BigEndian.Uint16(b[witnessHead-2:]))
	if len(b) < end+4 || crc32.Checksum(b[:end], segment.Table) != binary.BigEndian.Uint32(b[end:]) {
		return w, false
	}
	w.nextGID = binary.BigEndian.Uint32(b[4:])
	w.generation = binary.BigEndian.Uint64(b[8:])
	w.sequence = binary.BigEndian.Uint64(b[16:])
	w.high = int64(binary.BigEndian.Uint64(b[24:]))
	copy(w.boot[:], b[32:48])
	w.manifest = manifest{binary.BigEndian.Uint32(b[48:]), binary.BigEndian.Uint32(b[52:]), binary.BigEndian.Uint64(b[56:])}
	w.clean, w.starting = b[64] == 1, b[65] == 1
	w.shared = binary.BigEndian.Uint64(b[66:])
	for at := witnessHead; at < end; at += 12 {
		w.ends = append(w.ends, logEnd{binary.BigEndian.Uint32(b[at:]), record.Offset(binary.BigEndian.Uint64(b[at+4:]))})
	}
	return w, true
}

// errNoWitness says that there is no witness that can be read.
var errNoWitness = errors.New("the durability checkpoint (file \"witness\") is missing or unreadable")

func readWitness(dir string) (testimony, error) {
	b, err := os.ReadFile(filepath.Join(dir, "witness"))
	if err != nil && !os.IsNotExist(err) {
		return testimony{}, err
	}
	var best testimony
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

// witness keeps the testimony up to date: two slots by turns, so that a torn
// write leaves the other.
type witness struct {
	opt    *Options
	dir    *dataDir
	health *health
	// progress returns how far the store is now: nextGID, ends, sequence and high.
	progress func() testimony

	f     *os.File // nil until start
	mu    sync.Mutex
	now   testimony
	names *names
	// settled: the logs are as they will be; before, the ends are what the run
	// before has left.
	settled bool
	dirty   chan struct{}
	quit    chan struct{}
	done    chan struct{}
}

func newWitness(opt *Options, dir *dataDir, h *health) *witness {
	return &witness{opt: opt, dir: dir, health: h, dirty: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{})}
}

// start takes over from the last run and says that the store is open.
func (w *witness) start(from testimony) error {
	f, err := os.OpenFile(filepath.Join(w.dir.path, "witness"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	names, err := openNames(w.dir.path)
	if err != nil {
		f.Close()
		return err
	}
	from.starting = from.starting || from.clean
	w.f, w.now, w.names = f, from, names
	if err = w.write(false); err == nil {
		err = segment.SyncDir(w.opt.Faults, w.dir.path)
	}
	if err != nil {
		f.Close()
		names.f.Close()
		w.f = nil
		return err
	}
	task.Go(stopNode, w.run)
	return nil
}

// settle says that all doubt about earlier runs is dealt with.
func (w *witness) settle() error {
	w.mu.Lock()
	w.now.boot, w.now.starting, w.settled = w.dir.boot, false, true
	w.mu.Unlock()
	return w.write(false)
}

// name notes the name of a log without a segment.
func (w *witness) name(gid uint32, name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.names.add(gid, name)
}

// touch has the testimony written soon.
func (w *witness) touch() {
	select {
	case w.dirty <- struct{}{}:
	default:
	}
}

func (w *witness) run() {
	defer close(w.done)
	for {
		select {
		case <-w.quit:
			return
		case <-w.dirty:
		}
		select {
		case <-w.quit:
			return
		case <-time.After(witnessEvery):
		}
		if err := w.write(false); err != nil {
			w.health.fail(err)
			return
		}
	}
}

// stop ends the witness; a clean stop is its last word.
func (w *witness) stop(clean bool) error {
	close(w.quit)
	<-w.done
	defer w.f.Close()
	defer w.names.f.Close()
	if !clean {
		return nil
	}
	if err := w.write(true); err != nil {
		return err
	}
	return os.RemoveAll(w.names.f.Name())
}

func (w *witness) write(clean bool) error {
	defer w.health.latency.end(w.health.latency.begin())
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.progress()
	w.now.nextGID = max(w.now.nextGID, at.nextGID)
	if w.settled {
		w.now.ends = at.ends
	}
	synced := w.names.added
	if err := w.names.sync(); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	if synced {
		at = w.progress() // the store went on during that fsync
	}
	w.now.generation++
	w.now.sequence = max(w.now.sequence, at.sequence)
	w.now.high = max(w.now.high, at.high)
	w.now.shared = max(w.now.shared, w.dir.shared.Durable())
	w.now.clean = clean
	manifest, err := w.now.manifest.follow(w.dir.badgerDir())
	if err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	w.now.manifest = manifest
	if err := segment.Before(w.opt.Faults, OpWitness, w.f.Name()); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	if _, err := w.f.WriteAt(w.now.encode(), int64(w.now.generation%2)*witnessSlot); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	if err := segment.Fdatasync(w.f); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	return nil
}

// bootID tells one run of the machine from the next: what was written and not
// synced outlives a process, not the machine.
func bootID(given string) (id [16]byte) {
	if given == "" {
		b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
		if err != nil {
			return id
		}
		given = strings.ReplaceAll(strings.TrimSpace(string(b)), "-", "")
	}
	crc := crc32.Checksum([]byte(given), segment.Table)
	copy(id[:], given)
	binary.BigEndian.PutUint32(id[12:], crc)
	return id
}
