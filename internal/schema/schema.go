// Package schema decodes and encodes records that carry the id of a schema in a registry.
// The parsers are in package formats, so that code which only passes a Decoder on does not link them.
package schema

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The formats, as a registry names them.
const (
	Avro     = "AVRO"
	Protobuf = "PROTOBUF"
	JSON     = "JSON"
)

// Limits of a schema and of a record.
const (
	MaxBytes      = 1 << 20        // of a schema's text
	MaxTotalBytes = 8 << 20        // of all that it references
	MaxReferences = 200            // direct and indirect
	MaxDepth      = datum.MaxDepth // of nesting, in a schema or a record
	MaxJSONBytes  = datum.MaxBytes // of a decoded record
)

// Latest stands for the newest version of a subject.
const Latest = -1

// Levels are the compatibility levels.
var Levels = []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}

var (
	// ErrNotFound matches a registry's answer that it has no such schema, subject or version.
	ErrNotFound = errors.New("not in the schema registry")
	// ErrUnavailable marks a failure that says nothing about the record: try again later.
	ErrUnavailable = errors.New("the schema registry is unavailable")
	// ErrNoRegistry says that there is no registry to ask.
	ErrNoRegistry = errors.New("no schema registry is set: use --schema-registry URL, or serve --registry")
	// ErrIncomplete comes with ErrUnavailable from a registry that lacks something which a link may still bring.
	ErrIncomplete = errors.New("does not have this id yet")
	// ErrAmbiguous is the error for a record that several schemas or messages may have written.
	ErrAmbiguous = errors.New("its schema is ambiguous")
	// ErrNoID is the error for bytes that name no schema.
	ErrNoID = errors.New("it has no schema id: it was not written by a registry's serializer")
)

// Definition is a schema as a registry holds it.
type Definition struct {
	Type       string      `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Text       string      `json:"schema"`
}

// Format is Type, which registries leave out for Avro.
func (d Definition) Format() string { return cmp.Or(d.Type, Avro) }

// Pretty is the text for people: JSON is indented.
func (d Definition) Pretty() string {
	var out bytes.Buffer
	if json.Indent(&out, []byte(d.Text), "", "  ") != nil || out.Len() > MaxTotalBytes {
		return strings.TrimRight(d.Text, "\n")
	}
	return out.String()
}

// Reference says where to find an Avro type, a Protobuf import or a $ref called Name.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Version is a schema under a subject.
type Version struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	ID      int    `json:"id,omitempty"`
	Definition
}

// Schema is a parsed schema. It is safe for concurrent use. A payload is what follows the
// id in a record; that of Protobuf begins with its message indexes.
type Schema interface {
	// Text is the schema as a registry stores it.
	Text(normalize bool) string
	// Reads lists why this schema cannot read all that writer allows. Both are of one format.
	Reads(writer Schema) []string
	// Decode returns a payload as JSON on one line.
	Decode(payload []byte) ([]byte, error)
	// Encode appends the payload of a JSON value. message names a Protobuf message; "" is the first.
	Encode(dst, value []byte, message string) ([]byte, error)
	// Validate checks a payload against all of the schema's rules.
	Validate(payload []byte) error
	// RecordName is the name that the record name strategies put into a subject.
	RecordName(payload []byte) string
	// Read returns a payload as a typed value, which may share memory with it or overwrite room.
	// The payloads of one message have the same *datum.Type. JSON is not validated.
	Read(room, payload []byte) (datum.Value, error)
}

// WithShadowed is a Schema of a format in which a name has one definition: that of the first import.
type WithShadowed interface {
	// Shadowed returns the later imports that define a name differently.
	Shadowed() []Import
	// Covers reports whether this reads every record of other, the same text with other imports, with the same values.
	Covers(other Schema) bool
}

// WithUnknownFields is a Schema whose Validate accepts fields that it lacks.
type WithUnknownFields interface {
	// Declares reports whether a payload has no such field.
	Declares(payload []byte) bool
}

// WithPatterns is a Schema with regular expressions, whose size does not follow from that of their text.
type WithPatterns interface{ PatternBytes() int64 }

// Import is the text of a referenced schema. Several may have one name.
type Import struct {
	Name, Text string
	// Direct says that the schema itself references it.
	Direct bool
	// Uses has the indexes of the imports that it references.
	Uses []int
}

// Imports fetches all that v references, each before the schemas that need it.
func Imports(v Version, fetch func(subject string, version int) (Version, error)) ([]Import, error) {
	const underWay = -1
	var imports []Import
	index, size := map[Reference]int{}, 0
	var visit func(context string, refs []Reference) ([]int, error)
	visit = func(context string, refs []Reference) (uses []int, _ error) {
		for _, ref := range refs {
			ref.Subject = Qualify(context, ref.Subject)
			if at, seen := index[ref]; seen {
				if at != underWay {
					uses = append(uses, at)
				}
				continue
			}
			if index[ref] = underWay; len(index) > MaxReferences {
				return nil, fmt.Errorf("the schema has more than %d references", MaxReferences)
			}
			to, err := fetch(ref.Subject, ref.Version)
			if err != nil {
				return nil, fmt.Errorf("reference %q: %w", ref.Name, err)
			}
			if size += len(to.Text); size > MaxTotalBytes {
				return nil, fmt.Errorf("the referenced schemas are larger than %d MiB", MaxTotalBytes>>20)
			}
			inner, err := visit(ContextOf(Qualify(ContextOf(ref.Subject), to.Subject)), to.References)
			if err != nil {
				return nil, err
			}
			index[ref], uses = len(imports), append(uses, len(imports))
			imports = append(imports, Import{Name: ref.Name, Text: to.Text, Uses: inner})
		}
		return uses, nil
	}
	direct, err := visit(ContextOf(v.Subject), v.References)
	for _, at := range direct {
		imports[at].Direct = true
	}
	return imports, err
}

// DefaultContext is the context of a subject that names none.
const DefaultContext = "."

// SplitSubject takes ":.CONTEXT:NAME" apart.
func SplitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// ContextOf is the context of a subject.
func ContextOf(subject string) string {
	context, _ := SplitSubject(subject)
	return context
}

// Qualify puts a subject into a context, unless it names one.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = SplitSubject(subject)
	}
	if context == DefaultContext {
		return subject
	}
	return ":" + context + ":" + subject
}

// The headers that carry an id in the place of a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// ID names a schema by its number or, if that is 0, by its GUID.
type ID struct {
	Number int
	GUID   [16]byte
}

func (id ID) String() string {
	if g := id.GUID; id.Number == 0 {
		return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
	}
	return strconv.Itoa(id.Number)
}

// AppendID appends the prefix of a record.
func AppendID(dst []byte, number int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0), uint32(number))
}

// Split returns the id and payload of a key or value. header is its KeyHeader or ValueHeader, or nil.
func Split(data, header []byte) (id ID, payload []byte, ok bool) {
	var indexes []byte
	if len(header) > len(id.GUID) && header[0] == 1 {
		id.GUID, indexes = [16]byte(header[1:]), header[1+len(id.GUID):]
	} else if id, indexes, ok = splitNumber(header); !ok {
		return splitNumber(data)
	}
	if len(indexes) > 0 {
		data = append(indexes[:len(indexes):len(indexes)], data...)
	}
	return id, data, true
}

func splitNumber(data []byte) (ID, []byte, bool) {
	if len(data) < 5 || data[0] != 0 {
		return ID{}, nil, false
	}
	number := int(int32(binary.BigEndian.Uint32(data[1:])))
	return ID{Number: number}, data[5:], number > 0
}
