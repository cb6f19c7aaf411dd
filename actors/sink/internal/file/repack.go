package file

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/task"
)

// Each batch ends a block, so that a file can be truncated to any commit. A trickle therefore
// leaves tiny blocks, and such a file is repacked before it is published:
//
//	stage a hidden copy → commit it as Output → write and sync it
//	→ commit Output.Renaming → Replace the original → publish the copy under the original's name
//
// A repack that fails before Replace, or has no time, is aborted. The abort is committed before
// the original is published. Once Replace may have begun, an intact copy of committed events is
// kept, even after a crash: a store may carry out the request after the next run has found the original.

// Replacer is a Backend whose files can be repacked. Its Reread does not publish.
type Replacer interface {
	Rereader
	// Holds reports whether a finished file is still at rec.Path. Another agent may have adopted
	// it, and a user's script may have moved one that is written in place.
	Holds(rec Record) (bool, error)
	// Replace durably removes original, and may publish repacked in the same step.
	// It is repeated after an error or a crash, and a request that comes late must not remove
	// the published copy. A backend that takes both for one file, and so publishes only one of
	// them, may leave the removal to Publish.
	Replace(original, repacked Record) error
}

const (
	repackPrefix = ".sluice-repack-"
	// While this many files wait, or backlogBytes, further ones are published as they are.
	// It is the default of hdfs.maxOpenFiles, since all open files may end together.
	repackBacklogFiles = 5000
	// defaultStopTime is what a reload gives a sink.
	defaultStopTime = 15 * time.Second
)

var errNotSmaller = errors.New("the copy is no smaller")

// StopBy tells the sink when its Close must have returned. It may run beside any other method.
func (h *hdfs) StopBy(deadline time.Time) { h.files.stopBy(deadline) }

// StopBy is that of the hdfs sink.
func (f *fileRoll) StopBy(deadline time.Time) { f.files.stopBy(deadline) }

// stopBy leaves most of the time for publishing. The first call counts.
func (s *files) stopBy(deadline time.Time) {
	s.stopping.Do(func() {
		time.AfterFunc(time.Until(deadline)*2/5, task.Guard(task.Logged(s.env.Log, "ending repacks"), s.repacker.cancel))
	})
}

// finishRepacks publishes the files that the repacker has. Under closing, which no repack takes.
func (s *files) finishRepacks() error {
	_ = s.repacker.awaitIdle(context.Background()) // stopBy bounds it
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	if err := s.commit(ctx, api.State{}); err != nil {
		return err
	}
	s.closeReady()
	return nil
}

// startRepack takes over f, which is ready, and makes it ready again later.
func (s *files) startRepack(f *file) {
	if s.repacker.holdsLessThan(repackBacklogFiles) {
		s.repacker.add(f)
		return
	}
	s.endRepack(f, errors.New("too many files wait"))
}

// repack runs in the repacker.
func (s *files) repack(ctx context.Context, f *file) {
	// A local file stays open and locked, or others would take it for complete.
	open, ok := f.w.(io.ReaderAt)
	if !ok && ctx.Err() == nil {
		s.closeWriter(f)
	}
	if f.size < f.committed {
		s.endRepack(f, errors.New("it is shorter than its committed length"))
		return
	}
	commit := func(out *Record) error {
		f.rec.Output = out
		rec := f.rec
		rec.Length, rec.Renaming = f.committed, true
		return s.keepRecord(f.key, rec)
	}
	original := f.rec
	original.Length = f.size
	out, err := s.writeRepacked(ctx, original, open, commit)
	if err == nil {
		err = s.backend.SyncNames()
	}
	if err == nil {
		err = commit(&out)
	}
	if err == nil {
		err = s.checkHeld(out, original)
	}
	if err == nil {
		_ = s.settleRepack(f) // the closer tries again, and reports the error
	}
	s.endRepack(f, err)
}

// keepRecord is not cancelled with a repack, so that it cannot overtake the commit of the abort.
func (s *files) keepRecord(key string, rec Record) error {
	ctx, cancel := context.WithTimeout(s.converter.ctx, closeWait)
	defer cancel()
	return s.env.Keep(ctx, api.State{key: rec.encode()})
}

