package persistence

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// rewritten is what a log knows of that.
type rewritten struct {
	gen       atomic.Pointer[generation] // nil: the log is as it was written
	rewriting atomic.Bool
}

// generation is the entries of a log below an offset, rewritten.
type generation struct {
	number   uint32
	to       record.Offset // entries below lie in it
	runFiles               // of its payloads; numbered from generationSegments on
}

const (
	// generationSegments is added to the numbers of segments that belong to a
	// generation: a place says so which of the two logs of segments it is in.
	generationSegments = logindex.GenerationSegments

	generationSize = 21
)

// generationKey is where the log says which generation counts.
func generationKey(gid uint32) []byte { return logKey(gid, 'r') }

// unfinishedKey is there while a generation is being written, and names it.
func unfinishedKey(gid uint32) []byte { return logKey(gid, 'u') }

// generationPrefix is that of the entries of a generation.
func generationPrefix(gid, number uint32) []byte {
	return binary.BigEndian.AppendUint32(logKey(gid, 'w'), number)
}

func (g *generation) entryKey(gid uint32, last record.Offset) []byte {
	return appendOffset(generationPrefix(gid, g.number), last)
}

func (g *generation) encode() []byte {
	b := binary.BigEndian.AppendUint32([]byte{1}, g.number)
	b = appendOffset(b, g.to)
	b = binary.BigEndian.AppendUint32(b, max(g.segs.Last(), g.segs.End().Segment))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, segment.Table))
}

func decodeGeneration(v []byte) (g generation, last uint32, err error) {
	if len(v) != generationSize || v[0] != 1 || crc32.Checksum(v[:generationSize-4], segment.Table) != binary.BigEndian.Uint32(v[generationSize-4:]) {
		return g, 0, fmt.Errorf("the record of the current compaction generation is corrupt (%d bytes)", len(v))
	}
	g.number, g.to = binary.BigEndian.Uint32(v[1:]), offsetOf(v[5:13])
	return g, binary.BigEndian.Uint32(v[13:]), nil
}

// generationDir is where the segments of a generation lie.
func (l *Log) generationDir(number uint32) string {
	return generationFolder(l.segs.Folder(), number)
}

func generationFolder(dir string, number uint32) string {
	return filepath.Join(dir, fmt.Sprintf("g%08x", number))
}

// openGeneration opens the segments of generation number; new ones come behind
// last.
func (l *Log) openGeneration(g *generation, last uint32) (err error) {
	g.segs, err = l.openRuns(l.generationDir(g.number), max(last, generationSegments))
	if err == nil {
		g.segs.SetLimits(segment.Limits{Bytes: l.segs.Limits().Bytes})
	}
	return err
}

// loadGeneration learns at start which generation counts.
func (l *Log) loadGeneration(repairing bool) error {
	v, ok, err := l.kv.get(generationKey(l.gid))
	if err != nil || !ok {
		return err
	}
	g, last, err := decodeGeneration(v)
	if err != nil && repairing {
		return nil // its batches are looked for in its segments
	}
	if err != nil {
		return l.damaged(0, l.Next(), err.Error())
	}
	if err := l.openGeneration(&g, last); err != nil {
		return err
	}
	l.gen.Store(&g)
	return nil
}

// Rewritten is where the last rewriting of the log ended; 0 if there was none.
func (l *Log) Rewritten() record.Offset { return l.gen.Load().end() }

func (g *generation) end() record.Offset {
	if g == nil {
		return 0
	}
	return g.to
}

// rewrittenSegment says whether the segment with this number is a generation's.
func rewrittenSegment(id uint32) bool { return id >= generationSegments }

// scanStored gives the index values from the one that holds from on, those of generation g first.
// With each comes the offset from which it counts: a run may begin in what a generation has replaced.
func (l *Log) scanStored(g *generation, from record.Offset, fn func(kv KV, from record.Offset) error) error {
	take := func(k, v []byte) error {
		err := fn(KV{k, v}, from)
		from = offsetOf(k) + 1
		return err
	}
	if g.holds(from) {
		if err := l.kv.scan(generationPrefix(l.gid, g.number), g.entryKey(l.gid, from), take); err != nil {
			return err
		}
		from = g.to
	}
	return l.kv.scan(logKey(l.gid, 'o'), entryKey(l.gid, from), take)
}

// compacted says that k is the key of a generation's index value.
func compacted(k []byte) bool { return k[5] == 'w' }

// holds says whether the entry that holds offset lies in g.
func (g *generation) holds(offset record.Offset) bool { return g != nil && offset < g.to }
