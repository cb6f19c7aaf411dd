package recordfield

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/persistence/record"
)

// An event has no null, no repeated header and no time of its own. These headers keep them for
// a writer of records, in any channel and in dead letters. persistence/FORMAT.md lists them.
const (
	tombstoneMark = fieldPrefix + "tombstone"
	timestampMark = fieldPrefix + "timestamp"
	// ClusterMark is the id of the cluster that the record was read from.
	ClusterMark = fieldPrefix + "cluster"
	// originPrefix+NAME is the value that the reader itself gave to the topic header NAME.
	originPrefix = fieldPrefix + "set."
	// headerPrefix+"N.NAME" is the record's header number N. N may end in one of the suffixes below.
	headerPrefix = fieldPrefix + "header."
	nullSuffix   = "n"
	// With aliasSuffix the value names the event header that holds the record's header. A second
	// copy would escape an interceptor that masks or removes the first.
	aliasSuffix = "a"
)

var marked = []byte("true")

// IsTombstone reports whether event i is known to have a null value.
func IsTombstone(s *record.Slab, i int) bool {
	if len(s.Body(i)) > 0 {
		return false
	}
	_, ok := s.Header(i, tombstoneMark)
	return ok
}

// IsMark reports whether an event header describes a record, and holds none of its data.
func IsMark(header string) bool {
	return header == tombstoneMark || header == timestampMark || header == ClusterMark || strings.HasPrefix(header, originPrefix)
}

// IsAdded reports whether an event header is one of those that this package adds for a record's fields.
func IsAdded(header string) bool { return strings.HasPrefix(header, fieldPrefix) }

// OriginMark names the header that repeats what a reader has put into topicHeader.
func OriginMark(topicHeader string) string { return originPrefix + topicHeader }

// HeaderName returns the name of the record's header that an event header carries.
func HeaderName(header string) (name string, ok bool) {
	_, name, ok = splitHeader(header)
	return name, ok
}

func splitHeader(header string) (position, name string, ok bool) {
	rest, ok := strings.CutPrefix(header, headerPrefix)
	if !ok {
		return "", "", false
	}
	return strings.Cut(rest, ".")
}

// namesMax bounds the names that a Carrier remembers: they come from outside.
const namesMax = 1024

// Carrier adds to events what writers of records need. It is not safe for concurrent use.
type Carrier struct {
	// TopicHeader is the header in which the reader names the topic; "" if it does not.
	TopicHeader string
	// Aliases are, by the name of a record's header, the event headers that the reader copies it to.
	Aliases map[string][]string
	// Cluster is the id of the cluster that is read; empty if unknown.
	Cluster []byte

	originMark string
	names      map[string]string
	scratch    []byte
}

// Carry completes event i, which was made of r. It comes after Preserve.
func (c *Carrier) Carry(s *record.Slab, i int, r *kgo.Record, needs Needs) {
	if needs.Tombstones && r.Value == nil {
		s.SetHeader(i, tombstoneMark, marked)
	}
	if !needs.Relay {
		return
	}
	c.scratch = strconv.AppendInt(c.scratch[:0], r.Timestamp.UnixMilli(), 10)
	s.SetHeader(i, timestampMark, c.scratch)
	c.markOrigin(s, i)
	c.carryHeaders(s, i, r)
}

func (c *Carrier) markOrigin(s *record.Slab, i int) {
	topic, ok := s.Header(i, c.TopicHeader)
	if !ok || c.TopicHeader == "" {
		return
	}
	if c.originMark == "" {
		c.originMark = OriginMark(c.TopicHeader)
	}
	c.scratch = append(c.scratch[:0], topic...) // the slab's buffer may move while it grows
	s.SetHeader(i, c.originMark, c.scratch)
	if len(c.Cluster) > 0 {
		s.SetHeader(i, ClusterMark, c.Cluster)
	}
}

func (c *Carrier) carryHeaders(s *record.Slab, i int, r *kgo.Record) {
	for n, h := range r.Headers {
		repeats := func(later kgo.RecordHeader) bool { return later.Key == h.Key }
		switch aliases := c.Aliases[h.Key]; {
		case h.Value == nil:
			s.SetHeader(i, c.name(n, nullSuffix, h.Key), nil)
		case len(aliases) > 0 && !slices.ContainsFunc(r.Headers[n+1:], repeats): // an alias has the last value
			name := c.name(n, aliasSuffix, h.Key)
			c.scratch = append(c.scratch[:0], aliases[0]...)
			s.SetHeader(i, name, c.scratch)
		default:
			s.SetHeader(i, c.name(n, "", h.Key), h.Value)
		}
	}
}

// name is the event header for a record's header. It allocates only for a new one.
func (c *Carrier) name(position int, suffix, header string) string {
	text := append(c.scratch[:0], headerPrefix...)
	text = strconv.AppendInt(text, int64(position), 10)
	text = append(text, suffix...)
	text = append(text, '.')
	c.scratch = append(text, header...)
	if name, known := c.names[string(c.scratch)]; known {
		return name
	}
	if c.names == nil || len(c.names) == namesMax {
		c.names = map[string]string{}
	}
	name := string(c.scratch)
	c.names[name] = name
	return name
}

// Timestamp is that of the record that event i was made of, in ms.
func Timestamp(s *record.Slab, i int) (ms int64, ok bool) {
	text, ok := s.Header(i, timestampMark)
	if !ok {
		return 0, false
	}
	ms, err := strconv.ParseInt(string(text), 10, 64)
	return ms, err == nil && ms >= 0 // records of Kafka 0.9 have -1
}

// Value is the body of event i as a record's value: nil only for a tombstone.
func Value(s *record.Slab, i int) []byte {
	if IsTombstone(s, i) {
		return nil
	}
	return NotNull(s.Body(i))
}

// NotNull is b, but never nil, which Kafka's clients write as null.
func NotNull(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// Restorer reads what a [Carrier] has added. It is not safe for concurrent use.
type Restorer struct{ found []numberedHeader }

type numberedHeader struct {
	position int
	record.RecordHeader
}

// AppendHeaders appends the headers of the record that event i was made of. Their values are the slab's.
func (r *Restorer) AppendHeaders(dst []record.RecordHeader, s *record.Slab, i int) []record.RecordHeader {
	r.found = r.found[:0]
	for header, value := range s.Headers(i) {
		position, name, ok := splitHeader(header)
		if !ok {
			continue
		}
		position, isNull := strings.CutSuffix(position, nullSuffix)
		position, isAlias := strings.CutSuffix(position, aliasSuffix)
		if isAlias {
			value, ok = s.Header(i, string(value))
		}
		n, err := strconv.Atoi(position)
		if !ok || err != nil {
			continue
		}
		value = NotNull(value)
		if isNull {
			value = nil
		}
		r.found = append(r.found, numberedHeader{n, record.RecordHeader{Name: name, Value: value}})
	}
	// Dead letters and Java interceptors do not keep the order of an event's headers.
	slices.SortFunc(r.found, func(a, b numberedHeader) int { return cmp.Compare(a.position, b.position) })
	for _, h := range r.found {
		dst = append(dst, h.RecordHeader)
	}
	return dst
}

// CloneHeaders copies headers for franz-go, which keeps them for a while.
func CloneHeaders(headers []record.RecordHeader) (copies []kgo.RecordHeader) {
	for _, h := range headers {
		copies = append(copies, kgo.RecordHeader{Key: h.Name, Value: slices.Clone(h.Value)})
	}
	return copies
}
