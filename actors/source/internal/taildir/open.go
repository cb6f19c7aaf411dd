package taildir

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// ready opens f, sees whether it is still the file it was, and gives it its
// stream. Files that cannot be read now are tried again at the next look.
func (t *taildir) ready(ctx context.Context, f *tailFile) (bool, error) {
	if err := t.open(f); err != nil {
		if errors.Is(err, errReplaced) || errors.Is(err, syscall.ENOENT) {
			t.relist = true
		} else {
			t.failed(f, "open", err)
		}
		return false, nil
	}
	if f.stream == "" {
		t.watchWriters(f)
	}
	if f.group.skipGzip && codecOf(f.f, f.path) != nil {
		if _, err := f.look(time.Now()); err == nil {
			f.pos, f.scanned = f.size, f.size // so that only a change gives it another turn
		}
		return false, nil
	}
	if err := t.decompress(ctx, f); err != nil {
		if ctx.Err() == nil && f.listed && !errors.Is(err, errUnfinished) {
			t.failed(f, "decompress", err)
		}
		return false, ctx.Err()
	}
	rewritten, err := f.look(time.Now())
	if err != nil {
		t.failed(f, "read", err)
		return false, nil
	}
	rewritten = rewritten || t.measureEarly(f)
	if rewritten {
		if err := t.restart(ctx, f); err != nil {
			return false, err
		}
		if t.copies != nil && t.copies.urgent { // the rest of the old content comes first
			t.schedule.wake(f)
			return false, nil
		}
	}
	if rewritten || f.stream == "" && f.listed && t.rotations.pending() {
		if err := t.catchUp(ctx); err != nil {
			return false, err
		}
		again, err := f.look(time.Now())
		if err != nil {
			t.failed(f, "read", err)
			return false, nil
		}
		if again || t.measureEarly(f) { // while catching up
			f.distrust()
			t.schedule.wake(f)
			return false, nil
		}
	}
	if f.stream == "" && !f.listed && !t.readsPacked(f) && codecOf(f.f, f.path) != nil {
		f.scanned = f.size // a compressed log has taken the inode of a closed one
		return false, nil
	}
	if f.stream == "" && f.print.n > 0 {
		if err := t.identify(ctx, f); err != nil {
			if ctx.Err() != nil {
				return false, err
			}
			t.failed(f, "read", err)
			return false, nil
		}
		if t.measure(f) { // rewritten since the look; the next log may begin alike
			t.schedule.wake(f)
			return false, t.restart(ctx, f)
		}
	}
	if f.stream == "" {
		t.recovered(f)
		t.expect(f, 0)
	}
	return f.stream != "", nil
}

// readsPacked reports whether f, which no listing has, is read although it is compressed: if it
// has been before, or if it matches and followCopy has found it first.
func (t *taildir) readsPacked(f *tailFile) bool {
	switch {
	case t.copies == nil:
		return false
	case f.stream != "":
		return f.gzip != nil
	}
	return t.matches(f.path) || len(t.storedOf(f)) > 0
}

// begin starts f from 0 in a new stream: it was truncated, or its inode holds
// another file now.
func (t *taildir) begin(f *tailFile) {
	t.log.Info("file was truncated or rewritten; reading it from the start", "file", f.path, "read", f.pos, "size", f.size)
	old := f.stream
	f.stream, f.pos, f.scanned, f.bounds, f.window = "", 0, 0, nil, fileio.ReadWindow{}
	f.print, f.data, f.mtime = fingerprint{}, nil, time.Time{}
	f.generation, f.split = f.generation+1, false
	t.book.forget(f.emptyName())
	f.reset = false
	f.head = nil
	f.csv = csvState{header: f.csv.header}
	f.copiedSize = 0
	f.restarted = true
	f.suspect, f.firstPath = suspicion{}, f.path
	if old == "" {
		return
	}
	if version := t.book.forget(old); t.copies == nil { // or else it is kept, for its copies
		t.ended = append(t.ended, endedStream{old, version})
	}
}

// endedStream is the stream of a file that was truncated or is gone, and the version of the
// position file that no longer has its position.
type endedStream struct {
	name    string
	version uint64
}

// forgetEnded drops the checkpoints of ended streams once they are settled, and the position
// file and the saved backlog have caught up. Without a checkpoint those count, so after a crash
// the first would skip new lines and the second repeat old ones.
func (t *taildir) forgetEnded(ctx context.Context) error {
	due := 0
	for _, s := range t.ended {
		e := t.backlog.get(s.name)
		if !t.book.reached(s.version) || e.Settled < e.sent {
			break
		}
		t.rotations.finish(e.identity)
		t.backlog.identify(s.name, identity{}) // a later stream may get its name
		t.backlog.end(s.name)
		due++
	}
	if w := &t.backlogWriter; due == 0 || w.failing && time.Since(w.tried) < lookInterval || !t.syncBacklog() {
		return nil
	}
	for _, s := range t.ended[:due] {
		t.backlog.remove(s.name)
		if err := t.forgetStream(ctx, s.name); err != nil {
			return err
		}
	}
	t.ended = t.ended[due:]
	return nil
}

func (t *taildir) forgetStream(ctx context.Context, stream string) error {
	delete(t.carried, stream)
	return t.send(ctx, record.NewSlab(0), api.Checkpoint{Stream: stream, Gone: true})
}

// open opens f. When too many files are open, one that has been read to its
// end is closed for it.
func (t *taildir) open(f *tailFile) error {
	if f.f == nil && t.opened >= t.openMax {
		t.schedule.closeOne()
	}
	err := f.open()
	if (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && t.schedule.closeOne() {
		err = f.open()
	}
	return err
}

// openLimit is how many files a source keeps open: half of what the process
// may, for others need some too.
func openLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 512
	}
	return int(min(limit.Cur/2, 1<<20))
}
