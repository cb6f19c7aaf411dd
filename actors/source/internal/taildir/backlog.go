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
	Acked     int64           `json:"settled"`             // the end of what every required channel has durably
	Data      json.RawMessage `json:"data"`                // of the checkpoint at Acked
	Size      int64           `json:"size"`                // the most that its file was seen to have
	LineBytes int64           `json:"lineBytes,omitempty"` // the average of a sample

	sent     int64 // the end of the last batch that was queued for Emit
	taken    int64 // the end of the last batch that Emit took in this run
	print    fingerprint
	identity identity
	began    time.Time // zero if it has a checkpoint of an earlier run
}

func (e extent) asStored() *storedStream {
	s := newStoredStream(e.Stream, []api.Checkpoint{{Stream: e.Stream, Pos: uint64(e.Acked), Data: e.Data}})
	s.prefix = e.identity.Prefix
	return s
}

// backlog has the extent of each stream until its checkpoint is dropped. Checkpoints cannot
// hold that: none is stored while the channel is full. It is safe for concurrent use.
//
// Invariant: Acked <= sent <= Size.
type backlog struct {
	mu      sync.Mutex
	streams map[string]*extent
}

// add does nothing if the stream is known.
func (b *backlog) add(at api.Checkpoint, print fingerprint, began time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if pos := int64(at.Pos); b.streams[at.Stream] == nil && json.Valid(at.Data) {
		b.streams[at.Stream] = &extent{Stream: at.Stream, Acked: pos, Data: at.Data, Size: pos, sent: pos, print: print, began: began}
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

func (b *backlog) ack(at api.Checkpoint) {
	b.update(at.Stream, func(e *extent) {
		if int64(at.Pos) > e.Acked {
			e.Acked = int64(at.Pos)
			e.Data = at.Data
		}
	})
}

// end notes that no more of the stream will be sent.
func (b *backlog) end(stream string) {
	b.update(stream, func(e *extent) { e.Size = e.sent })
}

// unacked lists the streams with bytes that are not safe yet, by name.
func (b *backlog) unacked() (list []extent) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.streams {
		if e.Size > e.Acked {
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

// identities has, by stream, those of the logs that are unacknowledged or were rotated since a time.
func (b *backlog) identities(since time.Time) map[string]identity {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string]identity{}
	for _, e := range b.streams {
		if e.Size > e.Acked || e.identity.Rotated && e.identity.MTime > since.UnixNano() {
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

// assumedLineBytes is used where no line of a stream was seen.
const assumedLineBytes = 200

// linesAfter estimates how many lines follow pos. It is 0 only if no byte does, leading NULs aside.
func (e extent) linesAfter(pos int64) int64 {
	pos = max(pos, e.identity.Prefix.From)
	length := cmp.Or(e.LineBytes, assumedLineBytes)
	return (max(0, e.Size-pos) + length - 1) / length
}

// measure notes the size and the identity of the open file f, unless it has lost the content of its stream.
func (b *backlog) measure(f *tailFile) (rewritten bool) {
	s := f.ownStream()
	info, err := f.f.Stat()
	if s == nil || f.gzip != nil || err != nil {
		return false
	}
	last := b.get(s.name).identity
	s.prefix = last.Prefix
	prefix, readErr := f.extendPrefix(s.prefix, info.Size())
	held, err := s.heldBy(&tailFile{f: f.f, size: info.Size()}) // last, so that a truncation meanwhile is seen
	if held && readErr == nil {
		if last.Prefix.Len == 0 {
			f.size = min(f.size, info.Size()) // the last look may have seen an earlier log with the same header
		}
		s.prefix = prefix
		b.grew(s.name, info.Size(), s.print)
		id := identity{Path: f.path, Prefix: prefix, Inode: f.id.Inode, Born: f.born, MTime: info.ModTime().UnixNano()}
		id.FirstMTime = cmp.Or(last.FirstMTime, id.MTime)
		b.identify(s.name, id)
	}
	return !held && err == nil
}

// measureEarly is measure until the whole prefix of f is read. Until then, all that a look compares may be a header.
func (b *backlog) measureEarly(f *tailFile) (rewritten bool) {
	id := b.get(f.stream).identity
	return (id.Prefix.Len < prefixMax || f.pos < id.end()) && b.measure(f)
}
