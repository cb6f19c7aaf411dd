package tierstore

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
)

// Span describes consecutive batches.
type Span struct {
	First   record.Offset `json:"first"`
	End     record.Offset `json:"end"`
	Bytes   int64         `json:"bytes"`   // before compression
	MaxTime int64         `json:"maxTime"` // -1: no record has a timestamp
}

func (s *Span) add(next Span) {
	s.End, s.Bytes, s.MaxTime = next.End, s.Bytes+next.Bytes, max(s.MaxTime, next.MaxTime)
}

// Extent describes an object, or a page of them.
type Extent struct {
	Span
	ID FileID `json:"id"`
	// Age is the time that retention counts from: MaxTime, or the upload's if that is later and a record has none.
	Age int64 `json:"age"`
	// Stored is when the log got an object's last batch; 0 if that is unknown, and for a page.
	Stored int64 `json:"stored,omitempty"`
	// Size and FooterAt are those of an object's file; 0 for a page.
	Size     int64 `json:"size,omitempty"`
	FooterAt int64 `json:"footerAt,omitempty"`
	// Level is how an object was made; of a page, the highest of its objects.
	Level level `json:"level,omitempty"`
	// Delay bounds how many ms later a record of a merged object expires than in the object of its upload.
	Delay int64 `json:"delay,omitempty"`

	// logStart is that of the Reader whose walk has found an object. It needs no offsets below that.
	logStart record.Offset
}

// firstNeeded is where an object's replacement must begin. A merge drops the records that were deleted.
func (e Extent) firstNeeded() record.Offset { return max(e.First, e.logStart) }

func (e Extent) isPage() bool { return e.Size == 0 }

func summarize(list []Extent) Extent {
	sum := Extent{Span: Span{MaxTime: -1}}
	for i, e := range list {
		if i == 0 {
			sum.First = e.First
		}
		sum.add(e.Span)
		sum.Age, sum.Level = max(sum.Age, e.Age), max(sum.Level, e.Level)
	}
	return sum
}

// Manifest lists the objects of a partition. An offset in [Start, End) that no object has
// was skipped by a restore. A page is a Manifest with only Objects.
type Manifest struct {
	Start   record.Offset `json:"start"`
	End     record.Offset `json:"end"`
	Bytes   int64         `json:"bytes"`
	Pages   []Extent      `json:"pages,omitempty"` // the older objects
	Objects []Extent      `json:"objects,omitempty"`
	// Gaps are those inside the objects. Some may be missing: see Reader.TrackGaps.
	Gaps offsetgap.Tracker `json:"gaps,omitzero"`

	// These are for a restore, which has no Head.
	Sequence      uint32        `json:"sequence,omitempty"`
	Written       int64         `json:"written,omitempty"` // ms
	HighWatermark record.Offset `json:"highWatermark,omitempty"`
	Peak          lineage.Peak  `json:"peak,omitempty"`
	// Trimmed is the last Start that has deleted records before they expired.
	Trimmed record.Offset `json:"trimmed,omitempty"`
	// Last is its last batch with records or a marker. It may be nil: read it with last.
	Last *BatchID `json:"last,omitempty"`

	// onlyInFooter says that it was read from its last object, as its own file is missing or damaged.
	onlyInFooter bool
}

// pageObjects is how many objects move to a page at once, which keeps each new manifest small.
const pageObjects = 256

func (m *Manifest) extents() []Extent { return slices.Concat(m.Pages, m.Objects) }

// with returns m with one more object. append could double the capacity, which the cache does not count.
func (m *Manifest) with(o Extent) Manifest {
	next := *m
	next.End, next.Bytes, next.Objects = o.End, m.Bytes+o.Bytes, slices.Concat(m.Objects, []Extent{o})
	next.HighWatermark = max(m.HighWatermark, o.End)
	return next
}

func (m *Manifest) memory() int64 { return 256 + 104*int64(len(m.Pages)+len(m.Objects)) }

