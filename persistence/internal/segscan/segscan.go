// Package segscan reads what the segments of a log say without Badger. It changes nothing in the store.
package segscan

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/extsort"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Log is what the segments of a log say without Badger.
type Log struct {
	GID           uint32
	cipher        *encryption.Cipher
	Reg           layout.Registration
	Known         bool // some state frame could be read
	Start, Next   record.Offset
	files         []File
	revocations   []revocation     // in the order of the log
	truncations   []layout.EntryID // the entries that have truncated the log
	holes         []string
	Last          segment.Position
	LastEntry     layout.EntryID // of a raft log
	state         []byte         // the sets of the newest state frame
	stateWrite    uint64         // the number of its write
	Generation    uint32         // whose segments are among the files; 0: there is none
	GenerationEnd record.Offset
	pass          *datadir.Pass
}

// All reads the segments of every log. generations has those that Badger names, by gid.
func All(dd *datadir.Dir, generations map[uint32]uint32) ([]*Log, error) {
	root, p := dd.SegmentDir(), dd.BeginPass("reading the segments")
	dirs, err := os.ReadDir(root)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []*Log
	for _, d := range dirs {
		gid, err := strconv.ParseUint(d.Name(), 16, 32)
		if err != nil || !d.IsDir() || len(d.Name()) != 8 {
			return nil, fmt.Errorf("%s: not a log directory; move it out of the data directory", filepath.Join(root, d.Name()))
		}
		if gid == sharedlog.GID {
			continue
		}
		v, err := One(dd, p, uint32(gid), generations[uint32(gid)])
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

func One(dd *datadir.Dir, p *datadir.Pass, gid, generation uint32) (*Log, error) {
	dir := segment.Dir(dd.SegmentDir(), gid)
	ids, err := segment.List(dir)
	if err != nil {
		return nil, err
	}
	v := &Log{GID: gid, cipher: dd.Cipher, pass: p, Generation: generation}
	for i, id := range ids {
		if i > 0 && id != ids[i-1]+1 {
			v.holes = append(v.holes, fmt.Sprintf("%s: segments %d to %d are missing", dir, ids[i-1]+1, id-1))
		}
		holes, err := v.scanFile(dir, id, v.take)
		if err != nil {
			return nil, err
		}
		for n, h := range holes {
			if n == len(holes)-1 && i == len(ids)-1 && h.Offset > v.Last.Offset {
				break // a torn tail
			}
			v.holes = append(v.holes, fmt.Sprintf("%s: %d bytes at %d: %v", segment.Path(dir, id), h.Bytes, h.Offset, h.Why))
		}
	}
	// A state frame may lag behind the batches before it, and only now is it known which of those count.
	err = v.EachBatch(nil, func(file File) bool { return file.Offsets.Next > v.Next }, func(f *segment.Frame) error {
		v.Next = max(v.Next, layout.FrameSpan(f).Next)
		return nil
	})
	return v, errors.Join(err, v.scanPacks(dir), v.scanGeneration(dir))
}

// salvage is segment.Salvage with decryption. A frame that is not authentic is a hole.
func (v *Log) salvage(dir string, id uint32, fn func(*segment.Frame) error) ([]segment.Hole, error) {
	counted := func(f *segment.Frame) error { v.pass.Read(len(f.Payload)); return fn(f) }
	holes, err := segment.Salvage(dir, id, segment.Decrypting(v.cipher, counted, func(why error) error {
		v.holes = append(v.holes, fmt.Sprintf("%s: %v", segment.Path(dir, id), why))
		return nil
	}))
	if errors.Is(err, fs.ErrNotExist) { // a link without its file or disk
		v.holes, err = append(v.holes, segment.Path(dir, id)+" is missing"), nil
	}
	return holes, err
}

func (v *Log) take(f *segment.Frame) error {
	if f.Kind == segment.State && f.Index <= v.Last.Index {
		v.revocations = append(v.revocations, revocation{f.At, math.MaxUint64, f.Index})
	}
	v.Last = f.End
	switch f.Kind {
	case segment.State:
		return v.takeState(f)
	case segment.Batch:
		if f.GID != v.GID || f.Base < 0 || f.Count == 0 && f.Entry == 0 {
			return nil
		}
		if f.Cut {
			v.truncate(f)
		}
		if f.Entry > v.LastEntry.Index {
			v.LastEntry = layout.EntryID{Index: f.Entry, Term: max(f.Term, v.LastEntry.Term)}
		}
		if f.Count == 0 {
			break
		}
		v.Next = max(v.Next, f.Base+record.Offset(f.Count))
	}
	if f.Kind == segment.Anew {
		v.revocations = append(v.revocations, revocation{f.At, 0, math.MaxUint64})
		v.LastEntry = layout.EntryID{Index: f.Entry, Term: f.Term}
		v.Start, v.Next = max(v.Start, f.Base), f.Base
	}
	if len(f.Meta) == 0 {
		return nil
	}
	return layout.ReadMeta(f.Meta, layout.MetaVisitor{
		Trim: func(gid uint32, to record.Offset) error {
			if gid == v.GID {
				v.Start = max(v.Start, to)
			}
			return nil
		},
	})
}

// truncate forgets the batches that the entry in f has replaced.
func (v *Log) truncate(f *segment.Frame) {
	v.revocations = append(v.revocations, revocation{f.At, f.Entry, math.MaxUint64})
	v.Next, v.truncations = f.Base, append(v.truncations, layout.EntryID{Index: f.Entry, Term: f.Term})
}

// takeState starts over from a state frame: frames before it that have its
// number or a later one were discarded, and state that it does not repeat is
// gone.
func (v *Log) takeState(f *segment.Frame) error {
	st, err := layout.DecodeState(bytes.Clone(f.Meta))
	if err != nil {
		return fmt.Errorf("log %08x, segment %d: %w", v.GID, f.At.Segment, err)
	}
	v.Reg, v.Known = st.Registration, true
	v.Start = max(v.Start, st.Start)
	v.Next = max(st.Next, v.Start)
	v.state, v.stateWrite = st.Changes, f.Write
	return nil
}

// missing lists the ranges from the log start on that no frame holds.
func (v *Log) missing(p *datadir.Pass) (gaps []layout.Span, err error) {
	held := extsort.New("")
	defer held.Close()
	var last layout.Span // consecutive batches count as one, so few logs need the sorter's file
	add := func() error { return held.Add(extsort.Tuple{int64(last.First), int64(last.Next)}) }
	err = v.EachBatch(p, func(file File) bool { return file.Offsets.Next > v.Start }, func(f *segment.Frame) (err error) {
		if f.Base != last.Next {
			err = add()
			last.First = f.Base
		}
		last.Next = layout.FrameSpan(f).Next
		return err
	})
	if err := errors.Join(err, add()); err != nil {
		return nil, err
	}
	at := v.Start
	err = held.Take(math.MaxInt64, func(t extsort.Tuple) error {
		if first := record.Offset(t[0]); first > at {
			gaps = append(gaps, layout.Span{First: at, Next: first})
		}
		at = max(at, record.Offset(t[1]))
		return nil
	})
	if at < v.Next {
		gaps = append(gaps, layout.Span{First: at, Next: v.Next})
	}
	return gaps, err
}

// PossibleLosses says what each log would keep and lose without Badger. It reads
// every segment, and is asked only when the store refuses to open.
func PossibleLosses(dd *datadir.Dir) (losses []health.Doubt) {
	all, err := All(dd, nil)
	if err != nil {
		return []health.Doubt{{What: err.Error()}}
	}
	w, _ := durability.Read(dd.Path)
	p := dd.BeginPass("listing what is missing")
	for _, v := range all {
		name := v.Name()
		for _, hole := range v.holes {
			losses = append(losses, health.Doubt{Log: name, What: hole})
		}
		gaps, err := v.missing(p)
		if err != nil {
			losses = append(losses, health.Doubt{Log: name, What: err.Error()})
		}
		for _, gap := range gaps {
			losses = append(losses, health.Doubt{Log: name, First: gap.First, Next: gap.Next, What: "not in the segments"})
		}
		losses = append(losses, health.Doubt{Log: name, First: v.Next, Next: max(v.Next, record.Offset(w.High)),
			What: "if assigned, these offsets were stored only in Badger, as was sink progress since the last segment roll"})
		losses = append(losses, w.Unrecorded(name, v.Next)...)
	}
	return append(losses, lossesWithoutSegments(dd, all, w)...)
}

// lossesWithoutSegments says what logs may have held that have no segments, as those of
// topics whose batches are small: all of it is in Badger.
func lossesWithoutSegments(dd *datadir.Dir, scanned []*Log, w durability.Checkpoint) (losses []health.Doubt) {
	ends, err := dd.LastEnds()
	if err != nil {
		losses = append(losses, health.Doubt{What: err.Error()})
	}
	made, err := durability.NewNames(dd)
	if err != nil {
		losses = append(losses, health.Doubt{What: err.Error()})
	}
	known := map[uint32]bool{}
	for _, v := range scanned {
		known[v.GID] = true
	}
	for _, e := range made {
		known[e.GID] = known[e.GID] || e.Name == durability.Deleted
	}
	for _, e := range append(ends, made...) {
		if !w.Clean {
			e.Next = max(e.Next, record.Offset(w.High))
		}
		if !known[e.GID] && e.Next > 0 {
			losses = append(losses, health.Doubt{Log: e.Name, Next: e.Next, What: "if assigned, these offsets are stored only in Badger"})
		}
		if !known[e.GID] {
			losses = append(losses, w.Unrecorded(e.Name, e.Next)...)
		}
		known[e.GID] = true
	}
	return losses
}

func (v *Log) Name() string {
	if v.Known {
		return v.Reg.Name
	}
	return fmt.Sprintf("%08x", v.GID)
}

// scanPacks reads the log's pack segments. A hole there may be what a stop has left; if it is
// damage, it shows as missing offsets.
func (v *Log) scanPacks(dir string) error {
	stateNext := v.Next
	take := func(f *segment.Frame) error {
		if f.Kind == segment.State {
			if st, err := layout.DecodeState(bytes.Clone(f.Meta)); err == nil && (!v.Known || st.Next > stateNext) {
				v.Reg, v.Known, v.Start, stateNext = st.Registration, true, max(v.Start, st.Start), st.Next
				v.state, v.stateWrite = st.Changes, v.Last.Write
			}
		}
		v.TakeCopy(f)
		return nil
	}
	ids, err := segment.List(datadir.PackFolder(dir))
	for _, id := range ids {
		if _, err := v.scanFile(datadir.PackFolder(dir), id, take); err != nil {
			return err
		}
	}
	return err
}

// counts reports whether f, from outside the log's own segments, is a batch that no known truncation has removed.
func (v *Log) counts(f *segment.Frame) bool {
	return v.isBatch(f) && !slices.ContainsFunc(v.truncations, func(c layout.EntryID) bool { return f.Entry >= c.Index && f.Term < c.Term })
}

// TakeCopy notes a packed or shared frame, and reports whether it counts.
func (v *Log) TakeCopy(f *segment.Frame) bool {
	if !v.counts(f) {
		return false
	}
	v.Next = max(v.Next, layout.FrameSpan(f).Next)
	v.LastEntry = layout.EntryID{Index: max(f.Entry, v.LastEntry.Index), Term: max(f.Term, v.LastEntry.Term)}
	return true
}
