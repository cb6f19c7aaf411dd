package taildir

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// lineSearchMax is how far before an offset the start of its line is looked for.
const lineSearchMax = 1 << 20

// PlanRewind moves the checkpoints of the files that match now. The position file stays as the
// source has left it, and so does not override them.
func (t *taildir) PlanRewind(ctx context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	offset, err := r.Offset()
	if err != nil {
		return plan, err
	}
	t.load(api.Env{Checkpoints: t.positions.atStart})
	t.files.startWatching()
	defer t.files.close()
	all, err := t.files.find(false, true)
	if err != nil {
		return plan, err
	}
	for _, name := range loadState[[]string](filepath.Join(t.positions.dir, overruledFile)) {
		if s := t.positions.stored.byName[name]; s != nil {
			t.positions.stored.remove(s)
		}
	}
	seen := map[fileio.FileID]bool{}
	for _, m := range all {
		if !r.Selects(m.path) || seen[m.id] {
			continue
		}
		seen[m.id] = true
		f := &tailFile{id: m.id, path: m.path, size: m.size, mtime: m.mtime, listed: true, opened: new(int)}
		if _, listed := t.positions.entryOf(f); t.positions.precedence == fileWins || listed && t.positions.precedence == entriesWin {
			return plan, fmt.Errorf("%s was edited or deleted, and decides where the next start reads; start the agent once, or undo that change", t.positions.path)
		}
		if err := t.planFile(ctx, &plan, f, r, offset); err != nil {
			return plan, fmt.Errorf("%s: %w", m.path, err)
		}
	}
	return plan, nil
}

// planFile adds f to the plan, if anything of its present content was read.
func (t *taildir) planFile(ctx context.Context, plan *rewind.Plan, f *tailFile, r rewind.Request, offset int64) error {
	if err := f.open(); err != nil {
		return err
	}
	defer f.close()
	streams := slices.Concat(t.positions.storedOf(f), t.positions.renumbered(f))
	if c := codecOf(f.f, f.path); c != nil && t.copies.recognized && len(streams) > 0 {
		f.gzip = newGzipContent(ctx, f, c)
		if err := f.gzip.measure(f.f); err != nil {
			return err
		}
		f.size = f.gzip.size
	}
	s, err := newestHeld(streams, f)
	if s == nil {
		return err
	}
	lowest, highest := int64(s.at[0].Pos), int64(s.at[len(s.at)-1].Pos)
	if f.mtime.Before(r.Time) {
		offset = highest
	}
	to, moved := rewind.Back(offset, lowest, highest)
	if moved {
		if to, err = t.lineStart(f, to); err != nil {
			return err
		}
		at, err := t.checkpointAt(f, s, to)
		if err != nil {
			return err
		}
		plan.Checkpoints = append(plan.Checkpoints, at)
	}
	plan.Moves = append(plan.Moves, rewind.Between(f.path, highest, to, "bytes"))
	return nil
}

// lineStart moves offset back to where its line begins; in UTF-16 and UTF-32, its code unit.
func (t *taildir) lineStart(f *tailFile, offset int64) (int64, error) {
	charset, _, err := t.text.encodingOf(f)
	if charset == nil {
		return 0, err
	}
	if unit := int64(charset.Unit()); unit > 1 || offset == 0 {
		return offset - offset%unit, nil
	}
	from := max(offset-lineSearchMax, 0)
	before := make([]byte, offset-from)
	if n, err := f.content().ReadAt(before, from); n < len(before) {
		return 0, err
	}
	return from + int64(bytes.LastIndexByte(before, '\n')) + 1, nil
}

// checkpointAt is what the source would have stored for f, the file of s, had it stopped at pos.
func (t *taildir) checkpointAt(f *tailFile, s *storedStream, pos int64) (rewind.Checkpoint, error) {
	tail, err := fileio.ChecksumBefore(f.content(), pos)
	if err != nil {
		return rewind.Checkpoint{}, err
	}
	f.pos = pos
	f.print = s.print
	f.window = fileio.NewReadWindow(tail)
	f.remember()
	stream := s.name
	if s.id.Inode != f.id.Inode { // the volume was copied; a stream of the file's own inode counts first
		f.generation = s.generation + 1
		stream = t.positions.freshStream(f)
	}
	return rewind.Checkpoint{Stream: stream, Pos: uint64(pos), Data: f.checkpointData()}, nil
}
