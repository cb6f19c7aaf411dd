package persistence

import (
	"bytes"
	"math"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A survey keeps no frames, only a summary of each file. Whoever needs frames reads those files again.

// surveyedFile is the summary of one segment.
type surveyedFile struct {
	folder   string
	id       uint32
	offsets  span   // around its batches
	lastMeta uint64 // the index of its last frame that changes state
}

func frameSpan(f *segment.Frame) span { return span{f.Base, f.Base + record.Offset(f.Count)} }

// surveyFile gives fn the frames of a segment, and adds it to v.files.
func (v *survey) surveyFile(folder string, id uint32, fn func(*segment.Frame) error) ([]segment.Hole, error) {
	file := surveyedFile{folder: folder, id: id, offsets: span{first: math.MaxInt64}}
	holes, err := v.salvage(folder, id, func(f *segment.Frame) error {
		if v.isBatch(f) {
			file.offsets = span{min(file.offsets.first, f.Base), max(file.offsets.next, frameSpan(f).next)}
		}
		if f.Kind != segment.State && len(f.Meta) > 0 {
			file.lastMeta = f.Index
		}
		return fn(f)
	})
	v.files = append(v.files, file)
	return holes, err
}

func (v *survey) isBatch(f *segment.Frame) bool {
	return f.Kind == segment.Batch && f.GID == v.gid && f.Count > 0 && f.Base >= 0
}

// revocation is a frame of a log's own segments that invalidates earlier ones: the batches from a
// Raft index on, or all frames from a frame index on. The other of the two is math.MaxUint64.
type revocation struct {
	at           segment.Place
	entry, index uint64
}

// revoked reports whether a later frame has invalidated the batch of f, and its changes of state.
func (v *survey) revoked(f *segment.Frame) (batch, meta bool) {
	for _, r := range slices.Backward(v.revocations) {
		if r.at.Segment < f.At.Segment || r.at.Segment == f.At.Segment && r.at.Offset <= f.At.Offset {
			break
		}
		batch, meta = batch || f.Entry >= r.entry, meta || f.Index >= r.index
	}
	return batch || meta, meta
}

// eachFrame reads the wanted files again.
func (v *survey) eachFrame(p *pass, wanted func(surveyedFile) bool, fn func(*segment.Frame) error) error {
	again := survey{cipher: v.cipher, pass: p} // v has the holes already
	for _, file := range v.files {
		if !wanted(file) {
			continue
		}
		if _, err := again.salvage(file.folder, file.id, fn); err != nil {
			return err
		}
	}
	return nil
}

// eachBatch is eachFrame for the batches that count.
func (v *survey) eachBatch(p *pass, wanted func(surveyedFile) bool, fn func(*segment.Frame) error) error {
	return v.eachFrame(p, wanted, func(f *segment.Frame) error {
		if revoked, _ := v.revoked(f); revoked || !v.isBatch(f) || logindex.Pack(f.At.Segment) && !v.counts(f) {
			return nil
		}
		return fn(f)
	})
}

// salvagedState is the newest value that frames have for each key, in whatever order they are read.
type salvagedState struct {
	values  map[string]stampedValue
	dropped map[string]uint64 // by key prefix: values with a lower stamp are gone
}

type stampedValue struct {
	value []byte // nil: deleted
	stamp uint64 // twice the number of the write, plus 1 for a state frame, which follows it
}

func (s *salvagedState) apply(meta []byte, stamp uint64) error {
	put := func(k, value []byte) error {
		if stamp >= s.values[string(k)].stamp {
			s.values[string(k)] = stampedValue{bytes.Clone(value), stamp}
		}
		return nil
	}
	return readMeta(meta, changes{set: put, delete: func(k []byte) error { return put(k, nil) }})
}

// addChanges takes the changes in the frames of v after the one with this index.
func (s *salvagedState) addChanges(p *pass, v *survey, after uint64) error {
	return v.eachFrame(p, func(file surveyedFile) bool { return file.lastMeta > after }, func(f *segment.Frame) error {
		if _, revoked := v.revoked(f); revoked || f.Kind == segment.State || f.Index <= after || f.GID != v.gid {
			return nil
		}
		return s.apply(f.Meta, 2*f.Write)
	})
}

// addStateFrame takes the newest state frame of v.
func (s *salvagedState) addStateFrame(v *survey) error {
	stamp := 2*v.stateWrite + 1
	for _, prefix := range v.reg.state {
		s.dropped[string(prefix)] = max(s.dropped[string(prefix)], stamp)
	}
	return s.apply(v.state, stamp)
}

// all yields the values that no later state frame has left out.
func (s *salvagedState) all(yield func(key string, value []byte) bool) {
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
