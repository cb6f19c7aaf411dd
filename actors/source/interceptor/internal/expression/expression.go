// Package expression is the expr interceptor: it filters events, sets headers and rewrites bodies
// with expressions in the language of github.com/expr-lang/expr.
package expression

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/vm"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/pipeline/exprlib"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// headersMax bounds the headers of one interceptor.
const headersMax = 256

// variables are what an expression sees.
type variables struct {
	Body    string         `expr:"body"`
	Headers map[string]any `expr:"headers"` // any, so that a missing one is nil
	JSON    any            `expr:"json"`    // only declared; see Interceptor.parsedBody
}

// Interceptor evaluates all its expressions on the event as it came, and changes the event only
// if none fails.
type Interceptor struct {
	filter  *program
	outputs []output
	onError reject.Policy
	zone    *time.Location
	times   eventtime.Context
	log     *slog.Logger
	warned  bool

	machine     vm.VM
	budget      budget
	vars        variables
	usesHeaders bool
	parsed      any
	isParsed    bool
	results     []byte
}

// output is a header, or the body if it has no name.
type output struct {
	*program
	header string
	end    int // of the result in Interceptor.results
	remove bool
	skip   bool // there is no result
}

// New checks the settings and compiles the expressions.
func New(s topologies.Settings, letters reject.DeadLetters, log *slog.Logger, now func() time.Time) (*Interceptor, error) {
	in := &Interceptor{
		onError: reject.Read(s, "onError", letters),
		log:     log.With("interceptor", s.Name()),
		budget:  budget{limits: limits{s.Int("maxIterations"), s.Int("maxMemory"), s.Duration("timeout")}},
		times:   eventtime.Context{Now: now},
		vars:    variables{Headers: map[string]any{}},
	}
	in.machine.MemoryBudget = uint(max(1, in.budget.limits.bytes/elementSize))
	var err error
	if in.zone, err = eventtime.Zone(strings.TrimSpace(s.String("timeZone"))); err != nil {
		s.Fail("timeZone", err.Error())
	}
	if s.Has("filter") {
		in.filter = in.compile(s, "filter", expr.AsBool())
	}
	for _, name := range s.Keys("headers.") {
		if len(in.outputs) == headersMax {
			s.Fail("headers."+name, fmt.Sprintf("one interceptor sets at most %d headers", headersMax))
			return nil, s.Err()
		}
		if name == "" {
			s.Fail("headers.", "the header's name is missing")
		}
		in.outputs = append(in.outputs, output{program: in.compile(s, "headers."+name, expr.AsAny()), header: name})
	}
	if s.Has("body") {
		in.outputs = append(in.outputs, output{program: in.compile(s, "body", expr.AsAny())})
	}
	if !s.Has("filter") && len(in.outputs) == 0 {
		s.Fail("type", "there is no expression; set filter, headers.NAME or body")
	}
	return in, s.Err()
}

// Intercept implements interceptor.Interceptor.
func (in *Interceptor) Intercept(batch *record.Slab) error {
	batch.Keep(func(i int) bool {
		in.load(batch, i)
		if recordfield.IsTombstone(batch, i) {
			return in.tombstone(batch, i)
		}
		keep, err := in.evaluate()
		if err != nil {
			return in.failed(batch, i, err)
		}
		if keep {
			in.store(batch, i)
		}
		return keep
	})
	return nil
}

// tombstone applies the expressions that work without a body, and reports whether record i stays.
// The others change nothing: a deletion that is dropped, or gets a value, leaves its key alive.
func (in *Interceptor) tombstone(batch *record.Slab, i int) (keep bool) {
	// An earlier interceptor may take a header from the body.
	lacks := func(header string) bool { return in.vars.Headers[header] == nil }
	if in.filter != nil && !in.filter.usesBody && !slices.ContainsFunc(in.filter.headers, lacks) {
		if v, err := in.machine.Run(in.filter.code, &in.vars); err == nil && v == false {
			return false
		}
	}
	in.results = in.results[:0]
	for n := range in.outputs {
		out := &in.outputs[n]
		out.skip = out.header == "" || out.usesBody || in.run(out) != nil
	}
	in.store(batch, i)
	return true
}

