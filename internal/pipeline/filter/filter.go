// Package filter selects events and Kafka records with a boolean expression, in the language of
// the expr interceptor. The expression comes from a client of the node, so its size, time and
// memory are limited.
package filter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/vm"

	"github.com/sluicehq/sluice/internal/pipeline/exprlib"
	"github.com/sluicehq/sluice/internal/schema"
)

// The limits of an expression, and of its evaluation on one record.
const (
	sourceMax     = 4 << 10 // bytes
	nodesMax      = 1000
	patternMax    = 2000 // instructions of a regular expression
	iterationsMax = 100_000
	memoryMax     = 64 << 20 // bytes
	timeMax       = time.Second
)

// ErrLimit is wrapped by the error of a Match that ran out of time, memory or iterations. The next
// record would probably cost as much, so a scan should stop.
var ErrLimit = errors.New("the filter is too costly")

// Header is a header of a record. Of several with one key, the last counts.
type Header struct {
	Key   string
	Value []byte
}

// Record is an event or a Kafka record. An event has only Value, which is its body, and Headers.
type Record struct {
	Key, Value []byte
	Headers    []Header
	Partition  int32
	Offset     int64
	Timestamp  int64 // Unix milliseconds
}

// variables are what an expression sees.
type variables struct {
	Body      string         `expr:"body"`
	Value     string         `expr:"value"`
	Key       any            `expr:"key"`     // nil or a string
	Headers   map[string]any `expr:"headers"` // any, so that a missing one is nil
	JSON      any            `expr:"json"`    // only declared; see Filter.parsedBody
	Partition int            `expr:"partition"`
	Offset    int            `expr:"offset"`
	Timestamp int            `expr:"timestamp"`
}

// Error is a failure to compile or evaluate an expression.
type Error struct {
	Message string
	// Position is the character of the expression at fault, from 1; 0 if it is the whole.
	Position int
	cause    error
}

func (e *Error) Error() string {
	if e.Position == 0 {
		return e.Message
	}
	return fmt.Sprintf("%s, at character %d of the filter", e.Message, e.Position)
}

func (e *Error) Unwrap() error { return e.cause }

// Filter is a compiled expression. A nil Filter matches everything. Concurrent calls take turns.
type Filter struct {
	source  string
	program *vm.Program

	mu       sync.Mutex
	machine  vm.VM
	budget   budget
	vars     variables
	parsed   any
	isParsed bool
}

// Compile compiles source; a blank one gives the nil Filter. The error is an *Error.
func Compile(source string) (*Filter, error) {
	if strings.TrimSpace(source) == "" {
		return nil, nil
	}
	if len(source) > sourceMax {
		return nil, &Error{Message: fmt.Sprintf("the filter is longer than %d KiB", sourceMax>>10)}
	}
	f := &Filter{source: source, vars: variables{Headers: map[string]any{}}}
	f.machine.MemoryBudget = memoryMax / exprlib.ElementSize
	if err := f.compile(); err != nil {
		e := f.describe(err)
		if strings.HasPrefix(e.Message, "unknown name ") {
			e.Message += " (there are body, value, key, headers, json, partition, offset and timestamp; text needs quotes)"
		}
		return nil, e
	}
	return f, nil
}

func (f *Filter) compile() error {
	patterns, err := precheck(f.source)
	if err != nil {
		return err
	}
	b := &f.budget
	options := []expr.Option{
		expr.Env(&variables{}),
		exprlib.Date(time.Local, nil),
		expr.Function("toJSON", func(args ...any) (any, error) { return exprlib.Encode(args[0], b.use) }, new(func(any) string)),
		expr.Function("fromJSON", func(args ...any) (any, error) { return exprlib.Decode(args[0].(string), b.use) }, new(func(string) any)),
	}
	// Types are checked on the expression as written: the added calls hide them.
	if _, err := expr.Compile(f.source, append(options, expr.AsBool())...); err != nil {
		if got, ok := strings.CutPrefix(err.Error(), "expected bool, but got "); ok {
			return fmt.Errorf(`the result is %s, not true or false; compare it, as in body contains "error"`, got)
		}
		return err
	}
	f.program, err = expr.Compile(f.source, append(options, expr.Patch(instrumenter{}),
		expr.Function(callParsedBody, f.parsedBody),
		expr.Function(callIterate, b.iterate),
		expr.Function(callCharge, b.charge),
		expr.Function(callCheckTime, b.checkTime),
		expr.Function(callSplitInput, b.splitInput),
		expr.Function(callCutset, cutset),
		expr.Function(callUniqInput, uniqInput),
		expr.Function(callMatches, func(args ...any) (any, error) { return patterns[args[1].(string)].match(args[0], b) }),
	)...)
	return err
}

