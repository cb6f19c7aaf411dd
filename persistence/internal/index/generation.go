package index

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Generation is the entries of a log below an offset, rewritten.
type Generation struct {
	Number uint32
	To     record.Offset // entries below lie in it
	Segs   *segment.Log  // of its payloads; numbered from logindex.GenerationSegments on
}

const generationSize = 21

func (g *Generation) EntryKey(gid uint32, last record.Offset) []byte {
	return keys.AppendOffset(keys.GenerationPrefix(gid, g.Number), last)
}

func (g *Generation) Encode() []byte {
	b := binary.BigEndian.AppendUint32([]byte{1}, g.Number)
	b = keys.AppendOffset(b, g.To)
	b = binary.BigEndian.AppendUint32(b, max(g.Segs.Last(), g.Segs.End().Segment))
	return checksum.Append(b, 0)
}

func DecodeGeneration(v []byte) (g Generation, last uint32, err error) {
	if len(v) != generationSize || v[0] != 1 || !checksum.Valid(v) {
		return g, 0, fmt.Errorf("the record of the current compaction generation is corrupt (%d bytes)", len(v))
	}
	g.Number, g.To = binary.BigEndian.Uint32(v[1:]), keys.OffsetOf(v[5:13])
	return g, binary.BigEndian.Uint32(v[13:]), nil
}

// GenerationDir is where the segments of a generation lie.
func (l *Log) GenerationDir(number uint32) string {
	return datadir.GenerationFolder(l.Segs.Folder(), number)
}

// OpenGeneration opens the segments of generation number; new ones come behind
// last.
func (l *Log) OpenGeneration(g *Generation, last uint32) (err error) {
	g.Segs, err = l.openRuns(l.GenerationDir(g.Number), max(last, logindex.GenerationSegments))
	if err == nil {
		g.Segs.SetLimits(segment.Limits{Bytes: l.Segs.Limits().Bytes})
	}
	return err
}

// Rewritten is where the last rewriting of the log ended; 0 if there was none.
func (l *Log) Rewritten() record.Offset { return l.gen.Load().end() }

// Generation is the one that counts; nil if the log was never compacted.
func (l *Log) Generation() *Generation { return l.gen.Load() }

// SetGeneration shows g to readers, once Badger says that it counts.
func (l *Log) SetGeneration(g *Generation) { l.gen.Store(g) }

func (g *Generation) end() record.Offset {
	if g == nil {
		return 0
	}
	return g.To
}

// RewrittenSegment says whether the segment with this number is a generation's.
func RewrittenSegment(id uint32) bool { return id >= logindex.GenerationSegments }

// ScanStored gives the index values from the one that holds from on, those of generation g first.
// With each comes the offset from which it counts: a run may begin in what a generation has replaced.
func (l *Log) ScanStored(g *Generation, from record.Offset, fn func(kv layout.KV, from record.Offset) error) error {
	take := func(k, v []byte) error {
		err := fn(layout.KV{Key: k, Value: v}, from)
		from = keys.OffsetOf(k) + 1
		return err
	}
	if g.Holds(from) {
		if err := l.KV.Scan(keys.GenerationPrefix(l.GID, g.Number), g.EntryKey(l.GID, from), take); err != nil {
			return err
		}
		from = g.To
	}
	return l.KV.Scan(keys.Log(l.GID, keys.Batches), keys.Entry(l.GID, from), take)
}

// Holds says whether the entry that holds offset lies in g.
func (g *Generation) Holds(offset record.Offset) bool { return g != nil && offset < g.To }

// StoredKey is the key of the entry that ends at last, where its entry is
// looked for.
func (l *Log) StoredKey(last record.Offset) []byte {
	if g := l.gen.Load(); g.Holds(last) {
		return g.EntryKey(l.GID, last)
	}
	return keys.Entry(l.GID, last)
}
