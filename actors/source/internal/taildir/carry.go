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
// The joined event goes with the new file's checkpoint, and the old file's follows. That one
// has no records, so it reaches the disk later, and nothing says when. The new file's
// checkpoints therefore hold a copy of it, until a start finds it stored.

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

// predecessorOf is the rotated log whose waiting event the first lines of f may continue, or nil.
func (r *textReader) predecessorOf(f *tailFile) (best *tailFile) {
	if f.pos != f.holeEnd || !f.fresh || !f.listed {
		return nil
	}
	for old, e := range r.waiting.events {
		switch {
		case old == f, e.end != old.size:
		case old.firstPath != f.path && (r.container == nil || !isEarlierLog(old, f)):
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
	// First says that the stream had no checkpoint before. Any other that has none was forgotten.
	First bool `json:"first,omitempty"`
}

func (e carriedEnd) checkpoint() api.Checkpoint {
	return api.Checkpoint{Stream: e.Stream, Pos: e.Pos, Data: e.Data}
}

// carriedEnds has, by stream, the encoded carriedData for its checkpoints.
type carriedEnds map[string][]byte

func (c carriedEnds) set(stream string, ends []carriedEnd) {
	if len(ends) > 0 {
		c[stream], _ = json.Marshal(carriedData{ends}) // it cannot fail
	}
}

// addTo merges that into the data of at, which is a JSON object.
func (c carriedEnds) addTo(at api.Checkpoint) api.Checkpoint {
	if more, ok := c[at.Stream]; ok && len(at.Data) > 0 {
		at.Data = slices.Concat(at.Data[:len(at.Data)-1], []byte(","), more[1:])
	}
	return at
}

// sendCarried sends a batch that begins with the waiting event of old, unless that is nil.
func (em *emitter) sendCarried(ctx context.Context, batch *record.Slab, at api.Checkpoint, old *tailFile) error {
	ends := em.passCarried(old)
	em.carried.set(at.Stream, ends)
	if err := em.send(ctx, batch, em.carried.addTo(at)); err != nil {
		return err
	}
	for _, end := range ends {
		at := end.checkpoint()
		if strings.HasPrefix(end.Stream, keptPrefix) {
			at = api.Checkpoint{Stream: end.Stream, Gone: true}
		}
		if err := em.send(ctx, record.NewSlab(0), at); err != nil {
			return err
		}
	}
	return nil
}

// passCarried moves old past its waiting event, and likewise the files in which that began.
func (em *emitter) passCarried(old *tailFile) []carriedEnd {
	e, ok := em.text.waiting.events[old]
	if !ok {
		return nil
	}
	delete(em.text.waiting.events, old)
	ends := em.passCarried(e.from)
	if old.kept() {
		return append(ends, carriedEnd{Stream: old.stream, Pos: uint64(e.end)})
	}
	tail := fileio.Checksum{From: e.end}
	old.peek(func() {
		if sum, err := fileio.ChecksumBefore(old.content(), e.end); err == nil {
			tail = sum
		}
	})
	first := old.fresh && old.pos == old.holeEnd
	old.pos, old.scanned, old.window = e.end, e.end, fileio.NewReadWindow(tail)
	at := old.markSent()
	return append(ends, carriedEnd{at.Stream, at.Pos, at.Data, first})
}

// withCarried returns the checkpoints as they would be had no crash kept those of sendCarried from the disk.
func (em *emitter) withCarried(stored map[string][]api.Checkpoint) map[string][]api.Checkpoint {
	all := maps.Clone(stored)
	for stream, at := range stored {
		var d carriedData
		if len(at) == 0 || !bytes.Contains(at[0].Data, []byte(`"carried"`)) || json.Unmarshal(at[0].Data, &d) != nil {
			continue
		}
		missing := slices.DeleteFunc(d.Carried, func(end carriedEnd) bool {
			old := all[end.Stream]
			return len(old) == 0 && !end.First || len(old) > 0 && old[0].Pos >= end.Pos
		})
		for _, end := range missing {
			ahead := slices.DeleteFunc(slices.Clone(all[end.Stream]), func(c api.Checkpoint) bool { return c.Pos <= end.Pos })
			all[end.Stream] = slices.Insert(ahead, 0, end.checkpoint())
			em.passed = append(em.passed, end.checkpoint())
		}
		em.carried.set(stream, missing)
	}
	return all
}

// storePassed stores what withCarried has raised.
func (em *emitter) storePassed(ctx context.Context) error {
	for _, at := range em.passed {
		if em.positions.stored.byName[at.Stream] == nil && !strings.HasPrefix(at.Stream, keptPrefix) {
			continue // the position file has overruled it
		}
		if err := em.send(ctx, record.NewSlab(0), at); err != nil {
			return err
		}
	}
	return nil
}

// keepWaiting stores the waiting event of a truncated file, for the new content to continue.
func (em *emitter) keepWaiting(ctx context.Context, f *tailFile) error {
	e, ok := em.text.waiting.events[f]
	if !ok || len(e.body) > keptBytesMax || e.from != nil {
		return em.flushWaiting(ctx, f)
	}
	delete(em.text.waiting.events, f)
	data, _ := json.Marshal(keptData{f.path, e.body, f.pos}) // it cannot fail
	at := api.Checkpoint{Stream: keptPrefix + f.stream, Pos: 1, Data: data}
	em.awaitKept(at, f.group)
	if err := em.send(ctx, record.NewSlab(0), at); err != nil {
		return err
	}
	f.pos, f.sent.at.Pos = e.end, uint64(e.end)
	return em.sendPosition(ctx, f)
}

// awaitKept has the event in a checkpoint wait like that of a file.
func (em *emitter) awaitKept(at api.Checkpoint, g *tailGroup) {
	var d keptData
	if json.Unmarshal(at.Data, &d) != nil || at.Pos > 1 {
		em.positions.end(at.Stream)
		return
	}
	f := &tailFile{
		stream: at.Stream, path: d.Path, firstPath: d.Path, mtime: time.Now(), pos: d.At, size: 2, sent: sentState{at: at},
		group: cmp.Or(g, em.groups.ofDir(filepath.Dir(d.Path)), em.groups[0]),
	}
	w := &em.text.waiting
	e := waitingEvent{body: append([]byte{}, d.Body...), end: f.size, deadline: time.Now().Add(cmp.Or(w.timeout, em.idle.timeout))}
	w.events[f] = e
	if w.next.IsZero() || e.deadline.Before(w.next) {
		w.next = e.deadline
	}
}

// keptOf is the placeholder for the kept event of a stream, or nil.
func (em *emitter) keptOf(stream string) *tailFile {
	for f := range em.text.waiting.events {
		if f.stream == keptPrefix+stream {
			return f
		}
	}
	return nil
}

// dropKept forgets the kept event of the rotated copy f if f is about to yield it again, as after
// a crash between the two checkpoints of keepWaiting.
func (em *emitter) dropKept(ctx context.Context, f *tailFile) error {
	kept := em.keptOf(f.stream)
	if kept == nil || kept.pos < f.pos {
		return nil
	}
	delete(em.text.waiting.events, kept)
	return em.forgetStream(ctx, kept.stream)
}