// endRepack returns f to the closer. After an error, that commits its record again and publishes the original.
func (s *files) endRepack(f *file, err error) {
	f.rec.Packing, f.rec.Slack = format.Packing{}, 0
	if err != nil {
		s.logNotRepacked(f.rec, err)
		f.renaming = false
		if out := f.rec.Output; out != nil {
			out.Final, out.Renaming = out.Path+unnamedSuffix, false
		}
	}
	s.later(f)
	s.poke()
}

func (s *files) logNotRepacked(rec Record, err error) {
	switch {
	case errors.Is(err, errNotSmaller):
	case s.repacker.ctx.Err() != nil:
		s.env.Log.Info("the sink stops before a file is repacked", "file", rec.location())
	default:
		s.env.Log.Warn("cannot repack file; it keeps its small blocks", "file", rec.location(), "err", err)
	}
}

// settleRepack leaves either the original or its copy, and makes f stand for that one.
// After an error it can be called again.
func (s *files) settleRepack(f *file) error {
	out := f.rec.Output
	if out == nil || f.rec.Rows {
		return nil
	}
	store, original := s.backend.(Replacer), f.rec
	original.Length = f.size
	if !out.Renaming {
		return s.discardOutput(f)
	}
	if err := store.Replace(original, *out); err != nil {
		return err
	}
	f.rec, f.size, f.committed, f.renaming = *out, out.Length, out.Length, true
	return nil
}

// checkHeld precedes a Replace: without the original that could repeat events, and
// without the copy it would lose them.
func (s *files) checkHeld(repacked, original Record) error {
	for _, rec := range []Record{repacked, original} {
		if held, err := s.backend.(Replacer).Holds(rec); !held {
			return cmp.Or(err, fmt.Errorf("%s was moved or deleted", rec.location()))
		}
	}
	return nil
}

// writeRepacked returns a synced or sealed copy of original, which it reads through open unless
// that is nil. The caller commits the copy's record in each call of staged, and discards the last after an error.
func (s *files) writeRepacked(ctx context.Context, original Record, open io.ReaderAt, staged func(*Record) error) (out Record, err error) {
	store, ok := s.backend.(Replacer)
	if at := s.stores.at; !ok || original.Store != at.Store() || original.Dir != at.Dir {
		return out, errors.New("the sink writes elsewhere now")
	}
	if err := ctx.Err(); err != nil {
		return out, err
	}
	src := io.NopCloser(io.NewSectionReader(open, 0, original.Length))
	if open == nil {
		if src, err = store.Reread(ctx, original); err != nil {
			return out, err
		}
	}
	defer func() { _ = src.Close() }()
	w, out, err := s.stageCopy(ctx, original, staged)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if err := staged(new(out)); err != nil {
		return out, err
	}
	if err := copyRepacked(&outputWriter{ctx: ctx, w: w, rec: &out}, stall.Interruptible(ctx, src), original); err != nil {
		return out, err
	}
	if out.Length >= original.Length {
		return out, errNotSmaller
	}
	out.Final, out.Events, out.Span, out.Renaming = original.Final, original.Events, original.Span, true
	if sealer, ok := w.(Sealer); ok {
		err = sealer.Seal(&out)
		return out, err
	}
	return out, w.Sync(out.Length)
}

// unnamedSuffix makes the Final of an incomplete copy: an original that is written in place still has the real one.
const unnamedSuffix = "~"

// stageCopy takes a new name, so that a killed run's late request to remove its copy cannot hit this one.
func (s *files) stageCopy(ctx context.Context, original Record, staged func(*Record) error) (w Writer, out Record, err error) {
	name := path.Join(path.Dir(original.Path), repackPrefix+token()+".tmp")
	out = Record{Store: original.Store, Dir: original.Dir, Path: name, Final: name + unnamedSuffix}
	// A crash just after Stage leaves an empty file. On a file system its name is enough to
	// discard it; HDFS leaves it to AdoptOrphans.
	if local := original.ID == ""; local {
		if err := staged(new(out)); err != nil {
			return nil, out, err
		}
	}
	out.Original = &original
	w, err = s.backend.Stage(ctx, &out)
	out.Original = nil
	return w, out, err
}

