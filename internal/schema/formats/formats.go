// Package formats parses, prints and compares Avro, Protobuf and JSON Schema, and converts
// their records to and from JSON. It never opens a file or a URL.
package formats

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// maxValues bounds the values of a record that is held as objects in memory.
	maxValues = 250_000
	// maxSteps bounds the work of one comparison, encoding or validation.
	maxSteps = 1_000_000
	// maxProblems is how many incompatibilities are named.
	maxProblems = 10
)

var (
	errTooDeep    = datum.ErrTooDeep
	errTooLarge   = datum.ErrTooLarge
	errTooMany    = fmt.Errorf("it has more than %d values", maxValues)
	errTooComplex = fmt.Errorf("it takes more than %d steps to check", maxSteps)
	errNotUTF8    = datum.ErrNotUTF8

	errSchemaTooLarge = fmt.Errorf("the schema is larger than %d MiB", schema.MaxBytes>>20)
)

// Parse reads a schema that a registry has accepted, perhaps by laxer rules than ParseNew's.
func Parse(d schema.Definition, imports []schema.Import) (schema.Schema, error) {
	return parse(d, imports, false)
}

// ParseNew reads a schema that is to be registered.
func ParseNew(d schema.Definition, imports []schema.Import) (schema.Schema, error) {
	return parse(d, imports, true)
}

func parse(d schema.Definition, imports []schema.Import, strict bool) (s schema.Schema, err error) {
	switch {
	case len(d.Text) > schema.MaxBytes:
		return nil, errSchemaTooLarge
	case strings.TrimSpace(d.Text) == "":
		return nil, errors.New("the schema is empty")
	case !utf8.ValidString(d.Text):
		return nil, errNotUTF8
	}
	err = task.Try(func() (err error) { // a library's panic on a stranger's schema is that schema's error
		switch d.Format() {
		case schema.Avro:
			s, err = parseAvro(d.Text, imports, strict)
		case schema.Protobuf:
			s, err = parseProto(d.Text, imports, strict)
		case schema.JSON:
			s, err = parseJSONSchema(d.Text, imports, strict)
		default:
			err = fmt.Errorf("unknown schema type %.40q: use AVRO, PROTOBUF or JSON", d.Type)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// NamedTypes returns a type that holds all records or messages of s. It is nil for JSON Schema.
func NamedTypes(s schema.Schema) *datum.Type {
	switch s := s.(type) {
	case *avroSchema:
		return s.typ
	case *protoSchema:
		return allMessages(s.file)
	}
	return nil
}

// decode is Schema.Decode.
func decode(s schema.Schema, payload []byte) ([]byte, error) {
	v, err := s.Read(nil, payload)
	if err != nil {
		return nil, err
	}
	return v.AppendTypedJSON(make([]byte, 0, min(2*len(payload)+256, 64<<10)))
}

// Incompatibilities lists why next, of a format, may not follow the preceding schemas, which are in ascending order.
func Incompatibilities(level, format string, next schema.Schema, earlier []schema.Version, parse func(schema.Version) (schema.Schema, error)) (problems []string, _ error) {
	direction, transitive := strings.CutSuffix(level, "_TRANSITIVE")
	if direction == "NONE" {
		return nil, nil
	}
	for _, v := range slices.Backward(earlier) {
		if v.Format() != format {
			return []string{fmt.Sprintf("version %d is %s, and the new schema is %s", v.Version, v.Format(), format)}, nil
		}
		old, err := parse(v)
		if err != nil {
			return nil, fmt.Errorf("read version %d: %w", v.Version, err)
		}
		if direction != "FORWARD" {
			for _, p := range next.Reads(old) {
				problems = append(problems, fmt.Sprintf("the new schema cannot read version %d: %s", v.Version, p))
			}
		}
		if direction != "BACKWARD" {
			for _, p := range old.Reads(next) {
				problems = append(problems, fmt.Sprintf("version %d cannot read the new schema: %s", v.Version, p))
			}
		}
		if len(problems) > 0 || !transitive {
			break
		}
	}
	return problems, nil
}

// problem is something wrong at a path of fields.
type problem struct{ path, text string }

func (p problem) Error() string {
	if p.path == "" {
		return p.text
	}
	return "field " + p.path + ": " + p.text
}

// inField puts a field before the path of err.
func inField(name string, err error) error {
	if p, ok := errors.AsType[problem](err); ok {
		return problem{fmt.Sprintf("%.300s", name+"."+p.path), p.text}
	}
	return problem{name, err.Error()}
}

// problems collects the first maxProblems.
type problems []error

func (p *problems) add(more ...error) { *p = append(*p, more[:min(len(more), maxProblems-len(*p))]...) }

func (p *problems) addf(format string, args ...any) { p.add(fmt.Errorf(format, args...)) }

func (p *problems) addIn(field string, more ...error) {
	for _, err := range more {
		p.add(inField(field, err))
	}
}

func (p problems) strings() (texts []string) {
	for _, err := range p {
		texts = append(texts, err.Error())
	}
	return texts
}

// comparison compares two graphs of types by a rule, each pair once. A pair that is under
// way counts as compatible, which ends recursion.
type comparison[T comparable] struct {
	rule  func(c *comparison[T], reader, writer T) problems
	seen  map[[2]T]problems
	steps int
	depth int
}

func compare[T comparable](reader, writer T, rule func(*comparison[T], T, T) problems) []string {
	c := &comparison[T]{rule: rule, seen: map[[2]T]problems{}}
	found := c.reads(reader, writer)
	if c.steps > maxSteps {
		return []string{errTooComplex.Error()}
	}
	return found.strings()
}

func (c *comparison[T]) reads(reader, writer T) problems {
	pair := [2]T{reader, writer}
	if c.steps++; c.depth > 10*schema.MaxDepth || len(c.seen) > maxValues {
		c.steps += maxSteps
	}
	found, seen := c.seen[pair]
	if !seen && c.steps <= maxSteps {
		c.seen[pair] = nil
		c.depth++
		found = c.rule(c, reader, writer)
		c.depth--
		c.seen[pair] = found
	}
	return slices.Clip(found)
}