// within returns the extents that overlap [from, to), without copying them.
func within(list []Extent, from, to record.Offset) []Extent {
	first, _ := slices.BinarySearchFunc(list, from+1, func(e Extent, o record.Offset) int { return cmp.Compare(e.End, o) })
	end, _ := slices.BinarySearchFunc(list, to, func(e Extent, o record.Offset) int { return cmp.Compare(e.First, o) })
	return slices.Clip(list[first:max(first, end)])
}

// lost tells a file that is gone for good from a store that does not answer.
func lost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrDamaged) }

func (f files) putManifest(ctx context.Context, id FileID, suffix string, m *Manifest) error {
	in, err := f.tier.incarnation(id.Incarnation)
	names := f.copies(id, suffix)
	if suffix == manifestSuffix {
		names = f.manifestFiles(id, m)
	}
	for _, name := range names {
		if err == nil {
			err = f.tier.PutDocument(ctx, name, in.Cipher, m)
		}
	}
	return err
}

func (f files) copies(id FileID, suffix string) []string {
	return []string{f.name(id, suffix), f.name(id, suffix+copySuffix)}
}

func (f files) getManifest(ctx context.Context, id FileID, suffix string) (m *Manifest, err error) {
	in, err := f.tier.incarnation(id.Incarnation)
	if err != nil {
		return nil, err
	}
	var damage error // says more than that the other copy is missing
	for _, name := range f.copies(id, suffix) {
		m = new(Manifest)
		if err = f.tier.GetDocument(ctx, name, in.Cipher, m); !lost(err) {
			return m, err
		}
		if errors.Is(err, ErrDamaged) {
			damage = err
		}
	}
	return m, cmp.Or(damage, err)
}

// located is a manifest that was found without a Head.
type located struct {
	*Manifest // nil: there is none
	id        FileID
	lineage   uint32
}

func (l located) after(other located) bool {
	switch {
	case other.Manifest == nil:
		return true
	case l.lineage != other.lineage:
		return l.Written > other.Written
	}
	return cmp.Or(cmp.Compare(l.id.Term, other.id.Term), cmp.Compare(l.Sequence, other.Sequence), cmp.Compare(l.Written, other.Written)) > 0
}

// serves reports whether l is the manifest of h, or a successor.
func (l located) serves(h Head) bool {
	switch {
	case l.Manifest == nil:
		return false
	case l.onlyInFooter: // footers also keep the manifests that were replaced
		return l.id == h.Manifest || l.End > h.End
	}
	return l.End >= h.End
}

// newestManifest searches an incarnation; all lineages if f has none. The result may never have
// been committed, but its records were.
func (f files) newestManifest(ctx context.Context, in IncarnationID) (newest located, err error) {
	for range Attempts {
		if newest, err = f.newestListed(ctx, in); !lost(err) {
			break
		}
	}
	return newest, err
}

func (f files) newestListed(ctx context.Context, in IncarnationID) (newest located, err error) {
	list, err := f.tier.List(ctx, f.dir(in))
	if err != nil {
		return newest, err
	}
	var unreadable error
	seen, ends := map[FileID]bool{}, map[uint32]record.Offset{}
	for _, file := range list {
		lineage, id, suffix := parseName(in, file.Name)
		if strings.TrimSuffix(suffix, copySuffix) != manifestSuffix || f.lineage != 0 && lineage != f.lineage || seen[id] {
			continue
		}
		seen[id] = true
		m, err := files{f.tier, f.Partition, lineage}.getManifest(ctx, id, manifestSuffix)
		switch found := (located{m, id, lineage}); {
		case lost(err):
			unreadable = err
		case err != nil:
			return newest, err
		case found.after(newest):
			newest, ends[lineage] = found, m.End
		default:
			ends[lineage] = cmp.Or(ends[lineage], m.End)
		}
	}
	found, err := f.newestInFooters(ctx, in, list, ends)
	switch {
	case err != nil:
		return located{}, err
	case newest.Manifest == nil && unreadable != nil && !seen[found.id]: // the unreadable one may be later
		return newest, unreadable
	case found.Manifest != nil && found.after(newest):
		return found, nil
	}
	return newest, nil
}

