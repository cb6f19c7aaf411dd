package elasticsearch

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// serializer appends the document of record i, whose time is at, as one line of JSON.
type serializer func(dst []byte, s *record.Slab, i int, at time.Time) []byte

// logstashFields are the headers that Logstash's format repeats at the top level.
var logstashFields = [][2]string{{"source", "@source"}, {"type", "@type"}, {"host", "@source_host"}, {"src_path", "@source_path"}}

// logstash is Flume's ElasticSearchLogStashEventSerializer. Flume leaves @timestamp out
// unless there is a header timestamp and none called @timestamp; only compat does that here.
func logstash(compat bool) serializer {
	return func(dst []byte, s *record.Slab, i int, at time.Time) []byte {
		dst = appendValue(append(dst, `{"@message":`...), s.Body(i))
		if _, ok := promoted(s, i, "timestamp", "@timestamp"); ok || !compat {
			dst = at.UTC().AppendFormat(append(dst, `,"@timestamp":"`...), "2006-01-02T15:04:05.000Z")
			dst = append(dst, '"')
		}
		for _, f := range logstashFields {
			if value, ok := promoted(s, i, f[0], f[1]); ok {
				dst = appendField(append(dst, ','), f[1], value)
			}
		}
		dst = append(dst, `,"@fields":{`...)
		first := len(dst)
		for name, value := range s.Headers(i) {
			if len(dst) > first {
				dst = append(dst, ',')
			}
			dst = appendField(dst, name, value)
		}
		return append(dst, "}}"...)
	}
}

// promoted returns a header's value, and whether it is set while no header is called field.
func promoted(s *record.Slab, i int, header, field string) ([]byte, bool) {
	value, _ := s.Header(i, header)
	other, _ := s.Header(i, field)
	return value, len(bytes.TrimSpace(value)) > 0 && len(bytes.TrimSpace(other)) == 0
}

// dynamic is Flume's ElasticSearchDynamicSerializer.
func dynamic(dst []byte, s *record.Slab, i int, _ time.Time) []byte {
	dst = appendValue(append(dst, `{"body":`...), s.Body(i))
	for name, value := range s.Headers(i) {
		if name == "body" { // the server rejects a repeated field
			name = "header_body"
		}
		dst = appendField(append(dst, ','), name, value)
	}
	return append(dst, '}')
}

func appendField(dst []byte, name string, value []byte) []byte {
	return appendValue(append(appendString(dst, name), ':'), value)
}

// sniffBytes is how far Flume looks for the '{' that makes a value JSON.
const sniffBytes = 20

// appendValue nests a JSON object, or an array of them, as it is. All else is a string.
func appendValue(dst, value []byte) []byte {
	text := bytes.TrimSpace(value)
	if bytes.IndexByte(value[:min(len(value), sniffBytes)], '{') < 0 || text[0] != '{' && text[0] != '[' ||
		!json.Valid(text) || !utf8.Valid(text) {
		return appendString(dst, value)
	}
	start := len(dst)
	dst = append(dst, text...)
	for n, c := range dst[start:] {
		if c == '\n' || c == '\r' { // in valid JSON these are white space; in a bulk request they end the document
			dst[start+n] = ' '
		}
	}
	return dst
}

// appendString quotes text. Bytes that are not UTF-8 become U+FFFD, as in Java.
func appendString[T string | []byte](dst []byte, text T) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for _, r := range string(text) {
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hex[r>>4], hex[r&0xf])
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return append(dst, '"')
}

// docID is a document's id, sent as base64url:
//
//	12 bytes  hash of the channel's origin
//	 8 bytes  position in the channel
//	10 bytes  hash of the event; if it has no timestamp header, also of the time it was read
//
// The last part separates events at a position that is used twice, as after a restored
// backup. The layout is stored data: changing it duplicates what is retried across an upgrade.
type docID [30]byte

const (
	idPosition = 12
	idContent  = 20
)

// idMaker numbers the events of a batch.
type idMaker struct {
	agent string
	nonce string // the origin of batches that have no positions
	count uint64 // their events so far

	origin   [sha256.Size]byte
	position uint64
	content  hash.Hash
	scratch  []byte
}

func newIDMaker(agent string) idMaker {
	return idMaker{agent: agent, nonce: rand.Text(), content: sha256.New()}
}

