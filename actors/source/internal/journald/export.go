package journald

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/pipeline/journalfilter"
	"github.com/sluicehq/sluice/topologies"
)

// What is kept of one entry; the rest is truncated.
const (
	messageBytesMax = batching.LineMax
	headerBytesMax  = 1 << 20 // all other fields together
	valuesMax       = 2048    // twice what journald accepts from a program
)

// readBytes is the most that is read from journalctl at once.
const readBytes = 64 << 10

// entry holds the kept fields of a journal entry, in journalctl's order. A name may be repeated.
type entry struct {
	cursor    cursor
	values    []value
	data      []byte
	truncated bool
}

// value is a field whose content is data[start:end] of its entry.
type value struct {
	field
	start, end int
}

func (e *entry) bytes(v value) []byte { return e.data[v.start:v.end] }

// has reports whether a field of that name has that content.
func (e *entry) has(name, content string) bool {
	return slices.ContainsFunc(e.values, func(v value) bool { return v.name == name && string(e.bytes(v)) == content })
}

// decoder splits the output of journalctl --output=export (https://systemd.io/JOURNAL_EXPORT_FORMATS).
// A field is NAME=TEXT, or NAME, a newline, a 64-bit length and that many bytes; both end with a
// newline. An empty line ends an entry. Unlike JSON, this can be read in bounded memory.
type decoder struct {
	in     *bufio.Reader
	fields *fieldSet
	entry  entry
	// messageRoom and headerRoom are the bytes that the entry may still take.
	messageRoom, headerRoom int
}

func newDecoder(r io.Reader, fields *fieldSet) *decoder {
	return &decoder{in: bufio.NewReaderSize(r, readBytes), fields: fields}
}

// next returns an entry that is valid until the next call, and never a part of one.
func (d *decoder) next() (*entry, error) {
	d.reset()
	for {
		line, err := d.in.ReadSlice('\n')
		long := errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !long {
			return nil, err
		}
		if len(line) == 1 {
			if d.entry.cursor.IsZero() {
				return nil, errors.New("journalctl printed an entry without a cursor")
			}
			return &d.entry, nil
		}
		if err := d.readField(line, long); err != nil {
			return nil, err
		}
	}
}

func (d *decoder) reset() {
	if cap(d.entry.data) > batching.BlockMax {
		d.entry.data = nil // a rare large entry must not keep its memory
	}
	d.entry = entry{values: d.entry.values[:0], data: d.entry.data[:0]}
	d.messageRoom, d.headerRoom = messageBytesMax, headerBytesMax
}

// readField reads the field that begins with line. If long, line is only the start of its first line.
func (d *decoder) readField(line []byte, long bool) (err error) {
	if !long {
		line = line[:len(line)-1]
	}
	name, text, isText := bytes.Cut(line, []byte("="))
	if long && !isText {
		return fmt.Errorf("journalctl printed %.40q, which is not a field", line)
	}
	if string(name) == fieldCursor {
		// journalctl abandons a damaged entry without ending it, so a cursor always starts a new one.
		d.reset()
		if d.entry.cursor, err = parseCursor(text); err != nil {
			return err
		}
	}
	f, kept := d.fields.lookup(name)
	if kept && len(d.entry.values) == valuesMax {
		kept = false
		d.entry.truncated = true
	}
	var room *int // nil discards the content
	switch {
	case kept && f.name == fieldMessage:
		room = &d.messageRoom
	case kept:
		room = &d.headerRoom
	}
	start := len(d.entry.data)
	if isText {
		err = d.readText(text, long, room)
	} else {
		err = d.readBinary(room)
	}
	if kept {
		d.entry.values = append(d.entry.values, value{f, start, len(d.entry.data)})
	}
	return err
}

func (d *decoder) readText(text []byte, long bool, room *int) error {
	d.keep(text, room)
	for long {
		more, err := d.in.ReadSlice('\n')
		long = errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !long {
			return err
		}
		d.keep(bytes.TrimSuffix(more, []byte("\n")), room)
	}
	return nil
}

func (d *decoder) readBinary(room *int) error {
	const lengthBytes = 8
	length, err := d.take(lengthBytes)
	if err != nil {
		return err
	}
	for left := binary.LittleEndian.Uint64(length); left > 0; {
		piece, err := d.take(int(min(left, readBytes)))
		if err != nil {
			return err
		}
		d.keep(piece, room)
		left -= uint64(len(piece))
	}
	end, err := d.in.ReadByte()
	if err == nil && end != '\n' {
		return errors.New("journalctl printed a field that is longer than it announced")
	}
	return err
}

// take returns the next n bytes, which are valid until the next read.
func (d *decoder) take(n int) ([]byte, error) {
	piece, err := d.in.Peek(n)
	if err == nil {
		_, err = d.in.Discard(n)
	}
	return piece, err
}