// manifestOf returns the manifest of h or, if that was replaced and deleted, a successor. h may be
// that of a lagging follower, or of a restored backup.
func (f files) manifestOf(ctx context.Context, h Head) (located, error) {
	m, err := f.getManifest(ctx, h.Manifest, manifestSuffix)
	if !lost(err) {
		return located{m, h.Manifest, f.lineage}, err
	}
	for _, in := range f.tier.Settings().Incarnations {
		if found, err := f.newestManifest(ctx, in.ID); err != nil || found.serves(h) {
			return found, err
		}
	}
	return located{}, fmt.Errorf("both copies of the manifest are lost: %w", err)
}

// Head is the Raft state of a partition's remote tier. An entry carries all of it, so applying one
// twice is harmless. The zero Head is that of a partition that was never tiered.
type Head struct {
	// Term and Sequence order the heads of a partition.
	Term, Sequence uint32
	// Lineage is random, and in the name of each file. A log that starts over after a loss
	// gets another, and so cannot take its predecessor's files for garbage.
	Lineage  uint32
	Manifest FileID // zero: there is none
	// The tier serves the offsets [Start, End). Start may be ahead of the manifest's.
	Start, End record.Offset
	Bytes      int64 // of the manifest's batches, before compression
	// Refilling says that the partition has lost its log, and serves nobody until it has what the store has.
	Refilling bool
	// newest bounds Extent.Age of all objects, in seconds.
	newest uint32
}

const (
	// HeadBytes is the size of an encoded Head. It is below that of a batch's header,
	// which is how entries without records are recognized.
	HeadBytes = 57
	// HeadKind is the first byte of an encoded Head.
	HeadKind = 'T'
	// refillingBit encodes Refilling within Bytes.
	refillingBit = 1 << 62
)

// Empty reports that the tier serves no offset.
func (h Head) Empty() bool { return h.Start >= h.End }

// Resumes reports that h is the first Head of a log that has started over. The local log begins at its End.
func (h Head) Resumes() bool { return h.Sequence == 0 }

// After reports whether h supersedes other.
func (h Head) After(other Head) bool {
	return h.Term > other.Term || h.Term == other.Term && h.Sequence > other.Sequence
}

// OlderThan reports that all tiered records are from before a time in ms.
func (h Head) OlderThan(ms int64) bool { return h.newest < math.MaxUint32 && int64(h.newest)*1000 < ms }

// with returns h for another manifest.
func (h Head) with(id FileID, m *Manifest) Head {
	h.Manifest, h.Start, h.End, h.Bytes = id, m.Start, m.End, m.Bytes
	h.newest = uint32(min(summarize(m.extents()).Age/1000+1, math.MaxUint32))
	return h
}

// Append appends the encoding of h to b.
func (h Head) Append(b []byte) []byte {
	if h.Refilling {
		h.Bytes |= refillingBit
	}
	b = append(b, HeadKind)
	for _, v := range [...]uint32{h.Term, h.Sequence, h.Lineage, h.newest, h.Manifest.Term, h.Manifest.Nonce} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	for _, v := range [...]uint64{uint64(h.Manifest.Incarnation), uint64(h.Start), uint64(h.End), uint64(h.Bytes)} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

// IsHead reports whether b is an encoded Head.
func IsHead(b []byte) bool { return len(b) == HeadBytes && b[0] == HeadKind }

// ParseHead decodes b. It returns the zero Head unless IsHead(b).
func ParseHead(b []byte) (h Head) {
	if !IsHead(b) {
		return h
	}
	r := binread.New(b[1:])
	h.Term, h.Sequence, h.Lineage, h.newest = r.Uint32(), r.Uint32(), r.Uint32(), r.Uint32()
	h.Manifest = FileID{Term: r.Uint32(), Nonce: r.Uint32(), Incarnation: IncarnationID(r.Uint64())}
	h.Start, h.End, h.Bytes = record.Offset(r.Uint64()), record.Offset(r.Uint64()), int64(r.Uint64())
	h.Refilling, h.Bytes = h.Bytes&refillingBit != 0, h.Bytes&^refillingBit
	return h
}
