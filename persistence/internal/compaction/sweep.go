package compaction

import (
	"encoding/binary"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// dropGeneration deletes the entries of a generation that does not count, and
// then its segments.
func (l *Log) dropGeneration(number uint32) error {
	prefix := keys.GenerationPrefix(l.index.GID, number)
	if err := l.index.Purger.DeleteKeys(prefix, prefix, func([]byte) bool { return true }); err != nil {
		return err
	}
	return l.removeFolder(l.index.GenerationDir(number))
}

func (l *Log) removeFolder(dir string) error {
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return nil
	}
	if err := segment.Before(l.index.Dir.Faults, segment.OpUnlink, dir); err != nil {
		return err
	}
	if err := l.index.Placement.Remove(dir); err != nil {
		return err
	}
	l.index.Dir.Files.Forget(l.index.GID) // or their space stays taken
	return segment.SyncDir(l.index.Dir.Faults, filepath.Dir(dir))
}

// dropUnfinished removes what a rewriting that came to no end has left, and the
// note that there was one.
func (l *Log) dropUnfinished(number uint32) error {
	if err := l.dropGeneration(number); err != nil {
		return err
	}
	return l.index.Queue.Apply(writes.Changes{Deletes: [][]byte{keys.Unfinished(l.index.GID)}})
}

// SettleRewrite removes what a rewriting of l has left that came to no end.
func (l *Log) SettleRewrite() error {
	v, ok, err := l.index.KV.Get(keys.Unfinished(l.index.GID))
	if err != nil || !ok || len(v) != 4 {
		return err
	}
	return l.dropUnfinished(binary.BigEndian.Uint32(v))
}

// SweepGenerations deletes what lies below start in the generation of l that
// counts, and the generations before it.
func (l *Log) SweepGenerations(start record.Offset) error {
	g := l.index.Generation()
	if g == nil {
		return nil
	}
	for {
		number, ok, err := l.firstGeneration()
		if err != nil {
			return err
		}
		if !ok || number >= g.Number {
			break
		}
		if err := l.dropGeneration(number); err != nil {
			return err
		}
	}
	if err := l.dropFolders(g.Number); err != nil {
		return err
	}
	prefix := keys.GenerationPrefix(l.index.GID, g.Number)
	if err := l.index.Purger.DeleteKeys(prefix, prefix, func(k []byte) bool { return keys.OffsetOf(k) < start }); err != nil {
		return err
	}
	if start >= g.To && g.Segs.Last() != 0 {
		if err := segment.Before(l.index.Dir.Faults, segment.OpUnlink, g.Segs.Folder()); err != nil {
			return err
		}
		return g.Segs.Remove()
	}
	return nil
}

// firstGeneration is the lowest number of a generation that has entries.
func (l *Log) firstGeneration() (number uint32, ok bool, err error) {
	prefix := keys.Log(l.index.GID, keys.Compacted)
	err = l.index.KV.Scan(prefix, prefix, func(k, _ []byte) error {
		number, ok = binary.BigEndian.Uint32(k[len(prefix):]), true
		return badgerdb.ErrStop
	})
	return number, ok, badgerdb.IgnoreStop(err)
}

// dropFolders removes the segments of generations below number.
func (l *Log) dropFolders(number uint32) error {
	numbers, err := datadir.GenerationsIn(l.index.Segs.Folder())
	if err != nil {
		return err
	}
	for _, n := range numbers {
		if n >= number {
			continue
		}
		if err := l.removeFolder(l.index.GenerationDir(n)); err != nil {
			return err
		}
	}
	return nil
}
