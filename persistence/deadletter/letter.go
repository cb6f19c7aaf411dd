// Package deadletter stores the events that a sink cannot deliver or an interceptor rejects.
//
// A [Queue] is one file with a line of JSON per [Letter], which other programs may read. Its
// component appends to it; a [Rewrite] removes or replaces letters by replacing the file. The
// [Store] holds the queues of a data directory. persistence/FORMAT.md describes the lines.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package deadletter

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/persistence/record"
)

// RedriveHeader marks a redriven event with "ID/ATTEMPT", so that it keeps its id if it fails
// again, and so that a destination can recognize a duplicate.
const RedriveHeader = "sluice.redrive"

// CodeDamaged is the code of a line that cannot be decrypted or decoded. Its Body is the line.
const CodeDamaged = "damaged_line"

// Origin names the sink, or the source and its interceptor, that gave up an event.
type Origin struct {
	Sink        string `json:"sink,omitempty"`
	Source      string `json:"source,omitempty"`
	Interceptor string `json:"interceptor,omitempty"`
}

// Letter is an event and why it was set aside.
type Letter struct {
	Time time.Time `json:"time"`
	Origin
	Code    string            `json:"code"`
	Reason  string            `json:"reason"`
	Headers map[string]string `json:"headers"`
	Body    []byte            `json:"body"`

	// A line may lack what follows.

	// BinaryHeaders has the exact values of those Headers that are not UTF-8.
	BinaryHeaders map[string][]byte `json:"binaryHeaders,omitempty"`
	// Passed are the interceptors that have already changed the event; nil if unknown.
	Passed []string `json:"passed,omitzero"`
	// Chain is all interceptors of the source at that time; nil if unknown.
	Chain []Step `json:"chain,omitzero"`
	// Record is "POLL:PARTITIONID/OFFSET" for an event of a topic channel: see FORMAT.md.
	Record string `json:"record,omitempty"`
	// Redrives counts how often the event was redriven and came back.
	Redrives int       `json:"redrives,omitempty"`
	Edited   time.Time `json:"edited,omitzero"`
	ID       string    `json:"id,omitempty"` // last in the line: see Entry.ID
}

const idBytes = 8

var redriveMark = regexp.MustCompile(`^([0-9a-f]{16})/([1-9][0-9]{0,8})$`)

// New copies record i of batch into a letter.
func New(from Origin, batch *record.Slab, i int, code, reason string) Letter {
	l := Letter{
		Time: time.Now(), Origin: from, Code: code, Reason: reason,
		Headers: map[string]string{}, Body: bytes.Clone(batch.Body(i)),
	}
	for key, value := range batch.Headers(i) {
		if key == RedriveHeader {
			if mark := redriveMark.FindSubmatch(value); mark != nil {
				l.ID = string(mark[1])
				l.Redrives, _ = strconv.Atoi(string(mark[2])) // at most nine digits
				continue
			}
		}
		l.SetHeader(key, value)
	}
	if l.ID == "" {
		var id [idBytes]byte
		_, _ = rand.Read(id[:]) // never fails
		l.ID = hex.EncodeToString(id[:])
	}
	return l
}

// SetHeader sets a header to any bytes.
func (l *Letter) SetHeader(key string, value []byte) {
	l.DeleteHeader(key)
	if l.Headers == nil {
		l.Headers = map[string]string{}
	}
	l.Headers[key] = string(value)
	if !utf8.Valid(value) {
		if l.BinaryHeaders == nil {
			l.BinaryHeaders = map[string][]byte{}
		}
		l.BinaryHeaders[key] = bytes.Clone(value)
	}
}

// DeleteHeader removes a header.
func (l *Letter) DeleteHeader(key string) {
	delete(l.Headers, key)
	delete(l.BinaryHeaders, key)
}

// Header returns the exact value of a key of Headers.
func (l *Letter) Header(key string) []byte {
	if value, ok := l.BinaryHeaders[key]; ok {
		return value
	}
	return []byte(l.Headers[key])
}

// RedriveMark is the value of RedriveHeader for the next redrive of l.
func (l *Letter) RedriveMark() []byte { return []byte(l.ID + "/" + strconv.Itoa(l.Redrives+1)) }

// Batch returns letters as events to be redriven. The caller holds its reference.
func Batch(letters []Letter) *record.Slab {
	size := 0
	for i := range letters {
		size += len(letters[i].Body)
	}
	batch := record.NewSlab(size)
	batch.SetTime(time.Now().UnixMilli())
	for i := range letters {
		l := &letters[i]
		batch.Append(l.Body)
		for key := range l.Headers {
			batch.SetHeader(i, key, l.Header(key))
		}
		batch.SetHeader(i, RedriveHeader, l.RedriveMark())
	}
	return batch
}

