package containerlog

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// heldEventsMax bounds the multiline events that overlap, and so must share a batch.
	heldEventsMax = 1000
	// overtakeMax is how many lines of the other stream end a multiline event, unless a batch has more.
	overtakeMax = 100
	// heldBytesSlack is what may be held beside a line of the greatest size.
	heldBytesSlack = 4 << 20
	// keptBytesMax bounds the buffer that a Joiner keeps for its next use.
	keptBytesMax = 1 << 20
)

// Limits bound what a Joiner holds. An event that meets one ends there; no text is dropped.
type Limits struct {
	BatchSize int
	LineBytes int           // of the entries of a split line
	Timeout   time.Duration // between the lines of a multiline event, by the log's own times; 0: none
}

// Joiner makes events of the entries of a log: it joins split lines, and then the lines of
// each stream by multiline's rules. The entries of stdout and stderr may alternate inside an
// event, so events leave in groups, in the order of their first entries. A group ends at an
// offset that no event spans. Only there can a source resume.
type Joiner struct {
	limits    Limits
	maxEvents int // held at once

	streams [3]stream // stdout, stderr, and the lines in neither format
	events  []event   // since Reset, by their start
	first   int       // of events that has not been taken
	held    int       // events from there on, without the merged ones
	offset  int       // the end of the last entry
	entries int       // since Reset
	text    []byte    // holds the bodies of multiline events
	header  []byte
}

// event is a line, or a multiline event. It is made of entries between the offsets start and end.
type event struct {
	entry
	start, end int
	open       bool // it may grow
	merged     bool // it has become a part of an earlier event
}

const none = -1

type stream struct {
	lines     *multiline.Joiner // nil: an event is a line
	line      int               // in events: the split line that is not complete, or none
	lineBytes int               // of its entries
	event     int               // in events: the one whose text is in lines, or none
	lastTime  time.Time         // of its last entry
	lastEntry int               // the number of that entry
}

// NewJoiner returns a Joiner that joins lines as lines does, unless that is nil.
func NewJoiner(lines *multiline.Joiner, limits Limits) *Joiner {
	j := &Joiner{limits: limits, maxEvents: max(1, limits.BatchSize)}
	if lines != nil {
		j.streams[0].lines, j.streams[1].lines = lines.Clone(), lines.Clone()
		j.maxEvents = max(j.maxEvents, heldEventsMax)
	}
	j.Reset()
	return j
}

// FitBatch keeps a group within the events that the channels take at once.
func (j *Joiner) FitBatch(events int) { j.maxEvents = min(j.maxEvents, events) }

// Reset forgets all entries. The next one is at offset 0.
func (j *Joiner) Reset() {
	for i, s := range j.streams {
		if s.lines != nil {
			s.lines.Take()
		}
		j.streams[i] = stream{lines: s.lines, line: none, event: none}
	}
	clear(j.events)
	j.events, j.text = j.events[:0], j.text[:0]
	j.first, j.held, j.offset, j.entries = 0, 0, 0, 0
	if cap(j.text) > keptBytesMax {
		j.text = nil
	}
}

// Resume adds the entries that were held at the end of another file. They lie at offset 0,
// so their group includes the next entry. If it has no room for that, Resume adds nothing.
func (j *Joiner) Resume(entries []byte) (ok bool) {
	if j.addAll(entries); j.held >= j.maxEvents || len(entries) > j.limits.LineBytes+heldBytesSlack {
		j.Reset()
		return false
	}
	return true
}

// AppendAll appends the events of entries to batch, complete or not. It returns the number
// of lines in neither format.
func (j *Joiner) AppendAll(batch *record.Slab, entries []byte) (malformed int64) {
	defer j.Reset()
	j.addAll(entries)
	j.End()
	_, malformed = j.Take(batch, Group{next: len(j.events)}, nil)
	return malformed
}

func (j *Joiner) addAll(entries []byte) {
	for line := range bytes.Lines(entries) {
		j.Add(bytes.TrimSuffix(line, []byte("\n")), 0)
	}
}

