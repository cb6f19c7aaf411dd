package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	leavePollEvery = 100 * time.Millisecond
	// noticeTime is how long a source gets to notice what was written last.
	noticeTime = time.Second
	// stuckTime is how long unread bytes may not move before they count as unreadable, such as half a line.
	stuckTime = 2 * time.Second
	// partialEventMax is the most unread bytes that count as an event still being written.
	partialEventMax = 64 << 10
)

// Leave comes before the Stop of an agent that will not run on this machine again. Its sources
// finish reading and stop, and its sinks, paused or not, run until its channels are empty or ctx
// ends. It returns how many bytes of their files the sources have not read, and an error if
// one of them cannot tell or has lost input.
func (g *Agent) Leave(ctx context.Context) (unreadBytes int64, err error) {
	defer g.lockForStop()()
	sources, sinks, _ := g.Components.halt()
	for _, p := range sinks {
		p.spec.Paused.Store(false)
	}
	reading := ctx
	if end, bounded := ctx.Deadline(); bounded { // the rest is for delivering what they have read
		var cancel context.CancelFunc
		reading, cancel = context.WithTimeout(ctx, time.Until(end)*3/4)
		defer cancel()
	}
	if unreadBytes, _ = g.FinishReading(reading); unreadBytes > 0 && reading.Err() == nil {
		for _, p := range sources {
			g.env.Tree.System().Root.Send(p.ref.PID(), finish.FlushLines{})
		}
		unreadBytes, _ = g.FinishReading(reading)
	}
	for _, s := range g.Report.Status().Sources {
		if s.cannotListFiles() {
			err = fmt.Errorf("source %s fails, so its files may be unread: %s", s.Name, s.Reason)
		}
	}
	err = errors.Join(err, g.stopper.endSources(ctx, sources))
	for _, name := range slices.Collect(maps.Keys(sources)) {
		forget(g.Report, g.Components.sources, name)
	}
	for g.Report.Deliverable() > 0 && backoff.Sleep(ctx, leavePollEvery) {
		g.UploadNow()
	}
	return unreadBytes, err
}

// UploadNow has the sinks close their open files for S3, if the channels are empty.
func (g *Agent) UploadNow() {
	g.Components.mu.Lock()
	defer g.Components.mu.Unlock()
	if events, err := g.Report.inChannels(); err != nil || events > 0 {
		return
	}
	for name := range g.staging.countOrWarn() {
		if m := g.Components.uploader(name); m != nil {
			m.CloseFiles()
		}
	}
}

// FinishReading returns when the sources have caught up with their input, or when ctx ends.
// It returns how many bytes of their files are unread, and whether some of them are
// from before the call.
func (g *Agent) FinishReading(ctx context.Context) (unreadBytes int64, behind bool) {
	sources, _, _ := g.Components.list()
	for _, s := range g.Report.Status().Sources {
		if p, ok := sources[s.Name]; ok && s.cannotListFiles() {
			p.ref.RetryNow() // its directory may exist by now
		}
	}
	before := listFiles(sources)
	c := catchUp{began: time.Now()}
	for !c.done(g.Report.Status().Sources, time.Now()) && backoff.Sleep(ctx, leavePollEvery) {
		for _, p := range sources {
			p.ref.PollNow()
		}
	}
	return c.unreadBytes, c.unreadBytes > 0 && !c.reachedEnd && !readPast(before, listFiles(sources))
}

// cannotListFiles reports whether s reads files, and does not know how much is unread.
func (s SourceStatus) cannotListFiles() bool {
	kind, _ := kinds.Lookup(kinds.Source, s.Kind)
	return s.Files == nil && s.State == Backoff && kind.Has(kinds.ListsFiles)
}

type sourceFile struct{ source, path string }

// listFiles returns the files that the sources are most behind in.
func listFiles(sources map[string]runningSource) map[sourceFile]api.FileProgress {
	files := map[sourceFile]api.FileProgress{}
	for name, p := range sources {
		list, _ := p.ref.Files(api.MaxFiles)
		for _, f := range slices.Backward(list.Files) { // a rotated file may share its path
			files[sourceFile{name, f.Path}] = f
		}
	}
	return files
}

// readPast reports whether all that is unread now was appended since before. An application
// that goes on writing may always have half an event at the end of its file.
func readPast(before, now map[sourceFile]api.FileProgress) bool {
	for key, f := range now {
		was, known := before[key]
		if f.UnreadBytes > 0 && (!known || f.UnreadBytes > partialEventMax || f.SizeBytes-f.UnreadBytes <= was.SizeBytes) {
			return false
		}
	}
	return true
}

// catchUp decides from successive statuses when sources have read all that there is.
type catchUp struct {
	began, lastProgress   time.Time
	received, unreadBytes int64
	// reachedEnd says that at some moment the files had nothing more to read.
	reachedEnd bool
}

func (c *catchUp) done(sources []SourceStatus, now time.Time) bool {
	var received, unreadBytes int64
	var reading, waiting bool
	for _, s := range sources {
		if s.Files != nil {
			unreadBytes += s.Files.UnreadBytes
		}
		// A source with one unreadable file is in Backoff, and reads the others.
		if s.Paused || s.State != Running && s.Files == nil && !s.cannotListFiles() {
			continue
		}
		reading = true
		received += s.Ledger.Received
		// A batch also waits at a channel that is not full but lacks room for all of it.
		waiting = waiting || s.BlockedBy != "" || s.Ledger.Held > 0
	}
	moved := waiting || received != c.received || unreadBytes < c.unreadBytes // a filter may pass none of a backlog
	c.received, c.unreadBytes = received, unreadBytes
	if moved || c.lastProgress.IsZero() {
		c.lastProgress = now
	}
	if !reading {
		return true
	}
	atEnd := now.Sub(c.began) >= noticeTime && (unreadBytes == 0 || now.Sub(c.lastProgress) >= stuckTime)
	c.reachedEnd = c.reachedEnd || atEnd && unreadBytes == 0
	return atEnd && !moved
}

// Deliverable is the share of Held that a sink of the agent can still deliver. A channel that does not
// answer counts as at least one event.
func (r *Reporter) Deliverable() (events int64) {
	s := r.Status()
	for _, c := range s.Channels {
		hasSink := slices.ContainsFunc(s.Sinks, func(k SinkStatus) bool { return k.Channel == c.Name })
		switch {
		case !hasSink, c.Kind == "topic": // nothing of a topic channel is on this machine
		case c.Stale:
			events += max(c.Ledger.Held, 1)
		default:
			events += c.Ledger.Held
		}
	}
	for _, k := range s.Sinks {
		events += k.Ledger.Held
	}
	return events
}
