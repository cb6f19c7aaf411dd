package segscan

import (
	"bytes"
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A scan keeps no frames, only a summary of each file. Whoever needs frames reads those files again.

// File is the summary of one segment.
type File struct {
	folder   string
	id       uint32
	Offsets  layout.Span // around its batches
	lastMeta uint64      // the index of its last frame that changes state
}

// scanFile gives fn the frames of a segment, and adds it to v.files.
func (v *Log) scanFile(folder string, id uint32, fn func(*segment.Frame) error) ([]segment.Hole, error) {
	file := File{folder: folder, id: id, Offsets: layout.Span{First: math.MaxInt64}}
	holes, err := v.salvage(folder, id, func(f *segment.Frame) error {
		if v.isBatch(f) {
			file.Offsets = layout.Span{First: min(file.Offsets.First, f.Base), Next: max(file.Offsets.Next, layout.FrameSpan(f).Next)}
		}
		if f.Kind != segment.State && len(f.Meta) > 0 {
			file.lastMeta = f.Index
		}
		return fn(f)
	})
	v.files = append(v.files, file)
	return holes, err
}

func (v *Log) isBatch(f *segment.Frame) bool {
	return f.Kind == segment.Batch && f.GID == v.GID && f.Count > 0 && f.Base >= 0
}

// revocation is a frame of a log's own segments that invalidates earlier ones: the batches from a
// Raft index on, or all frames from a frame index on. The other of the two is math.MaxUint64.
type revocation struct {
	at           segment.Place
	entry, index uint64
}

// revoked reports whether a later frame has invalidated the batch of f, and its changes of state.
func (v *Log) revoked(f *segment.Frame) (batch, meta bool) {
	for _, r := range slices.Backward(v.revocations) {
		if r.at.Segment < f.At.Segment || r.at.Segment == f.At.Segment && r.at.Offset <= f.At.Offset {
			break
		}
		batch, meta = batch || f.Entry >= r.entry, meta || f.Index >= r.index
	}
	return batch || meta, meta
}

// EachFrameOf gives fn the frames of one segment that can be read.
func EachFrameOf(c *encryption.Cipher, p *datadir.Pass, folder string, id uint32, fn func(*segment.Frame) error) error {
	_, err := (&Log{cipher: c, pass: p}).salvage(folder, id, fn)
	return err
}

// eachFrame reads the wanted files again.
func (v *Log) eachFrame(p *datadir.Pass, wanted func(File) bool, fn func(*segment.Frame) error) error {
	for _, file := range v.files {
		if !wanted(file) {
			continue
		}
		if err := EachFrameOf(v.cipher, p, file.folder, file.id, fn); err != nil {
			return err
		}
	}
	return nil
}

// EachBatch is eachFrame for the batches that count.
func (v *Log) EachBatch(p *datadir.Pass, wanted func(File) bool, fn func(*segment.Frame) error) error {
	return v.eachFrame(p, wanted, func(f *segment.Frame) error {
		if revoked, _ := v.revoked(f); revoked || !v.isBatch(f) || logindex.Pack(f.At.Segment) && !v.counts(f) {
			return nil
		}
		return fn(f)
	})
}

// State is the newest value that frames have for each key, in whatever order they are read.
type State struct {
	values  map[string]stampedValue
	dropped map[string]uint64 // by key prefix: values with a lower stamp are gone
}

type stampedValue struct {
	value []byte // nil: deleted
	stamp uint64 // twice the number of the write, plus 1 for a state frame, which follows it
}

func NewState() *State {
	return &State{values: map[string]stampedValue{}, dropped: map[string]uint64{}}
}

func (s *State) apply(meta []byte, stamp uint64) error {
	put := func(k, value []byte) error {
		if stamp >= s.values[string(k)].stamp {
			s.values[string(k)] = stampedValue{bytes.Clone(value), stamp}
		}
		return nil
	}
	return layout.ReadMeta(meta, layout.MetaVisitor{Set: put, Delete: func(k []byte) error { return put(k, nil) }})
}

// AddChanges takes the changes in the frames of v after the one with this index.
func (s *State) AddChanges(p *datadir.Pass, v *Log, after uint64) error {
	return v.eachFrame(p, func(file File) bool { return file.lastMeta > after }, func(f *segment.Frame) error {
		if _, revoked := v.revoked(f); revoked || f.Kind == segment.State || f.Index <= after || f.GID != v.GID {
			return nil
		}
		return s.apply(f.Meta, 2*f.Write)
	})
}

// AddStateFrame takes the newest state frame of v.
func (s *State) AddStateFrame(v *Log) error {
	stamp := 2*v.stateWrite + 1
	for _, prefix := range v.Reg.State {
		s.dropped[string(prefix)] = max(s.dropped[string(prefix)], stamp)
	}
	return s.apply(v.state, stamp)
}

// All yields the values that no later state frame has left out.
func (s *State) All(yield func(key string, value []byte) bool) {
	for k, v := range s.values {
		dropped := false
		for n := range len(k) + 1 {
			dropped = dropped || v.stamp < s.dropped[k[:n]]
		}
		if !dropped && !yield(k, v.value) {
			return
		}
	}
}

// scanGeneration adds the batches of the newest generation in dir that was
// finished: the segments before it may be gone. One that was not, the old
// generation or the log itself stands for.
func (v *Log) scanGeneration(dir string) error {
	numbers, err := datadir.GenerationsIn(dir)
	if err != nil {
		return err
	}
	named := v.Generation // by Badger; it counts even if an interrupted repair has left a segment unsealed
	for _, number := range slices.Backward(numbers) {
		folder := datadir.GenerationFolder(dir, number)
		ids, err := segment.List(folder)
		if err != nil {
			return err
		}
		if len(ids) == 0 || named != 0 && number != named {
			continue
		}
		if _, sealed, err := segment.ReadFooter(segment.Path(folder, ids[len(ids)-1])); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		} else if !sealed && named == 0 {
			continue
		}
		v.Generation = number
		return v.takeGeneration(folder, ids)
	}
	return nil
}

func (v *Log) takeGeneration(folder string, ids []uint32) error {
	for _, id := range ids {
		_, err := v.scanFile(folder, id, func(f *segment.Frame) error {
			switch {
			case f.Kind == segment.State && !v.Known && len(f.Meta) > 0:
				st, err := layout.DecodeState(bytes.Clone(f.Meta))
				if err != nil {
					return err
				}
				v.Reg, v.Known, v.Start = st.Registration, true, max(v.Start, st.Start)
			case v.isBatch(f):
				v.GenerationEnd = max(v.GenerationEnd, layout.FrameSpan(f).Next)
				v.Next = max(v.Next, v.GenerationEnd)
			}
			return nil
		})
		if err != nil {
			return err // a hole shows as what is missing
		}
	}
	return nil
}