// storedLetter is a Letter as its line has it.
type storedLetter struct {
	// BinaryKeys are the headers whose keys are not UTF-8, which a JSON object cannot hold.
	BinaryKeys []binaryHeader `json:"binaryKeys,omitempty"`
	Letter
}

type binaryHeader struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// Line encodes l, with its line feed.
func (l *Letter) Line() []byte {
	stored := storedLetter{Letter: *l}
	for key := range l.Headers {
		if utf8.ValidString(key) {
			continue
		}
		if stored.BinaryKeys == nil {
			stored.Headers, stored.BinaryHeaders = maps.Clone(l.Headers), maps.Clone(l.BinaryHeaders)
		}
		stored.BinaryKeys = append(stored.BinaryKeys, binaryHeader{[]byte(key), l.Header(key)})
		stored.DeleteHeader(key)
	}
	text, err := json.Marshal(&stored)
	if err != nil {
		panic(err) // only a year beyond 9999 fails, and no such time is decoded
	}
	return append(text, '\n')
}

// Decode is the inverse of Line. A line without an id gets one from its content, so it is the
// same after every restart, rewrite and restore. What is no letter gets CodeDamaged.
func Decode(line []byte) Letter {
	var stored storedLetter
	err := json.Unmarshal(line, &stored)
	l := stored.Letter
	for _, h := range stored.BinaryKeys {
		l.SetHeader(string(h.Key), h.Value)
	}
	if err != nil || l.Time.IsZero() {
		l = Letter{
			Code: CodeDamaged, Reason: "the line is damaged, was cut off by a crash, or is of another data directory",
			Body: bytes.Clone(bytes.TrimSpace(line)),
		}
	}
	if id := trailingID(line); id != "" { // also of a damaged line, as Entry.ID has it
		l.ID = id
	}
	if l.ID == "" {
		sum := sha256.Sum256(bytes.TrimSpace(line))
		l.ID = hex.EncodeToString(sum[:idBytes])
	}
	return l
}

// trailingID returns the id with which Line ends a line, or "".
func trailingID(line []byte) string {
	const before, after = `,"id":"`, `"}`
	rest, ok := bytes.CutSuffix(bytes.TrimSpace(line), []byte(after))
	at := len(rest) - 2*idBytes
	if !ok || at < 0 || !bytes.HasSuffix(rest[:at], []byte(before)) || len(bytes.Trim(rest[at:], "0123456789abcdef")) > 0 {
		return ""
	}
	return string(rest[at:])
}

// Step is an interceptor as it was when a letter was written.
type Step struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Digest is of its kind and settings, so it outlasts a rename.
	Digest string `json:"digest"`
	// Masks says that it hides secrets, and Hashes that it must not do so twice.
	Masks  bool `json:"masks,omitempty"`
	Hashes bool `json:"hashes,omitempty"`
}

// AwaitedMasking names the first masking interceptor of Chain that l has not passed; "" if there is none.
func (l *Letter) AwaitedMasking() string {
	for _, step := range l.Chain {
		if step.Masks && !slices.Contains(l.Passed, step.Name) {
			return step.Name
		}
	}
	return ""
}

// MayBeUnmasked is all that can be told without the source. It also holds for a rejected event
// whose Chain is unknown.
func (l *Letter) MayBeUnmasked() bool {
	return l.AwaitedMasking() != "" || l.Chain == nil && l.Interceptor != ""
}

// plainReasons are the codes whose reasons quote nothing of the event.
var plainReasons = []string{
	"parse_failed", "unparsed_line", "invalid_json", "missing_field", "invalid_time",
	"too_many_matches", "not_text", "masked_key", "regex_timeout", "stopped", CodeDamaged,
}

// Withheld returns l without its event, and without a reason that may quote it.
func (l Letter) Withheld() Letter {
	l.Body, l.Headers, l.BinaryHeaders = nil, nil, nil
	if !slices.Contains(plainReasons, l.Code) {
		l.Reason = "withheld, since it may quote the event"
	}
	return l
}

// Status is what became of a letter that was redriven to a sink behind a topic channel. It crosses nodes.
type Status string

// A letter may leave its queue if it is Delivered or a Duplicate.
const (
	// Pending letters were not delivered, and can be sent again.
	Pending Status = ""
	// Delivered letters are committed, and in a lake also published.
	Delivered Status = "delivered"
	// Duplicate letters are of a record that the lake has, or that another letter of the batch has.
	Duplicate Status = "duplicate"
	// Failed letters are dead letters again. The sink has not written them to a queue.
	Failed Status = "failed"
)

// Outcome is the answer for one letter.
type Outcome struct {
	Status Status `json:"status,omitempty"`
	// Code and Reason are those of a letter that has Failed.
	Code   string `json:"code,omitempty"`
	Reason string `json:"reason,omitempty"`
}
