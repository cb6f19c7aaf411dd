package taildir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

// extent is how long a stream is known to be, and how much of it is safe.
type extent struct {
	Stream    string          `json:"stream"`
	Settled   int64           `json:"settled"`
	Data      json.RawMessage `json:"data"` // of the checkpoint at Settled
	Size      int64           `json:"size"`
	LineBytes int64           `json:"lineBytes,omitempty"` // the average of a sample

	sent     int64 // on its way to Emit
	taken    int64 // by Emit, in this run
	print    fingerprint
	identity identity
	began    time.Time // zero if it has a checkpoint of an earlier run
}

func (e extent) asStored() *storedStream {
	s := newStoredStream(e.Stream, []api.Checkpoint{{Stream: e.Stream, Pos: uint64(e.Settled), Data: e.Data}})
	s.prefix = e.identity.Prefix
	return s
}

// backlog has the extent of each stream until its checkpoint is dropped. Checkpoints cannot
// hold that: none is stored while the channel is full. It is safe for concurrent use.
//
// Invariant: Settled <= sent <= Size.
type backlog struct {
	mu      sync.Mutex
	streams map[string]*extent
}

// add does nothing if the stream is known.
func (b *backlog) add(at api.Checkpoint, print fingerprint, began time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if pos := int64(at.Pos); b.streams[at.Stream] == nil && json.Valid(at.Data) {
		b.streams[at.Stream] = &extent{Stream: at.Stream, Settled: pos, Data: at.Data, Size: pos, sent: pos, print: print, began: began}
	}
}

// get is the zero extent for an unknown stream.
func (b *backlog) get(stream string) (found extent) {
	b.update(stream, func(e *extent) { found = *e })
	return found
}

func (b *backlog) update(stream string, change func(*extent)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.streams[stream]; e != nil {
		change(e)
	}
}

func (b *backlog) remove(stream string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.streams, stream)
}

// grew notes a size and a fingerprint that the stream's file was seen to have.
func (b *backlog) grew(stream string, size int64, print fingerprint) {
	b.update(stream, func(e *extent) {
		e.Size = max(e.Size, size)
		e.print = print
	})
}

// sending notes a batch of so many events.
func (b *backlog) sending(at api.Checkpoint, events int) {
	b.update(at.Stream, func(e *extent) {
		pos := max(e.sent, int64(at.Pos))
		if events > 0 {
			e.LineBytes = max(0, pos-max(e.sent, e.identity.Prefix.From)) / int64(events)
		}
		e.sent = pos
		e.Size = max(e.Size, pos)
	})
}

func (b *backlog) settle(at api.Checkpoint) {
	b.update(at.Stream, func(e *extent) {
		if int64(at.Pos) > e.Settled {
			e.Settled = int64(at.Pos)
			e.Data = at.Data
		}
	})
}

// end notes that no more of the stream will be sent.
func (b *backlog) end(stream string) {
	b.update(stream, func(e *extent) { e.Size = e.sent })
}

// unsettled lists the streams with bytes that are not safe yet, by name.
func (b *backlog) unsettled() (list []extent) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.streams {
		if e.Size > e.Settled {
			list = append(list, *e)
		}
	}
	slices.SortFunc(list, func(x, y extent) int { return strings.Compare(x.Stream, y.Stream) })
	return list
}

// begins reports whether some stream begins like a file with this head.
func (b *backlog) begins(head []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	file := fileHead{bytes: head}
	for _, e := range b.streams {
		if file.has(e.print) {
			return true
		}
	}
	return false
}

func (b *backlog) identify(stream string, id identity) {
	b.update(stream, func(e *extent) { e.identity = id })
}

func (b *backlog) hasIdentity(match func(identity) bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.streams {
		if match(e.identity) {
			return true
		}
	}
	return false
}

// identities has, by stream, those of the logs that are unsettled or were rotated since a time.
func (b *backlog) identities(since time.Time) map[string]identity {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string]identity{}
	for _, e := range b.streams {
		if e.Size > e.Settled || e.identity.Rotated && e.identity.MTime > since.UnixNano() {
			all[e.Stream] = e.identity
		}
	}
	return all
}

// estimateLines takes the length of a stream's lines from some of its text.
func (b *backlog) estimateLines(stream string, text []byte) {
	if lines := bytes.Count(text, []byte("\n")); lines > 0 {
		b.update(stream, func(e *extent) { e.LineBytes = int64((bytes.LastIndexByte(text, '\n') + 1) / lines) })
	}
}

// assumedLineBytes stands in where no line of a stream was seen.
const assumedLineBytes = 200

// linesAfter estimates how many lines follow pos. It is 0 only if no byte does, leading NULs aside.
func (e extent) linesAfter(pos int64) int64 {
	pos = max(pos, e.identity.Prefix.From)
	length := cmp.Or(e.LineBytes, assumedLineBytes)
	return (max(0, e.Size-pos) + length - 1) / length
}