// load makes record i the current event. Its strings share the batch's memory, and no value
// outlives the event.
func (in *Interceptor) load(batch *record.Slab, i int) {
	in.vars.Body, in.parsed, in.isParsed = view(batch.Body(i)), nil, false
	in.budget.reset()
	in.times.Begin(batch, i)
	if in.usesHeaders {
		clear(in.vars.Headers)
		for name, value := range batch.Headers(i) {
			in.vars.Headers[name] = view(value)
		}
	}
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func (in *Interceptor) evaluate() (keep bool, failure *runError) {
	if in.filter != nil {
		v, err := in.machine.Run(in.filter.code, &in.vars)
		keep, isBool := v.(bool)
		if err == nil && !isBool {
			err = errors.New("the result is not true or false")
		}
		if err != nil {
			return false, &runError{in.filter, err}
		}
		if !keep {
			return false, nil
		}
	}
	in.results = in.results[:0]
	for n := range in.outputs {
		out := &in.outputs[n]
		out.skip = false
		if err := in.run(out); err != nil {
			return false, &runError{out.program, err}
		}
	}
	return true, nil
}

// run appends the result of out to in.results, unless it fails.
func (in *Interceptor) run(out *output) error {
	v, err := in.machine.Run(out.code, &in.vars)
	out.remove = v == nil
	if err == nil && out.remove && out.header == "" {
		err = errors.New("the result is nil")
	}
	results := in.results
	if err == nil && !out.remove {
		results, err = in.budget.appendValue(results, v, out.header == "" || out.copies)
	}
	if err == nil {
		in.results, out.end = results, len(results)
	}
	return err
}

func (in *Interceptor) store(batch *record.Slab, i int) {
	start := 0
	for _, out := range in.outputs {
		if out.skip {
			continue
		}
		switch value := in.results[start:out.end]; {
		case out.remove:
			batch.DropHeader(i, out.header)
		case out.header != "":
			batch.SetHeader(i, out.header, value)
		case string(value) != in.vars.Body:
			batch.SetBody(i, value)
		}
		start = out.end
	}
}

// runError is a failure of one expression on one event.
type runError struct {
	in  *program
	err error
}

func (in *Interceptor) failed(batch *record.Slab, i int, e *runError) (keep bool) {
	if !in.warned && in.onError.Action != reject.DeadLetter {
		in.warned = true // the error itself may quote the event
		in.log.Warn("expression failed on an event; further failures are not logged; set onError = deadletter to see the reasons",
			"property", e.in.property, "onError", in.onError.Action)
	}
	return in.onError.Apply(batch, i, "expression_failed", func() string {
		return strings.ToValidUTF8(e.in.property+": "+e.in.describe(e.err), "?")
	})
}

// parsedBody is the value of json. The body is parsed when an expression first gets there, so
// a condition can guard against bodies that are not JSON.
func (in *Interceptor) parsedBody(...any) (_ any, err error) {
	if !in.isParsed {
		if in.parsed, err = in.budget.fromJSON(in.vars.Body); err != nil {
			return nil, err
		}
		in.isParsed = true
	}
	return in.parsed, nil
}

// elementSize is what an element of an array or map counts as, in bytes.
const elementSize = exprlib.ElementSize

type limits struct {
	iterations, bytes int
	timeout           time.Duration
}

// budget is what all expressions together have used for one event.
type budget struct {
	limits            limits
	iterations, bytes int
	started           time.Time         // at the first iteration
	spellings         exprlib.Spellings // of the JSON that was decoded
}

func (b *budget) reset() {
	b.iterations, b.bytes = 0, 0
	b.spellings.Reset()
}

// iterate counts one iteration of a loop and returns its argument. Time is limited too, since an
// iteration may search a large body.
func (b *budget) iterate(args ...any) (any, error) {
	switch b.iterations++; {
	case b.iterations > b.limits.iterations:
		return nil, fmt.Errorf("more than %d iterations (maxIterations)", b.limits.iterations)
	case b.iterations == 1:
		b.started = time.Now()
	case time.Since(b.started) > b.limits.timeout:
		return nil, fmt.Errorf("loops ran for more than %v (timeout)", b.limits.timeout)
	}
	return args[0], nil
}

// charge counts the memory of a new value and returns it.
func (b *budget) charge(args ...any) (any, error) {
	switch v := reflect.ValueOf(args[0]); v.Kind() {
	case reflect.String:
		return args[0], b.use(v.Len())
	case reflect.Slice, reflect.Map:
		return args[0], b.use(v.Len() * elementSize)
	default:
		return args[0], nil
	}
}

func (b *budget) use(bytes int) error {
	if b.bytes += bytes; b.bytes > b.limits.bytes {
		return fmt.Errorf("more than %d bytes of memory (maxMemory)", b.limits.bytes)
	}
	return nil
}

// appendValue appends a result as it stands in a header or body. Without asFraction, a whole float64
// has no point: a computed header often names a folder or a partition.
func (b *budget) appendValue(dst []byte, v any, asFraction bool) ([]byte, error) {
	switch v := v.(type) {
	case string:
		return append(dst, v...), b.use(len(v))
	case []byte:
		return append(dst, v...), b.use(len(v))
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return dst, errors.New("the result is not a finite number")
		}
		if asFraction {
			return append(dst, b.spellings.Fraction(v)...), nil
		}
		return strconv.AppendFloat(dst, v, 'f', -1, 64), nil
	case time.Time:
		return strconv.AppendInt(dst, v.UnixMilli(), 10), nil
	case time.Duration:
		return strconv.AppendInt(dst, v.Milliseconds(), 10), nil
	}
	text, err := b.toJSON(v)
	return append(dst, text...), err
}

func (b *budget) toJSON(v any) (string, error) { return b.spellings.Encode(v, b.use) }

func (b *budget) fromJSON(text string) (any, error) { return b.spellings.Decode(text, b.use) }
