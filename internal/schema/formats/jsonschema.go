package formats

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dlclark/regexp2"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/task"
)

type jsonSchema struct {
	document any
	root     *jsonschema.Schema
	typ      func() *datum.Type

	inverse      *jsonschema.Schema // not root, below which the library collects no reasons
	unchecked    error              // why root lacks rules of the document, and only serves for reading
	patternBytes int64

	validating sync.Mutex
	steps      int // of the validation under way
}

const jsonBase = "registry://registry/schema"

func parseJSONSchema(text string, imports []schema.Import, strict bool) (s *jsonSchema, err error) {
	s = &jsonSchema{}
	if s.document, err = parseSchemaJSON(text, strict); err != nil {
		return nil, err
	}
	for r := noRepair; ; r++ {
		if err = s.compile(jsonLoader{imports, r}); err == nil {
			break
		}
		if r == sameRules {
			s.unchecked = fmt.Errorf("%.1000s", strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), jsonBase, "")), " "))
		}
		if failed, ok := errors.AsType[*jsonschema.LoadURLError](err); ok && errors.Is(failed.Err, schema.ErrAmbiguous) {
			return nil, failed.Err
		}
		if r == dropAll || strict && r == sameRules {
			return nil, s.unchecked
		}
	}
	s.meter(s.root, map[*jsonschema.Schema]bool{nil: true})
	s.typ = sync.OnceValue(s.makeType)
	return s, nil
}

func (s *jsonSchema) compile(l jsonLoader) (err error) {
	const inverseURL = "registry://inverse/"
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.AssertFormat() // for its name alone; see meter
	c.UseLoader(l)
	c.UseRegexpEngine(s.patternCompiler())
	if err = cmp.Or(c.AddResource(jsonBase, l.root(s.document)), c.AddResource(inverseURL, map[string]any{"not": map[string]any{"$ref": jsonBase}})); err == nil {
		s.root, err = c.Compile(jsonBase)
	}
	if err == nil {
		s.inverse, err = c.Compile(inverseURL)
	}
	return err
}

// maxPatternBytes bounds the compiled patterns of a schema, since x{1000} has a thousand instructions.
const maxPatternBytes, instructionBytes = 32 << 20, 160

// patternCompiler compiles each pattern once, and counts its size.
func (s *jsonSchema) patternCompiler() jsonschema.RegexpEngine {
	s.patternBytes = 0
	compiled := map[string]jsonschema.Regexp{}
	return func(pattern string) (re jsonschema.Regexp, err error) {
		if re = compiled[pattern]; re != nil {
			return re, nil
		}
		size := int64(len(pattern))
		if tree, err := syntax.Parse(pattern, syntax.Perl); err == nil {
			size = instructions(tree)
		}
		if s.patternBytes += instructionBytes * (size + 8); s.patternBytes > maxPatternBytes {
			return nil, fmt.Errorf("the patterns take more than %d MiB", maxPatternBytes>>20)
		}
		compiled[pattern], err = s.compilePattern(pattern)
		return compiled[pattern], err
	}
}

func instructions(re *syntax.Regexp) int64 {
	n := 1 + int64(len(re.Rune))/16
	if re.Op == syntax.OpLiteral {
		n = int64(len(re.Rune))
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	return n * int64(max(1, re.Min, re.Max))
}

func (s *jsonSchema) PatternBytes() int64 { return s.patternBytes }

// backtracking is a pattern that Go's engine lacks the syntax for, such as a lookahead.
type backtracking struct {
	*regexp2.Regexp
	of *jsonSchema
}

func (s *jsonSchema) compilePattern(pattern string) (jsonschema.Regexp, error) {
	if re, err := regexp.Compile(pattern); err == nil {
		return re, nil
	}
	re, err := regexp2.Compile(pattern, regexp2.ECMAScript)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = time.Second
	return backtracking{re, s}, nil
}

// MatchString is called under validating. A microsecond counts as a step.
func (b backtracking) MatchString(text string) bool {
	if b.of.steps > maxSteps {
		return false
	}
	start := time.Now()
	ok, _ := b.Regexp.MatchString(text) // a timeout uses up the steps
	b.of.steps += int(time.Since(start).Microseconds())
	return ok
}

// meter makes each subschema count a step, since a few nested anyOf take exponential time.
// The library's only early hook is the format, which is otherwise an annotation here.
func (s *jsonSchema) meter(at *jsonschema.Schema, seen map[*jsonschema.Schema]bool) {
	if seen[at] || at == anything || at == nothing {
		return
	}
	seen[at] = true
	prefix, rest := itemsOf(at)
	_, dependent := dependenciesOf(at)
	inPlace := slices.Concat(conjuncts(at), at.AnyOf, at.OneOf)
	at.Format = &jsonschema.Format{Name: cmp.Or(at.Format, &jsonschema.Format{}).Name, Validate: func(any) error {
		if s.steps += 1 + len(inPlace); s.steps > maxSteps {
			panic(errTooComplex)
		}
		return nil
	}}
	for _, child := range slices.Concat(inPlace, prefix, slices.Collect(maps.Values(dependent)),
		slices.Collect(maps.Values(at.Properties)), slices.Collect(maps.Values(at.PatternProperties)),
		[]*jsonschema.Schema{rest, subschema(at.AdditionalProperties), at.Not, at.If, at.Then, at.Else, at.PropertyNames, at.Contains, at.UnevaluatedItems, at.UnevaluatedProperties}) {
		s.meter(child, seen)
	}
}

func (s *jsonSchema) Text(normalize bool) string {
	if normalize {
		return printJSON(sorted(s.document))
	}
	return printJSON(s.document)
}

func (s *jsonSchema) RecordName([]byte) string { return s.root.Title }

func (s *jsonSchema) Decode(payload []byte) ([]byte, error) {
	v, err := readJSON(datum.Any, payload)
	if err != nil {
		return nil, err
	}
	return v.AppendJSON(nil)
}

func (s *jsonSchema) Encode(dst, value []byte, _ string) ([]byte, error) {
	return append(dst, value...), s.Validate(value)
}

// explainSteps bounds the search for why a record is invalid, in which each step may keep a reason.
const explainSteps = 20_000

func (s *jsonSchema) Validate(payload []byte) error {
	if s.unchecked != nil {
		return fmt.Errorf("its schema has rules that cannot be checked: %w", s.unchecked)
	}
	if len(payload) > schema.MaxJSONBytes {
		return errTooLarge
	}
	s.validating.Lock()
	defer s.validating.Unlock()
	v, err := parseJSON(string(payload))
	if err != nil {
		return err
	}
	v, s.steps = withMaps(v), 0
	var valid bool
	err = task.Try(func() error {
		valid = s.inverse.Validate(v) != nil
		return nil
	})
	switch {
	case s.steps > maxSteps:
		return errTooComplex
	case valid || err != nil:
		return err
	}
	s.steps = maxSteps - explainSteps
	if err = task.Try(func() error { return s.root.Validate(v) }); s.steps > maxSteps {
		return errors.New("it does not fit its schema, and is too large to say where")
	}
	if invalid, ok := errors.AsType[*jsonschema.ValidationError](err); ok {
		for len(invalid.Causes) > 0 {
			invalid = invalid.Causes[0]
		}
		return fmt.Errorf("%.300s", invalid.Error())
	}
	return err
}