// Match reports whether the expression is true for r. The error is an *Error: the expression does
// not fit this record (json of a body that is not JSON, a wrong type), or it wraps ErrLimit.
func (f *Filter) Match(r *Record) (bool, error) {
	if f == nil {
		return true, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.load(r)
	v, err := f.machine.Run(f.program, &f.vars)
	if err != nil {
		return false, f.describe(err)
	}
	matched, ok := v.(bool)
	if !ok {
		return false, &Error{Message: "the result is not true or false"}
	}
	return matched, nil
}

// load makes r the current record. The variables share its memory.
func (f *Filter) load(r *Record) {
	clear(f.vars.Headers)
	for _, h := range r.Headers {
		f.vars.Headers[h.Key] = view(h.Value)
	}
	f.vars.Body, f.vars.Value, f.vars.Key = view(r.Value), view(r.Value), nil
	if r.Key != nil {
		f.vars.Key = view(r.Key)
	}
	f.vars.Partition, f.vars.Offset, f.vars.Timestamp = int(r.Partition), int(r.Offset), int(r.Timestamp)
	f.parsed, f.isParsed = nil, false
	f.budget = budget{deadline: time.Now().Add(timeMax)}
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// parsedBody is the variable json. Most filters never need it.
func (f *Filter) parsedBody(...any) (any, error) {
	if !f.isParsed {
		parsed, err := exprlib.Decode(f.vars.Body, f.budget.use)
		if err != nil {
			return nil, err
		}
		f.parsed, f.isParsed = parsed, true
	}
	return f.parsed, nil
}

// messageMax bounds an error's text, which may quote a record.
const messageMax = 200

func (f *Filter) describe(err error) *Error {
	e := &Error{Message: err.Error()}
	if placed, ok := errors.AsType[*file.Error](err); ok {
		e.Message, e.Position = placed.Message, min(placed.From+1, len([]rune(f.source)))
	}
	if e.Message == "memory budget exceeded" { // the library's own check, of ranges and repeat
		err, e.Message = errMemory, errMemory.Error()
	}
	if errors.Is(err, ErrLimit) {
		e.cause = ErrLimit
	}
	if len(e.Message) > messageMax {
		e.Message = e.Message[:messageMax] + "…"
	}
	e.Message = strings.ToValidUTF8(e.Message, "?")
	return e
}

// Decode replaces a key or value that has a schema id by its JSON, and says how that went.
// The record's topic is that of its header "topic".
func (r *Record) Decode(ctx context.Context, d *schema.Decoder) (key, value *schema.Decoding) {
	return r.DecodeFrom(ctx, d, string(r.lastHeader("topic")))
}

// DecodeFrom is Decode for a record of a known topic.
func (r *Record) DecodeFrom(ctx context.Context, d *schema.Decoder, topic string) (key, value *schema.Decoding) {
	stored := schema.Record{Key: r.Key, KeyID: r.lastHeader(schema.KeyHeader), Value: r.Value, ValueID: r.lastHeader(schema.ValueHeader)}
	r.Key, key = d.Topic(topic).ShowKey(ctx, stored)
	r.Value, value = d.Topic(topic).Show(ctx, stored.Value, stored.ValueID)
	return key, value
}

func (r *Record) lastHeader(name string) (value []byte) {
	for _, h := range r.Headers {
		if h.Key == name {
			value = h.Value
		}
	}
	return value
}
