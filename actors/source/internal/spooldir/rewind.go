package spooldir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// readBefore is a file of which something was delivered.
type readBefore struct {
	rel     string // without the suffix
	renamed bool   // it has the suffix now
	stream  string // "" without a checkpoint
	bytes   int64
	info    fs.FileInfo
}

// PlanRewind does what an operator of Flume would: it renames completed files back, or deletes
// their markers.
func (s *spooldir) PlanRewind(_ context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	if err := r.WholeFiles(); err != nil {
		return plan, err
	}
	files, err := s.listReadBefore()
	if err != nil {
		return plan, fmt.Errorf("spoolDir: %w", fileio.MissingDir(s.dir, err))
	}
	if len(files) == 0 && s.delete {
		return plan, errors.New("deletePolicy = immediate has deleted the files that were read; put copies of them into spoolDir")
	}
	var again []readBefore
	for _, f := range files {
		path := filepath.Join(s.dir, f.rel)
		if !r.Selects(path) {
			continue
		}
		if f.info.ModTime().Before(r.Time) {
			plan.Moves = append(plan.Moves, rewind.Between(path, f.bytes, f.bytes, "bytes"))
			continue
		}
		if err := s.checkNameFree(f); err != nil {
			return plan, err
		}
		again = append(again, f)
		plan.Moves = append(plan.Moves, rewind.Between(path, f.bytes, 0, "bytes"))
		if f.stream != "" {
			plan.Checkpoints = append(plan.Checkpoints, rewind.Checkpoint{Stream: f.stream, Gone: true})
		}
	}
	plan.Prepare = func(context.Context) error { return s.unmark(again) }
	return plan, nil
}

func (s *spooldir) checkNameFree(f readBefore) error {
	path := filepath.Join(s.dir, f.rel)
	if _, err := os.Lstat(path); err == nil && f.renamed {
		return fmt.Errorf("both %s and %[1]s%s exist; rename one, or choose other files with --only", path, s.suffix)
	}
	return nil
}

func (s *spooldir) listReadBefore() (files []readBefore, err error) {
	root, err := os.OpenRoot(s.dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	err = fs.WalkDir(root.FS(), ".", func(rel string, e fs.DirEntry, err error) error {
		if err != nil || rel == "." {
			return err
		}
		if e.IsDir() && (!s.enters(e.Name()) || filepath.Join(s.dir, rel) == s.trackerDir) {
			return fs.SkipDir
		}
		info, _, err := s.links.stat(root, rel)
		if err == nil && info.Mode().IsRegular() { // the source skips the others too
			if f, read := s.wasRead(rel, info); read {
				files = append(files, f)
			}
		}
		return nil
	})
	return files, err
}

func (s *spooldir) wasRead(rel string, info fs.FileInfo) (readBefore, bool) {
	f := readBefore{info: info, bytes: info.Size()}
	f.rel, f.renamed = strings.CutSuffix(rel, s.suffix)
	f.stream = s.byContent[withoutInode(streamName(f.rel, 0, info))]
	_, noReceipt := os.Lstat(s.receiptPath(rel))
	switch {
	case !s.wanted(strings.TrimSuffix(filepath.Base(rel), s.suffix)), filepath.Base(rel) == s.suffix:
		return f, false
	case f.renamed, noReceipt == nil:
		return f, true
	case f.stream == "":
		return f, false
	}
	pos, data := furthest(s.stored[f.stream])
	f.bytes = min(f.bytes, data.byteOffset(pos))
	return f, true
}

// unmark durably removes all signs outside the store that the files were read.
func (s *spooldir) unmark(files []readBefore) error {
	text, _ := os.ReadFile(s.metaPath()) // one that cannot be read has no effect
	meta, _ := parseFlumeMeta(text)
	for _, f := range files {
		path := filepath.Join(s.dir, f.rel)
		signs := []string{s.receiptPath(f.rel)}
		if filepath.Clean(meta.file) == path {
			signs = append(signs, s.metaPath())
		}
		for _, sign := range signs {
			if err := os.Remove(sign); err == nil {
				s.changes(sign)
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		if !f.renamed {
			continue
		}
		if err := s.checkNameFree(f); err != nil { // writers have not stopped
			return err
		}
		if err := os.Rename(path+s.suffix, path); err != nil {
			return err
		}
		s.changes(path)
	}
	for dir := range s.changed {
		if err := fileio.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