// keep adds as much of piece to the entry as room allows.
func (d *decoder) keep(piece []byte, room *int) {
	if room == nil {
		return
	}
	if len(piece) > *room {
		piece = piece[:*room]
		d.entry.truncated = true
	}
	*room -= len(piece)
	d.entry.data = append(d.entry.data, piece...)
}

// The fields that the source itself looks at.
const (
	fieldCursor     = "__CURSOR"
	fieldMessage    = "MESSAGE"
	fieldPriority   = "PRIORITY"
	fieldPID        = "_PID"
	fieldUID        = "_UID"
	fieldOwnUnit    = "_SYSTEMD_UNIT"
	fieldSlice      = "_SYSTEMD_SLICE"
	fieldUnit       = "UNIT"
	fieldObjectUnit = "OBJECT_SYSTEMD_UNIT"
	fieldCrashUnit  = "COREDUMP_UNIT"
)

// knownNamesMax bounds each cache of names, since any program may invent fields and units.
const knownNamesMax = 4096

var fieldName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]{0,63}$`)

// field is what the source does with the fields of one name.
type field struct {
	name   string
	header bool
}

// fieldSet holds the fields that are kept of an entry.
type fieldSet struct {
	byName map[string]field
	all    bool // any other field is a header too
}

func newFieldSet(settings topologies.Settings) *fieldSet {
	s := &fieldSet{byName: map[string]field{}}
	for _, name := range settings.List("fields") {
		switch {
		case name == "*":
			s.all = true
		case fieldName.MatchString(name):
			s.byName[name] = field{name: name, header: true}
		default:
			settings.Fail("fields", fmt.Sprintf("has %q; want * or names of capitals, digits and underscores, such as _SYSTEMD_UNIT, separated by spaces", name))
		}
	}
	for _, name := range []string{fieldMessage, fieldPriority, fieldPID, fieldUID, fieldOwnUnit, fieldSlice, fieldUnit, fieldObjectUnit, fieldCrashUnit} {
		if _, listed := s.byName[name]; !listed {
			s.byName[name] = field{name: name, header: s.all && name != fieldMessage}
		}
	}
	return s
}

// lookup returns false for a field that is not kept.
func (s *fieldSet) lookup(name []byte) (field, bool) {
	f, known := s.byName[string(name)]
	if known || !s.all || strings.HasPrefix(string(name), "__") {
		return f, known
	}
	f = field{name: string(name), header: true}
	if len(s.byName) < knownNamesMax {
		s.byName[f.name] = f
	}
	return f, true
}

// filter chooses entries as journalctl's --unit and --priority do.
type filter struct {
	units, excluded *unitSet // nil: not set
	// priorities are the accepted values of PRIORITY; nil accepts any entry.
	priorities []string
}

func newFilter(settings topologies.Settings) filter {
	priorities, err := journalfilter.Priorities(settings.String("priority"))
	if err != nil {
		settings.Fail("priority", err.Error())
	}
	return filter{units: newUnitSet(settings, "units"), excluded: newUnitSet(settings, "excludeUnits"), priorities: priorities}
}

func (f *filter) accepts(e *entry) bool {
	switch {
	case f.priorities != nil && !slices.ContainsFunc(f.priorities, func(p string) bool { return e.has(fieldPriority, p) }):
		return false
	case f.excluded != nil && f.excluded.covers(e):
		return false
	default:
		return f.units == nil || f.units.covers(e)
	}
}

// unitSet is a list of units, which may have wildcards.
type unitSet struct {
	units journalfilter.Units
	known map[string]bool // whether a name matches
}

// newUnitSet returns nil if the property lists nothing.
func newUnitSet(settings topologies.Settings, property string) *unitSet {
	units, err := journalfilter.ParseUnits(settings.List(property))
	if err != nil {
		settings.Fail(property, err.Error())
	}
	if units == nil {
		return nil
	}
	return &unitSet{units: units, known: map[string]bool{}}
}

// covers reports whether e is from one of the units, or about one. Any program can write
// the fields without an underscore, so those count only if systemd or root wrote them.
func (s *unitSet) covers(e *entry) bool {
	return slices.ContainsFunc(e.values, func(v value) bool {
		switch v.name {
		case fieldOwnUnit, fieldSlice:
			return s.matches(e.bytes(v))
		case fieldUnit:
			return e.has(fieldPID, "1") && s.matches(e.bytes(v))
		case fieldObjectUnit, fieldCrashUnit:
			return e.has(fieldUID, "0") && s.matches(e.bytes(v))
		}
		return false
	})
}

func (s *unitSet) matches(unit []byte) bool {
	if matches, ok := s.known[string(unit)]; ok {
		return matches
	}
	name := string(unit)
	matches := s.units.Match(name)
	if len(s.known) == knownNamesMax {
		clear(s.known)
	}
	s.known[name] = matches
	return matches
}