// Add adds the entry that ends at the offset end. It must not change until Reset. Take every
// complete group before the next call.
func (j *Joiner) Add(line []byte, end int) {
	e := parse(line)
	s := j.streamOf(e)
	j.endQuiet(e.time)
	if s.line != none && s.lineBytes+len(line) > j.limits.LineBytes {
		j.endStream(s)
	}
	j.makeRoom(s, end)
	if s.line == none {
		e.text = slices.Clip(e.text)
		s.line, s.lineBytes = len(j.events), 0
		j.events = append(j.events, event{entry: e, start: j.offset, open: true})
		j.held++
	} else {
		j.events[s.line].text = append(j.events[s.line].text, e.text...)
	}
	j.entries++
	j.offset = end
	s.lastTime, s.lastEntry = e.time, j.entries
	s.lineBytes += len(line) + 1
	whole := &j.events[s.line]
	whole.end = end
	if !e.partial {
		whole.text = bytes.TrimSuffix(whole.text, []byte("\r"))
		j.endLine(s)
	}
}

func (j *Joiner) streamOf(e entry) *stream {
	switch e.stream {
	case "stdout":
		return &j.streams[0]
	case "stderr":
		return &j.streams[1]
	}
	return &j.streams[2]
}

// endQuiet ends the multiline events that have had no line for long. The last one of a silent
// stream would otherwise hold up the other stream.
func (j *Joiner) endQuiet(now time.Time) {
	for i := range j.streams {
		s := &j.streams[i]
		if s.event == none {
			continue
		}
		timedOut := j.limits.Timeout > 0 && s.line == none && now.Sub(s.lastTime) > j.limits.Timeout
		if timedOut || j.entries-s.lastEntry > max(overtakeMax, j.limits.BatchSize) {
			j.endStream(s)
		}
	}
}

// makeRoom ends the oldest open events, until the next entry of s fits or a group can leave.
func (j *Joiner) makeRoom(s *stream, end int) {
	for i := j.first; i < len(j.events); i++ {
		fits := (s.line != none || j.held < j.maxEvents) && end-j.events[j.first].start <= j.limits.LineBytes+heldBytesSlack
		if fits {
			return
		}
		if !j.events[i].open {
			continue
		}
		if _, complete := j.Next(); complete {
			return
		}
		j.endStream(j.streamOf(j.events[i].entry))
	}
}

// endLine completes the line of s, and gives it to the multiline event.
func (j *Joiner) endLine(s *stream) {
	i := s.line
	s.line = none
	line := &j.events[i]
	if s.lines == nil {
		line.open = false
		return
	}
	if s.lines.EndsBefore(line.text) {
		j.endEvent(s)
	}
	complete := s.lines.Add(line.text)
	if s.event == none {
		s.event = i
	} else {
		j.events[s.event].end = line.end
		line.open, line.merged = false, true
		j.held--
	}
	if complete {
		j.endEvent(s)
	}
}

func (j *Joiner) endEvent(s *stream) {
	e := &j.events[s.event]
	if body := s.lines.Take(); len(body) != len(e.text) { // or else it is that one line
		from := len(j.text)
		j.text = append(j.text, body...)
		e.text = j.text[from:]
	}
	e.open = false
	s.event = none
}

func (j *Joiner) endStream(s *stream) {
	if s.line != none {
		j.endLine(s)
	}
	if s.event != none {
		j.endEvent(s)
	}
}

// End completes all events.
func (j *Joiner) End() {
	for i := range j.streams {
		j.endStream(&j.streams[i])
	}
}

// Pending reports whether any event has not been taken.
func (j *Joiner) Pending() bool { return j.held > 0 }

// Group is the events up to the offset End.
type Group struct {
	Events int
	End    int
	next   int // in Joiner.events
}

// Next returns the first group, if all its events are complete.
func (j *Joiner) Next() (g Group, complete bool) {
	for i := j.first; i < len(j.events) && !j.events[i].open; i++ {
		if !j.events[i].merged {
			g.Events++
		}
		g.End, g.next = max(g.End, j.events[i].end), i+1
		if g.End > 0 && (g.next == len(j.events) || j.events[g.next].start >= g.End) {
			return g, true
		}
	}
	return Group{}, false
}

// Take appends the events of g, which Next has returned, to batch, and their offsets to starts.
// It counts the lines in neither format, which pass as they are.
func (j *Joiner) Take(batch *record.Slab, g Group, starts []int) (_ []int, malformed int64) {
	for _, e := range j.events[j.first:g.next] {
		if e.merged {
			continue
		}
		j.held--
		starts = append(starts, e.start)
		batch.Append(e.text)
		if e.stream == "" {
			malformed++
			continue
		}
		j.header = append(j.header[:0], e.stream...)
		batch.SetHeader(batch.Len()-1, "stream", j.header)
		j.header = strconv.AppendInt(j.header[:0], e.time.UnixMilli(), 10)
		batch.SetHeader(batch.Len()-1, "timestamp", j.header)
	}
	j.first = g.next
	return starts, malformed
}
