package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/extsort"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// survey is what the segments of a log say without Badger.
type survey struct {
	gid           uint32
	cipher        *encryption.Cipher
	reg           registration
	known         bool // some state frame could be read
	start, next   record.Offset
	files         []surveyedFile
	revocations   []revocation // in the order of the log
	cuts          []EntryID    // the entries that have truncated the log
	holes         []string
	last          segment.Position
	lastEntry     EntryID // of a raft log
	state         []byte  // the sets of the newest state frame
	stateWrite    uint64  // the number of its write
	generation    uint32  // whose segments are among the files; 0: there is none
	generationEnd record.Offset
	pass          *pass
}

// surveyAll reads the segments of every log. generations has those that Badger names, by gid.
func (dd *dataDir) surveyAll(generations map[uint32]uint32) ([]*survey, error) {
	root, p := dd.segmentDir(), dd.beginPass("reading the segments")
	dirs, err := os.ReadDir(root)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []*survey
	for _, d := range dirs {
		gid, err := strconv.ParseUint(d.Name(), 16, 32)
		if err != nil || !d.IsDir() || len(d.Name()) != 8 {
			return nil, fmt.Errorf("%s: not a log directory; move it out of the data directory", filepath.Join(root, d.Name()))
		}
		if gid == sharedlog.GID {
			continue
		}
		v, err := dd.surveyLog(p, uint32(gid), generations[uint32(gid)])
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

func (dd *dataDir) surveyLog(p *pass, gid, generation uint32) (*survey, error) {
	dir := segment.Dir(dd.segmentDir(), gid)
	ids, err := segment.List(dir)
	if err != nil {
		return nil, err
	}
	v := &survey{gid: gid, cipher: dd.cipher, pass: p, generation: generation}
	for i, id := range ids {
		if i > 0 && id != ids[i-1]+1 {
			v.holes = append(v.holes, fmt.Sprintf("%s: segments %d to %d are missing", dir, ids[i-1]+1, id-1))
		}
		holes, err := v.surveyFile(dir, id, v.take)
		if err != nil {
			return nil, err
		}
		for n, h := range holes {
			if n == len(holes)-1 && i == len(ids)-1 && h.Offset > v.last.Offset {
				break // a torn tail
			}
			v.holes = append(v.holes, fmt.Sprintf("%s: %d bytes at %d: %v", segment.Path(dir, id), h.Bytes, h.Offset, h.Why))
		}
	}
	// A state frame may lag behind the batches before it, and only now is it known which of those count.
	err = v.eachBatch(nil, func(file surveyedFile) bool { return file.offsets.next > v.next }, func(f *segment.Frame) error {
		v.next = max(v.next, frameSpan(f).next)
		return nil
	})
	return v, errors.Join(err, v.surveyPacks(dir), v.surveyGeneration(dir))
}

// salvage is segment.Salvage with decryption. A frame that is not authentic is a hole.
func (v *survey) salvage(dir string, id uint32, fn func(*segment.Frame) error) ([]segment.Hole, error) {
	counted := func(f *segment.Frame) error { v.pass.read(len(f.Payload)); return fn(f) }
	return segment.Salvage(dir, id, segment.Decrypting(v.cipher, counted, func(why error) error {
		v.holes = append(v.holes, fmt.Sprintf("%s: %v", segment.Path(dir, id), why))
		return nil
	}))
}

func (v *survey) take(f *segment.Frame) error {
	if f.Kind == segment.State && f.Index <= v.last.Index {
		v.revocations = append(v.revocations, revocation{f.At, math.MaxUint64, f.Index})
	}
	v.last = f.End
	switch f.Kind {
	case segment.State:
		return v.takeState(f)
	case segment.Batch:
		if f.GID != v.gid || f.Base < 0 || f.Count == 0 && f.Entry == 0 {
			return nil
		}
		if f.Cut {
			v.cut(f)
		}
		if f.Entry > v.lastEntry.Index {
			v.lastEntry = EntryID{f.Entry, max(f.Term, v.lastEntry.Term)}
		}
		if f.Count == 0 {
			break
		}
		v.next = max(v.next, f.Base+record.Offset(f.Count))
	}
	if f.Kind == segment.Anew {
		v.revocations = append(v.revocations, revocation{f.At, 0, math.MaxUint64})
		v.lastEntry = EntryID{f.Entry, f.Term}
		v.start, v.next = max(v.start, f.Base), f.Base
	}
	if len(f.Meta) == 0 {
		return nil
	}
	return readMeta(f.Meta, changes{
		trim: func(gid uint32, to record.Offset) error {
			if gid == v.gid {
				v.start = max(v.start, to)
			}
			return nil
		},
	})
}

// cut forgets the batches that lost to the entry in f.
func (v *survey) cut(f *segment.Frame) {
	v.revocations = append(v.revocations, revocation{f.At, f.Entry, math.MaxUint64})
	v.next, v.cuts = f.Base, append(v.cuts, EntryID{f.Entry, f.Term})
}

// takeState begins anew from a state frame: frames before it that have its
// number or a later one were given up, and state that it does not repeat is
// gone.
func (v *survey) takeState(f *segment.Frame) error {
	st, err := decodeState(bytes.Clone(f.Meta))
	if err != nil {
		return fmt.Errorf("log %08x, segment %d: %w", v.gid, f.At.Segment, err)
	}
	v.reg, v.known = st.registration, true
	v.start = max(v.start, st.start)
	v.next = max(st.next, v.start)
	v.state, v.stateWrite = st.changes, f.Write
	return nil
}

// missing lists the ranges from the log start on that no frame holds.
func (v *survey) missing(p *pass) (gaps []span, err error) {
	held := extsort.New("")
	defer held.Close()
	var last span // consecutive batches count as one, so few logs need the sorter's file
	add := func() error { return held.Add(extsort.Tuple{int64(last.first), int64(last.next)}) }
	err = v.eachBatch(p, func(file surveyedFile) bool { return file.offsets.next > v.start }, func(f *segment.Frame) (err error) {
		if f.Base != last.next {
			err = add()
			last.first = f.Base
		}
		last.next = frameSpan(f).next
		return err
	})
	if err := errors.Join(err, add()); err != nil {
		return nil, err
	}
	at := v.start
	err = held.Take(math.MaxInt64, func(t extsort.Tuple) error {
		if first := record.Offset(t[0]); first > at {
			gaps = append(gaps, span{at, first})
		}
		at = max(at, record.Offset(t[1]))
		return nil
	})
	if at < v.next {
		gaps = append(gaps, span{at, v.next})
	}
	return gaps, err
}

// doubtLogs says what each log would keep and lose without Badger. It reads
// every segment, and is asked only when the store refuses to open.
func (dd *dataDir) doubtLogs() (doubts []Doubt) {
	if dd.repairing {
		return nil // its check has listed them
	}
	all, err := dd.surveyAll(nil)
	if err != nil {
		return []Doubt{{What: err.Error()}}
	}
	w, _ := readWitness(dd.path)
	p := dd.beginPass("listing what is missing")
	for _, v := range all {
		name := v.name()
		for _, hole := range v.holes {
			doubts = append(doubts, Doubt{Log: name, What: hole})
		}
		gaps, err := v.missing(p)
		if err != nil {
			doubts = append(doubts, Doubt{Log: name, What: err.Error()})
		}
		for _, gap := range gaps {
			doubts = append(doubts, Doubt{Log: name, First: gap.first, Next: gap.next, What: "not in the segments"})
		}
		doubts = append(doubts, Doubt{Log: name, First: v.next, Next: max(v.next, record.Offset(w.high)),
			What: "if assigned, these offsets were stored only in Badger, as was sink progress since the last segment roll"})
	}
	return append(doubts, dd.doubtOthers(all, w)...)
}

// doubtOthers says what logs may have held that have no segments, as those of
// topics whose batches are small: all of it is in Badger.
func (dd *dataDir) doubtOthers(surveyed []*survey, w testimony) (doubts []Doubt) {
	ends, err := dd.lastEnds()
	if err != nil {
		doubts = append(doubts, Doubt{What: err.Error()})
	}
	made, err := dd.newNames()
	if err != nil {
		doubts = append(doubts, Doubt{What: err.Error()})
	}
	known := map[uint32]bool{}
	for _, v := range surveyed {
		known[v.gid] = true
	}
	for _, e := range append(ends, made...) {
		if !w.clean {
			e.next = max(e.next, record.Offset(w.high))
		}
		if !known[e.gid] && e.next > 0 {
			doubts = append(doubts, Doubt{Log: e.name, Next: e.next, What: "if assigned, these offsets are stored only in Badger"})
		}
		known[e.gid] = true
	}
	return doubts
}

func (v *survey) name() string {
	if v.known {
		return v.reg.name
	}
	return fmt.Sprintf("%08x", v.gid)
}
