package taildir

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

const (
	problemLoss = "lost lines"
	// lossReportTime is how long lost lines are a problem: long enough for an alert to fire.
	lossReportTime = 10 * time.Minute
	// stopSearchMax bounds the search for copies at a stop. The next start does the rest.
	stopSearchMax = time.Second
)

// losses reports lines that the source has seen and cannot deliver: in the log, in health and in its counter.
type losses struct {
	log      *slog.Logger
	counters *api.Counters
	problems *api.Problems
	backlog  *backlog

	reportEnd time.Time // until when the last loss is a problem

	mu sync.Mutex // of the following, which LostLines reads from another goroutine
	// The lines whose file was gone when Run ended: those that no channel has taken, and those that none
	// has acknowledged. Invariant: untaken <= unacked.
	untaken, unacked int64
}

// report ends s, and reports what it was seen to have beyond reached.
func (l *losses) report(s *storedStream, reached int64) {
	e := l.backlog.get(s.name)
	l.backlog.end(s.name)
	reached = max(reached, e.identity.Prefix.From)
	lines := e.linesAfter(reached)
	if lines == 0 {
		return
	}
	const next = "keep rotated logs longer, beside the log, and readable for the agent"
	l.reportEnd = time.Now().Add(lossReportTime)
	l.problems.Report(problemLoss, fmt.Errorf("%d unread bytes of %s (about %d lines) are lost: it was deleted or truncated, and no readable copy was found; %s",
		e.Size-reached, s.path, lines, next))
	l.log.Error("unread lines are lost: the log was deleted or truncated, and no readable copy was found; "+next,
		"file", s.path, "from", reached, "bytes", e.Size-reached, "lines", lines)
	l.counters.Lost.Add(lines)
}

// reportArchive reports a rotated tar archive that cannot be read. Nothing tells how many of its lines are new.
func (l *losses) reportArchive(path string) {
	const next = "it must hold one file and be readable for the agent; unpack it, and let filegroups match the logs that are missing"
	l.reportEnd = time.Now().Add(lossReportTime)
	l.problems.Report(problemLoss, fmt.Errorf("cannot read tar archive %s, which may have undelivered lines: %s", path, next))
	l.log.Error("cannot read tar archive, which may have undelivered lines: "+next, "file", path)
}

func (l *losses) expireReport() {
	if time.Now().After(l.reportEnd) {
		l.problems.Report(problemLoss, nil)
	}
}

// countAtStop counts the unacknowledged lines of the streams that the next start will not find.
func (l *losses) countAtStop(findable func(context.Context, *storedStream) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), stopSearchMax)
	defer cancel()
	for _, e := range l.backlog.unacked() {
		if s := e.asStored(); ctx.Err() == nil && !findable(ctx, s) {
			taken := max(e.Acked, e.taken)
			l.untaken += e.linesAfter(taken)
			l.unacked += e.linesAfter(e.Acked)
			l.log.Warn("stopping with undelivered lines of a log that was deleted or truncated; they cannot be read again",
				"file", s.path, "unreadBytes", e.Size-taken, "bytesInChannels", taken-e.Acked)
		}
	}
}

// lines adds the count at the stop to the counter. Without delivered, what the channels had only taken is lost too.
func (l *losses) lines(delivered bool) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if delivered {
		return l.counters.Lost.Load() + l.untaken
	}
	return l.counters.Lost.Load() + l.unacked
}
