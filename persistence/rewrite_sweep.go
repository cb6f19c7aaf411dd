package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// reclaimReplaced frees what a compaction of l has replaced. Until then its copy counts as borrowed.
func (t *tender) reclaimReplaced(l *Log, copied *Scratch) {
	t.mu.Lock()
	t.trimmed[l], t.copies = true, append(t.copies, copied)
	t.mu.Unlock()
	t.nudge()
}

// dropGeneration deletes the entries of a generation that does not count, and
// then its segments.
func (t *tender) dropGeneration(l *Log, number uint32) error {
	prefix := generationPrefix(l.gid, number)
	if err := t.deleteKeys(prefix, prefix, func([]byte) bool { return true }); err != nil {
		return err
	}
	return t.removeFolder(l.gid, l.generationDir(number))
}

func (t *tender) removeFolder(gid uint32, dir string) error {
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return nil
	}
	if err := segment.Before(t.opt.Faults, segment.OpUnlink, dir); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	t.dir.files.Forget(gid) // or their space stays taken
	return segment.SyncDir(t.opt.Faults, filepath.Dir(dir))
}

// dropUnfinished removes what a rewriting that came to no end has left, and the
// note that there was one.
func (t *tender) dropUnfinished(l *Log, number uint32) error {
	if err := t.dropGeneration(l, number); err != nil {
		return err
	}
	return t.queue.Do(&Write{Deletes: [][]byte{unfinishedKey(l.gid)}})
}

// settleGenerations brings rewritings to an end at start: the one that was not
// finished never was, and of one that was the losers are swept.
func (rc *recovery) settleGenerations() error {
	for _, l := range rc.catalogue.sortedLogs() {
		if err := rc.tender.settleRewrite(l); err != nil {
			return fmt.Errorf("log %s: %w", l.name, err)
		}
		if l.gen.Load() != nil {
			rc.tender.reclaim(l)
		}
	}
	return nil
}

// settleRewrite removes what a rewriting of l has left that came to no end.
func (t *tender) settleRewrite(l *Log) error {
	v, ok, err := t.kv.get(unfinishedKey(l.gid))
	if err != nil || !ok || len(v) != 4 {
		return err
	}
	return t.dropUnfinished(l, binary.BigEndian.Uint32(v))
}

// sweepGenerations deletes what lies below start in the generation of l that
// counts, and the generations before it.
func (t *tender) sweepGenerations(l *Log, start record.Offset) error {
	g := l.gen.Load()
	if g == nil {
		return nil
	}
	for {
		number, ok, err := t.firstGeneration(l)
		if err != nil {
			return err
		}
		if !ok || number >= g.number {
			break
		}
		if err := t.dropGeneration(l, number); err != nil {
			return err
		}
	}
	if err := t.dropFolders(l, g.number); err != nil {
		return err
	}
	prefix := generationPrefix(l.gid, g.number)
	if err := t.deleteKeys(prefix, prefix, func(k []byte) bool { return offsetOf(k) < start }); err != nil {
		return err
	}
	if start >= g.to && g.segs.Last() != 0 {
		if err := segment.Before(t.opt.Faults, segment.OpUnlink, g.segs.Folder()); err != nil {
			return err
		}
		return g.segs.Remove()
	}
	return nil
}

// firstGeneration is the lowest number of a generation that has entries.
func (t *tender) firstGeneration(l *Log) (number uint32, ok bool, err error) {
	prefix := logKey(l.gid, 'w')
	err = t.kv.scan(prefix, prefix, func(k, _ []byte) error {
		number, ok = binary.BigEndian.Uint32(k[len(prefix):]), true
		return errStop
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return number, ok, err
}

// dropFolders removes the segments of generations below number.
func (t *tender) dropFolders(l *Log, number uint32) error {
	numbers, err := generationsIn(l.segs.Folder())
	if err != nil {
		return err
	}
	for _, n := range numbers {
		if n >= number {
			continue
		}
		if err := t.removeFolder(l.gid, l.generationDir(n)); err != nil {
			return err
		}
	}
	return nil
}

// generationsIn lists the generations that have segments in the folder of a log,
// ascending.
func generationsIn(dir string) (numbers []uint32, err error) {
	entries, err := os.ReadDir(dir)
	if os.IsNotExist(err) {
		return nil, nil
	}
	for _, e := range entries {
		name, ok := bytes.CutPrefix([]byte(e.Name()), []byte("g"))
		if n, err := strconv.ParseUint(string(name), 16, 32); ok && err == nil && len(name) == 8 && e.IsDir() {
			numbers = append(numbers, uint32(n))
		}
	}
	return numbers, err
}
