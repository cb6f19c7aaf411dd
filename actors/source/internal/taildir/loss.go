package taildir

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	problemLoss = "lost lines"
	// lossReportTime is how long lost lines are a problem: long enough for an alert to fire.
	lossReportTime = 10 * time.Minute
	// stopSearchMax bounds the search for copies at a stop. The next start does the rest.
	stopSearchMax = time.Second
)

// losses is what the source has to report beyond its counter.
type losses struct {
	reportEnd time.Time

	mu sync.Mutex
	// The lines whose file was gone when Run ended: those that no channel has taken, and with those that were not settled.
	untaken, unsettled int64
}

// reportLoss ends s, and reports what it was seen to have beyond reached.
func (t *taildir) reportLoss(s *storedStream, reached int64) {
	e := t.backlog.get(s.name)
	t.backlog.end(s.name)
	reached = max(reached, e.identity.Prefix.From)
	lines := e.linesAfter(reached)
	if lines == 0 {
		return
	}
	const next = "keep rotated logs longer, beside the log, and readable for the agent"
	t.losses.reportEnd = time.Now().Add(lossReportTime)
	t.Report(problemLoss, fmt.Errorf("%d unread bytes of %s (about %d lines) are lost: it was deleted or truncated, and no readable copy was found; %s",
		e.Size-reached, s.path, lines, next))
	t.log.Error("unread lines are lost: the log was deleted or truncated, and no readable copy was found; "+next,
		"file", s.path, "from", reached, "bytes", e.Size-reached, "lines", lines)
	t.counters.Lost.Add(lines)
}

// reportArchive reports a rotated tar archive that cannot be read. Nothing tells how many of its lines are new.
func (t *taildir) reportArchive(path string) {
	const next = "it must hold one file and be readable for the agent; unpack it, and let filegroups match the logs that are missing"
	t.losses.reportEnd = time.Now().Add(lossReportTime)
	t.Report(problemLoss, fmt.Errorf("cannot read tar archive %s, which may have undelivered lines: %s", path, next))
	t.log.Error("cannot read tar archive, which may have undelivered lines: "+next, "file", path)
}

// warnOfVanished names the logs that the last run was following and had read to their end, and that
// no file continues. Nothing tells whether they got more lines, so none count as lost.
func (t *taildir) warnOfVanished() {
	for _, s := range t.stored.byName {
		e := t.backlog.get(s.name)
		if !t.wasFollowed(s) || e.Size > e.Settled || e.identity.Rotated || t.groupOfStream(s) == nil || t.awaitsTurn(s) {
			continue
		}
		resumes := false
		f := t.byPath[s.path]
		if f != nil {
			f.peek(func() { resumes = s.isIn(f) })
		}
		if !resumes {
			t.log.Warn("log was deleted, truncated or moved while the source was down, and no readable copy was found; any lines that it got meanwhile are not delivered",
				"file", s.path, "read", e.Settled)
		}
	}
}

// wasFollowed reports whether s was the latest stream of a matching file when the position file was last written.
func (t *taildir) wasFollowed(s *storedStream) bool {
	isLater := func(other *storedStream) bool { return other != s && other.mtime >= s.mtime }
	isEntry := func(p position) bool { return p.Path == s.path && p.Pos > 0 }
	return s.matched && slices.ContainsFunc(t.listed[s.id.Inode], isEntry) && !slices.ContainsFunc(t.stored.byInode[s.id.Inode], isLater)
}

func (t *taildir) expireLossReport() {
	if time.Now().After(t.losses.reportEnd) {
		t.Report(problemLoss, nil)
	}
}

// closeBacklog saves the backlog as Run ends, and notes the part that the next start will not find.
func (t *taildir) closeBacklog() {
	t.Report(problemLoss, nil) // a problem that outlasts Run would mark the source as failed
	if !t.backlogWriter.loaded {
		return
	}
	t.syncBacklog()
	clear(t.inodes)
	t.losses.mu.Lock()
	defer t.losses.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), stopSearchMax)
	defer cancel()
	for _, e := range t.backlog.unsettled() {
		if s := e.asStored(); ctx.Err() == nil && !t.outlastsStop(ctx, s) {
			taken := max(e.Settled, e.taken)
			t.losses.untaken += e.linesAfter(taken)
			t.losses.unsettled += e.linesAfter(e.Settled)
			t.log.Warn("stopping with undelivered lines of a log that was deleted or truncated; they cannot be read again",
				"file", s.path, "unreadBytes", e.Size-taken, "bytesInChannels", taken-e.Settled)
		}
	}
}

// outlastsStop reports whether the next start can probably find the content of s.
func (t *taildir) outlastsStop(ctx context.Context, s *storedStream) (found bool) {
	if f := t.files[s.id]; f != nil && f.listed {
		f.peek(func() {
			found = (s.isIn(f) || f.gzip != nil) && !f.deleted(t.inodes)
		})
	} else if m, ok := t.inodes.find(filepath.Dir(s.path), s.id.Inode); ok {
		found = s.isAt(m)
	}
	if found {
		return true
	}
	id := t.backlog.get(s.name).identity
	for f := range t.copiesOf(s, true) {
		if c, err := f.sample(ctx); err != nil || !c.contradicts(id) {
			return true
		}
	}
	return false
}

// LostLines estimates the lines that the source has lost, and those that the end of Run loses.
// drained says that all it emitted has been settled since.
func (t *taildir) LostLines(drained bool) int64 {
	t.losses.mu.Lock()
	defer t.losses.mu.Unlock()
	if drained {
		return t.counters.Lost.Load() + t.losses.untaken
	}
	return t.counters.Lost.Load() + t.losses.unsettled
}
