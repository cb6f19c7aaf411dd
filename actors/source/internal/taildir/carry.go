package taildir

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// A rotation may fall between two lines of a multiline event. The event that waits at the
// end of the old log is then carried over: the first lines of the new one may continue it.
// The joined event goes with the new file's checkpoint, and the old file's follows. The first
// holds a copy of the second, so a crash between the two repeats nothing.

const (
	// keptPrefix begins the stream of an event whose file was truncated. Its checkpoint holds
	// the event: position 1 is waiting, 2 emitted.
	keptPrefix = "kept:"
	// keptBytesMax keeps that checkpoint small; a larger event is emitted at once.
	keptBytesMax = 32 << 10
	// rotationMax bounds the time between the last line of a log and its successor's creation.
	rotationMax = time.Minute
)

type keptData struct {
	Path string `json:"path"`
	Body []byte `json:"body"`
	At   int64  `json:"at"`
}

// kept reports whether f only stands for such an event.
func (f *tailFile) kept() bool { return strings.HasPrefix(f.stream, keptPrefix) }

// predecessor is the rotated log whose waiting event the first lines of f may continue, or nil.
func (w *waitingEvents) predecessor(f *tailFile) (best *tailFile) {
	if f.pos != f.holeEnd || !f.fresh || !f.listed {
		return nil
	}
	for old, e := range w.events {
		switch {
		case old == f, old.firstPath != f.path, e.end != old.size:
		case !old.kept() && f.born != 0 && time.Unix(0, f.born).Sub(old.mtime) > rotationMax:
		case best == nil || old.mtime.After(best.mtime):
			best = old
		}
	}
	return best
}

// carried notes that the event of old is part of the one that waits in f, and so must not time out first.
func (w *waitingEvents) carried(old, f *tailFile) {
	e, first := w.events[f], w.events[old]
	e.from, first.deadline = old, later(first.deadline, e.deadline.Add(time.Second))
	w.events[f], w.events[old], old.grew = e, first, time.Now()
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// carriedData is the part of a checkpoint's data that has the checkpoints of other streams.
type carriedData struct {
	Carried []carriedEnd `json:"carried"`
}

type carriedEnd struct {
	Stream string          `json:"stream"`
	Pos    uint64          `json:"pos"`
	Data   json.RawMessage `json:"data,omitempty"`
}

// sendCarried sends a batch that begins with the waiting event of old, unless that is nil.
func (t *taildir) sendCarried(ctx context.Context, batch *record.Slab, at api.Checkpoint, old *tailFile) error {
	ends := t.passCarried(old)
	if len(ends) > 0 {
		more, _ := json.Marshal(carriedData{ends}) // it cannot fail
		at.Data = slices.Concat(bytes.TrimSuffix(at.Data, []byte("}")), []byte(","), more[1:])
	}
	if err := t.send(ctx, batch, at); err != nil {
		return err
	}
	for _, end := range ends {
		at := api.Checkpoint{Stream: end.Stream, Pos: end.Pos, Data: end.Data}
		if strings.HasPrefix(end.Stream, keptPrefix) {
			at = api.Checkpoint{Stream: end.Stream, Gone: true}
		}
		if err := t.send(ctx, record.NewSlab(0), at); err != nil {
			return err
		}
	}
	return nil
}

// passCarried moves old past its waiting event, and likewise the files in which that began.
func (t *taildir) passCarried(old *tailFile) []carriedEnd {
	e, ok := t.text.waiting.events[old]
	if !ok {
		return nil
	}
	delete(t.text.waiting.events, old)
	ends := t.passCarried(e.from)
	if old.kept() {
		return append(ends, carriedEnd{Stream: old.stream, Pos: uint64(e.end)})
	}
	tail := fileio.Checksum{From: e.end}
	old.peek(func() {
		if sum, err := fileio.ChecksumBefore(old.content(), e.end); err == nil {
			tail = sum
		}
	})
	old.pos, old.scanned, old.window = e.end, e.end, fileio.NewReadWindow(tail)
	at := old.markSent()
	return append(ends, carriedEnd{at.Stream, at.Pos, at.Data})
}

// withCarried returns the checkpoints as they would be had no crash interrupted sendCarried,
// and those that it raised.
func withCarried(stored map[string][]api.Checkpoint) (all map[string][]api.Checkpoint, raised []api.Checkpoint) {
	all = maps.Clone(stored)
	for _, at := range stored {
		var d carriedData
		if len(at) == 0 || !bytes.Contains(at[0].Data, []byte(`"carried"`)) || json.Unmarshal(at[0].Data, &d) != nil {
			continue
		}
		for _, end := range d.Carried {
			old := all[end.Stream]
			if len(old) > 0 && old[0].Pos >= end.Pos || len(old) == 0 && strings.HasPrefix(end.Stream, keptPrefix) {
				continue
			}
			passed := api.Checkpoint{Stream: end.Stream, Pos: end.Pos, Data: end.Data}
			ahead := slices.DeleteFunc(slices.Clone(old), func(c api.Checkpoint) bool { return c.Pos <= end.Pos })
			all[end.Stream] = slices.Insert(ahead, 0, passed)
			raised = append(raised, passed)
		}
	}
	return all, raised
}

// storePassed stores what withCarried has raised, before a later checkpoint replaces the copy.
func (t *taildir) storePassed(ctx context.Context) error {
	for _, at := range t.passed {
		if t.stored.byName[at.Stream] == nil && !strings.HasPrefix(at.Stream, keptPrefix) {
			continue // the position file has overruled it
		}
		if err := t.send(ctx, record.NewSlab(0), at); err != nil {
			return err
		}
	}
	return nil
}

// keepWaiting stores the waiting event of a truncated file, for the new content to continue.
func (t *taildir) keepWaiting(ctx context.Context, f *tailFile) error {
	e, ok := t.text.waiting.events[f]
	if !ok || len(e.body) > keptBytesMax || e.from != nil {
		return t.flushWaiting(ctx, f)
	}
	delete(t.text.waiting.events, f)
	data, _ := json.Marshal(keptData{f.path, e.body, f.pos}) // it cannot fail
	at := api.Checkpoint{Stream: keptPrefix + f.stream, Pos: 1, Data: data}
	t.awaitKept(at, f.group)
	if err := t.send(ctx, record.NewSlab(0), at); err != nil {
		return err
	}
	f.pos, f.sent.at.Pos = e.end, uint64(e.end)
	return t.sendPosition(ctx, f)
}

// awaitKept has the event in a checkpoint wait like that of a file.
func (t *taildir) awaitKept(at api.Checkpoint, g *tailGroup) {
	var d keptData
	if json.Unmarshal(at.Data, &d) != nil || at.Pos > 1 {
		t.ended = append(t.ended, endedStream{name: at.Stream})
		return
	}
	f := &tailFile{
		stream: at.Stream, path: d.Path, firstPath: d.Path, mtime: time.Now(), pos: d.At, size: 2, sent: sentState{at: at},
		group: cmp.Or(g, t.groupOf(filepath.Dir(d.Path)), t.groups[0]),
	}
	w := &t.text.waiting
	e := waitingEvent{body: append([]byte{}, d.Body...), end: f.size, deadline: time.Now().Add(cmp.Or(w.timeout, t.idle))}
	if w.events[f] = e; w.next.IsZero() || e.deadline.Before(w.next) {
		w.next = e.deadline
	}
}
