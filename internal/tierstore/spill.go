package tierstore

import (
	"errors"
	"os"
	"slices"
	"sort"
	"strconv"
	"sync"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// A spill file consists of slots. Each holds a frame, whose payload leaves room for encryption.
	slotBytes        = 64 << 10
	slotPayloadBytes = slotBytes - 128
	// seekPointBytes is the least distance between two seekPoints.
	seekPointBytes = 128 << 10

	// A spill file takes at most maxSpillBytes, and grows only while spillHeadroom times its size stays free.
	maxSpillBytes = 16 << 30
	spillHeadroom = 3
)

var errSpillFull = errors.New("the spill file has reached its limit")

// ScratchSpace is a *persistence.Scratch: disk space that is lent until records need it.
type ScratchSpace interface {
	Fits(bytes int64) error
	Take(bytes int64) error
	Release()
}

// SpillOptions say where the cache keeps unread records that do not fit in its memory.
type SpillOptions struct {
	Dir    string // "": nowhere
	Space  ScratchSpace
	Cipher Cipher // nil: no encryption
}

// spiller writes batches to a temporary file, which it creates on demand. It is safe for concurrent use.
type spiller struct {
	SpillOptions

	mu     sync.Mutex // held during disk I/O
	file   *spillFile
	writes int
}

// spillFile has no name, so a crash leaves nothing behind. Once it is closed, reads of it fail.
type spillFile struct {
	*os.File

	mu    sync.Mutex // never held during disk I/O
	slots int32
	free  []int32
}

// spilled are the batches of one piece in a spillFile.
type spilled struct {
	file     *spillFile
	frames   framer
	overhead int // of each frame
	bytes    int
	slots    []int32
	points   []seekPoint // the first is at position 0
}

// seekPoint is where a batch begins.
type seekPoint struct {
	offset   record.Offset
	position int
}

func seekPoints(data batches) (points []seekPoint) {
	position, due := 0, 0
	for batch := range data.all {
		if position >= due {
			points, due = append(points, seekPoint{batch.BaseOffset(), position}), position+seekPointBytes
		}
		position += len(batch)
	}
	return points
}

func (s *spiller) write(data batches) (*spilled, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slots, err := s.allocate((len(data) + slotPayloadBytes - 1) / slotPayloadBytes)
	if err != nil {
		return nil, err
	}
	s.writes++
	out := &spilled{file: s.file, frames: framer{"spill " + strconv.Itoa(s.writes), s.Cipher}, bytes: len(data), slots: slots, points: seekPoints(data)}
	buf := record.GetBuffer(slotBytes)
	defer record.PutBuffer(buf)
	for i, slot := range slots {
		payload := data[i*slotPayloadBytes:][:out.payloadBytes(i)]
		frame := out.framerOf(i).seal(append(buf, payload...), 0, false)
		out.overhead = len(frame) - len(payload)
		if _, err := s.file.WriteAt(frame, int64(slot)*slotBytes); err != nil {
			out.free()
			return nil, err
		}
	}
	return out, nil
}

func (s *spiller) allocate(slots int) ([]int32, error) {
	if err := s.open(); err != nil {
		return nil, err
	}
	if total, free := s.file.usage(); free < slots {
		growth := int64(slots-free) * slotBytes
		size := int64(total)*slotBytes + growth
		if size > maxSpillBytes {
			return nil, errSpillFull
		}
		if err := s.Space.Fits(growth + spillHeadroom*size); err != nil {
			return nil, err
		}
		if err := s.Space.Take(growth); err != nil {
			return nil, err
		}
		s.file.grow(slots - free)
	}
	return s.file.take(slots), nil
}

func (s *spiller) open() error {
	if s.file != nil {
		return nil
	}
	file, err := os.CreateTemp(s.Dir, ".tier-cache-")
	if err != nil {
		return err
	}
	if err := os.Remove(file.Name()); err != nil {
		return errors.Join(err, file.Close())
	}
	s.file = &spillFile{File: file}
	return nil
}

// reclaim deletes the file if it is unused, if records need its space, or with force.
func (s *spiller) reclaim(force bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file == nil {
		return
	}
	if total, free := s.file.usage(); force || free == total || s.Space.Take(0) != nil {
		_ = s.file.Close() // its content is not needed
		s.file = nil
		s.Space.Release()
	}
}

func (f *spillFile) usage() (total, free int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int(f.slots), len(f.free)
}

func (f *spillFile) grow(slots int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for range slots {
		f.free = append(f.free, f.slots)
		f.slots++
	}
}

// take prefers the slots that were freed last, which are likely to be in the page cache.
func (f *spillFile) take(slots int) []int32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	left := len(f.free) - slots
	taken := slices.Clone(f.free[left:])
	f.free = f.free[:left]
	return taken
}

func (s *spilled) free() {
	s.file.mu.Lock()
	defer s.file.mu.Unlock()
	s.file.free = append(s.file.free, s.slots...)
}

func (s *spilled) memory() int64 { return int64(128 + 4*len(s.slots) + 16*len(s.points)) }

func (s *spilled) payloadBytes(i int) int { return min(slotPayloadBytes, s.bytes-i*slotPayloadBytes) }

// framerOf makes the frame in s.slots[i] valid only there.
func (s *spilled) framerOf(i int) framer {
	return framer{s.frames.label + "/" + strconv.Itoa(i), s.frames.cipher}
}

// each visits the batches from the seekPoint before from on, until visit returns false.
func (s *spilled) each(from record.Offset, visit func(record.Batch) bool) error {
	after := sort.Search(len(s.points), func(i int) bool { return s.points[i].offset > from })
	start := s.points[max(after-1, 0)].position
	pending := record.GetBuffer(min(s.bytes, wholeObjectBytes)) // begins with a batch that is not whole yet
	defer record.PutBuffer(pending)
	for i := start / slotPayloadBytes; i < len(s.slots); i++ {
		payload, err := s.readSlot(i)
		if err != nil {
			return err
		}
		pending = append(pending, payload[max(0, start-i*slotPayloadBytes):]...)
		record.PutBuffer(payload)
		rest := record.Batch(pending)
		for len(rest) >= record.HeaderSize && rest.Size() <= len(rest) {
			if !visit(rest[:rest.Size()]) {
				return nil
			}
			rest = rest[rest.Size():]
		}
		if len(rest) < len(pending) {
			pending = append(pending[:0], rest...)
		}
	}
	return nil
}

func (s *spilled) readSlot(i int) ([]byte, error) {
	size := s.payloadBytes(i) + s.overhead
	frame := record.GetBuffer(size)[:size]
	if _, err := s.file.ReadAt(frame, int64(s.slots[i])*slotBytes); err != nil {
		return nil, err
	}
	return s.framerOf(i).open(frame, 0, size)
}
