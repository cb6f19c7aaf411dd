package formats

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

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

	validating sync.Mutex
	steps      int // of the validation under way
}

const jsonBase = "registry://registry/schema"

func parseJSONSchema(text string, imports []schema.Import) (s *jsonSchema, err error) {
	s = &jsonSchema{}
	if s.document, err = parseJSON(text); err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.AssertFormat() // for its name alone; see meter
	c.UseLoader(jsonImports(imports))
	c.UseRegexpEngine(s.compilePattern)
	if err = c.AddResource(jsonBase, withMaps(s.document)); err == nil {
		s.root, err = c.Compile(jsonBase)
	}
	if err != nil {
		return nil, fmt.Errorf("%.1000s", strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), jsonBase, "")), " "))
	}
	s.meter(s.root, map[*jsonschema.Schema]bool{nil: true})
	s.typ = sync.OnceValue(s.makeType)
	return s, nil
}

// jsonImports is the only place where a $ref is looked for.
type jsonImports []schema.Import

// Load gets a $ref resolved against its schema's $id, so the longest name at its end counts.
func (imports jsonImports) Load(url string) (any, error) {
	var best schema.Import
	for _, i := range imports {
		if name := strings.TrimSuffix(strings.TrimLeft(i.Name, "./"), "#"); strings.HasSuffix("/"+url, "/"+name) && len(i.Name) > len(best.Name) {
			best = i
		}
	}
	if best.Name == "" {
		return nil, errors.New("it is not among the schema's references, and files and URLs are never opened")
	}
	v, err := parseJSON(best.Text)
	return withMaps(v), err
}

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
	var out bytes.Buffer
	switch {
	case len(payload) > schema.MaxJSONBytes:
		return nil, errTooLarge
	case !utf8.Valid(payload):
		return nil, errNotUTF8
	}
	if err := json.Compact(&out, payload); err != nil {
		return nil, fmt.Errorf("not JSON: %w", err)
	}
	return out.Bytes(), nil
}

func (s *jsonSchema) Encode(dst, value []byte, _ string) ([]byte, error) {
	return append(dst, value...), s.Validate(value)
}

func (s *jsonSchema) Validate(payload []byte) error {
	if len(payload) > schema.MaxJSONBytes {
		return errTooLarge
	}
	s.validating.Lock()
	defer s.validating.Unlock()
	v, err := parseJSON(string(payload))
	if err != nil {
		return err
	}
	s.steps = 0
	if err = task.Try(func() error { return s.root.Validate(withMaps(v)) }); s.steps > maxSteps {
		return errTooComplex
	}
	if invalid, ok := errors.AsType[*jsonschema.ValidationError](err); ok {
		for len(invalid.Causes) > 0 {
			invalid = invalid.Causes[0]
		}
		return fmt.Errorf("%.300s", invalid.Error())
	}
	return err
}