// seek moves to the first event of a view.
func (m *idMaker) seek(batch *api.Batch, view int) {
	origin := batch.Origin
	switch {
	case origin != "" && batch.Places != nil:
		m.position = uint64(batch.Places[view])
	case batch.First >= 0:
		m.position = uint64(batch.Place(view))
	default:
		origin, m.position = m.nonce, m.count
		m.count += uint64(batch.Views[view].Count)
	}
	if origin == "" { // a caller other than the node
		origin = m.agent + "\x00" + batch.Channel
	}
	m.origin = sha256.Sum256([]byte(origin))
}

// next returns the id of record i, which is at the current position, and advances.
func (m *idMaker) next(s *record.Slab, i int) (id docID) {
	// A sum, because headers may be in another order when they are read back from disk.
	var headers uint64
	for name, value := range s.Headers(i) {
		m.scratch = append(append(append(m.scratch[:0], name...), 0), value...)
		sum := sha256.Sum256(m.scratch)
		headers += binary.BigEndian.Uint64(sum[:])
	}
	// A topic's records always have that header, and a new read time with each fetch.
	var read int64
	if _, stamped := s.Header(i, escape.TimestampHeader); !stamped {
		read = s.Time()
	}
	m.scratch = binary.BigEndian.AppendUint64(m.scratch[:0], uint64(read))
	m.scratch = binary.BigEndian.AppendUint64(m.scratch, headers)
	m.content.Reset()
	_, _ = m.content.Write(m.scratch)
	_, _ = m.content.Write(s.Body(i))
	m.scratch = m.content.Sum(m.scratch[:0])

	copy(id[:idPosition], m.origin[:])
	binary.BigEndian.PutUint64(id[idPosition:], m.position)
	copy(id[idContent:], m.scratch)
	m.position++
	return id
}

// idBytesMax is the server's limit. A longer id fails the whole request.
const idBytesMax = 512

// recordSettings make an index follow a topic: a document for each key, made of its value.
type recordSettings struct {
	bodyOnly, byKey bool
	tombstones      string
}

func readRecordSettings(s topologies.Settings, create bool) recordSettings {
	r := recordSettings{strings.EqualFold(s.String("serializer"), "body"), chooses(s, "documentId", "key"), strings.ToLower(s.String("tombstones"))}
	switch {
	case r.byKey && create:
		s.Fail("documentId", "with opType create, all but the first event of a key would be dropped; use opType index")
	case s.Has("tombstones") && !r.bodyOnly:
		s.Fail("tombstones", "it needs serializer body")
	case r.tombstones == "delete" && (!r.byKey || !chooses(s, "indexNameBuilder", "simple")):
		s.Fail("tombstones", "delete needs documentId key and indexNameBuilder simple, to find the document")
	}
	return r
}

func (r recordSettings) deletes(it *item) bool {
	return r.tombstones == "delete" && typed.IsTombstone(it.slab, it.i)
}

func (k *sink) keyedAction(ctx context.Context, it *item) ([]byte, error) {
	key, _, err := typed.Key(ctx, k.env.Internal.Schemas, it.slab, it.i)
	if err != nil {
		return nil, err
	}
	if len(key) == 0 || len(key) > idBytesMax {
		return nil, fmt.Errorf("documentId is key, and the key has %d bytes; an id has 1 to %d", len(key), idBytesMax)
	}
	operation := "index"
	if k.deletes(it) {
		operation = "delete"
	}
	return fmt.Appendf(nil, `{"%s":{"_index":"%s","_id":%s}}`+"\n", operation, k.indexOf(it), appendString(nil, key)), nil
}

func (k *sink) renderBody(ctx context.Context, it *item) error {
	if it.doc = (span{len(k.text), len(k.text)}); k.deletes(it) {
		return nil
	}
	body, err := typed.Body(ctx, k.env.Internal.Schemas, it.slab, it.i)
	switch {
	case err != nil:
		return err
	case len(body) == 0:
		return errors.New("the body is empty, as that of a tombstone is; see the sink's property tombstones")
	}
	text := appendValue(k.text, bytes.TrimSpace(body))
	if text[len(k.text)] != '{' {
		return errors.New("the body is not a JSON object")
	}
	k.text, it.doc.end = text, len(text)
	return nil
}