func isRepackName(base string) bool { return strings.HasPrefix(base, repackPrefix) }

// copyRepacked verifies the original's Sum, since the copy's would vouch for any damage.
func copyRepacked(dst io.Writer, src io.Reader, original Record) error {
	sum := crc32.NewIEEE()
	summed := io.TeeReader(io.LimitReader(src, int64(original.Sum.Len)), sum)
	buffered := bufio.NewWriterSize(dst, 256<<10)
	if err := original.Packing.Repack(buffered, io.MultiReader(summed, src), original.Length); err != nil {
		return err
	}
	if sum.Sum32() != original.Sum.CRC {
		return errors.New("it fails its checksum")
	}
	return buffered.Flush()
}

// recoverRepack returns the file that counts after a crash in the middle of a repack.
func (s *files) recoverRepack(original Record, found Recovered) (Record, Recovered, error) {
	out := *original.Output
	out.Process = ProcessID // it is complete or discarded, so no tail needs saving
	foundOut, err := s.stores.recover(out)
	if err != nil || out.Renaming && found.Path == "" {
		return out, foundOut, err
	}
	if out.Renaming && foundOut.Size == out.Length && found.Path == original.Path {
		// Recover in S3 takes a missing copy for published, but a backup may just lack it.
		store := s.stores.of(out).(Replacer)
		switch held, err := store.Holds(out); {
		case err != nil:
			return out, foundOut, err
		case held:
			return out, foundOut, store.Replace(original, out)
		}
	}
	original.Output = nil
	return original, found, s.stores.of(out).Discard(out)
}

// sealRepacked is seal, with a repack first if the file is fragmented. That precedes the commit,
// so other nodes and the lake's checkpoint know only of one committed file.
func (f *pendingFile) sealRepacked() error {
	s, original := f.file.set, f.rec
	f.rec.Packing, f.rec.Slack = format.Packing{}, 0
	if f.damaged || !original.fragmented(original.Length) {
		return f.seal()
	}
	if sealer, ok := f.w.(Sealer); ok {
		// The copy has the same key, so the committed intent covers its upload.
		out, err := s.repackNow(original, sealer, func(*Record) error { return nil })
		if err != nil {
			return f.seal()
		}
		f.rec = out
		return nil
	}
	if err := f.seal(); err != nil {
		return err
	}
	return asUnavailable(f.replaceSynced(original))
}

// replaceSynced fails only if neither the original nor its copy can be committed by itself.
func (f *pendingFile) replaceSynced(original Record) error {
	s := f.file.set
	open, ok := f.w.(io.ReaderAt)
	if !ok {
		if err := f.closeEarly(); err != nil {
			return err
		}
	}
	intent := f.rec.uncommitted()
	out, err := s.repackNow(original, open, func(out *Record) error {
		intent.Output = out
		return s.keepRecord(f.file.key, intent)
	})
	if err != nil {
		if intent.Output == nil {
			return nil
		}
		return s.backend.Discard(*intent.Output)
	}
	if err = s.checkHeld(out, original); err == nil {
		err = s.backend.(Replacer).Replace(original, out)
	}
	if err != nil {
		return errors.Join(err, s.backend.Discard(out))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.rec, f.file.rec = out, out
	return nil
}

// repackNow is writeRepacked on the caller's goroutine. It logs its error.
func (s *files) repackNow(original Record, open io.ReaderAt, staged func(*Record) error) (Record, error) {
	defer s.repacker.takeTurn(original.Length)()
	out, err := s.writeRepacked(s.repacker.ctx, original, open, staged)
	if err != nil {
		s.logNotRepacked(original, err)
	}
	return out, err
}

// closeEarly closes the file before its commit, since only then can it be reread.
func (f *pendingFile) closeEarly() error {
	w := closedOnce{f.w, sync.OnceValue(f.w.Close)}
	s := f.file.set
	s.mu.Lock()
	f.file.w = w
	s.mu.Unlock()
	return w.Close()
}

type closedOnce struct {
	Writer
	close func() error
}

func (w closedOnce) Close() error { return w.close() }
