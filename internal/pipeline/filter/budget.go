package filter

import (
	"fmt"
	"io"
	"reflect"
	"regexp"
	"regexp/syntax"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/exprlib"
)

var (
	errTime       = fmt.Errorf("%w: it ran for more than %v on one record", ErrLimit, timeMax)
	errMemory     = fmt.Errorf("%w: it needs more than %d MiB for one record", ErrLimit, memoryMax>>20)
	errIterations = fmt.Errorf("%w: it loops more than %d times on one record", ErrLimit, iterationsMax)
)

// budget is what an expression has used on one record. The methods that take and return any are
// called by the instrumented expression, and return their first argument.
type budget struct {
	iterations, bytes int
	deadline          time.Time
}

func (b *budget) expired() bool { return time.Until(b.deadline) < 0 }

func (b *budget) use(bytes int) error {
	if b.bytes += bytes; b.bytes > memoryMax {
		return errMemory
	}
	return nil
}

func (b *budget) checkTime(args ...any) (any, error) {
	if b.expired() {
		return nil, errTime
	}
	return args[0], nil
}

func (b *budget) iterate(args ...any) (any, error) {
	if b.iterations++; b.iterations > iterationsMax {
		return nil, errIterations
	}
	return b.checkTime(args...)
}

// charge counts a new value at its expanded size. [a, a] takes little memory, but sixty such
// doublings would keep a single == or string() busy for ever.
func (b *budget) charge(args ...any) (any, error) {
	if err := exprlib.Measure(args[0], b.use); err != nil {
		return nil, err
	}
	return b.checkTime(args...)
}

// splitInput refuses a text whose pieces might not fit, before split allocates them.
func (b *budget) splitInput(args ...any) (any, error) {
	if s, ok := args[0].(string); ok && len(s)*exprlib.ElementSize > memoryMax {
		return nil, errMemory
	}
	return args[0], nil
}

// Bounds on the arguments of functions that take quadratic time and cannot be interrupted.
const (
	cutsetMax   = 64       // bytes that trim removes
	uniqWorkMax = 64 << 20 // elements times bytes
)

func cutset(args ...any) (any, error) {
	if s, ok := args[0].(string); ok && len(s) > cutsetMax {
		return nil, fmt.Errorf("%w: trim is given more than %d bytes to remove", ErrLimit, cutsetMax)
	}
	return args[0], nil
}

func uniqInput(args ...any) (any, error) {
	size := 0
	_ = exprlib.Measure(args[0], func(bytes int) error { size += bytes; return nil }) // charge has bounded it
	if v := reflect.ValueOf(args[0]); v.Kind() == reflect.Slice && v.Len()*size > uniqWorkMax {
		return nil, fmt.Errorf("%w: the array is too large for uniq", ErrLimit)
	}
	return args[0], nil
}

// uninterruptedMax is the work, in bytes times instructions, of a match that need not watch the clock.
const uninterruptedMax = 4 << 20

// pattern is a regular expression. A match takes time in proportion to the text times size.
type pattern struct {
	re   *regexp.Regexp
	size int
}

func compilePattern(source string) (*pattern, error) {
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := expandedSize(tree)
	if size > patternMax {
		return nil, fmt.Errorf("the pattern has more than %d elements once its repetitions are written out", patternMax)
	}
	re, err := regexp.Compile(source)
	return &pattern{re, size}, err
}

// expandedSize is about the number of instructions that re compiles to.
func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size = (size - 1) * max(re.Min, re.Max, 1)
	}
	return size
}

func (p *pattern) match(text any, b *budget) (any, error) {
	if text == nil {
		return false, nil
	}
	s, ok := text.(string)
	if !ok {
		return nil, fmt.Errorf("matches needs a string, not %T", text)
	}
	if len(s)*p.size <= uninterruptedMax {
		return b.checkTime(p.re.MatchString(s))
	}
	if prefix, _ := p.re.LiteralPrefix(); !strings.Contains(s, prefix) {
		return b.checkTime(false)
	}
	return b.checkTime(p.re.MatchReader(&timedReader{text: strings.NewReader(s), budget: b}))
}

// timedReader ends early when the budget's time is up.
type timedReader struct {
	text   *strings.Reader
	budget *budget
	runes  int
}

// ReadRune implements io.RuneReader.
func (r *timedReader) ReadRune() (rune, int, error) {
	if r.runes++; r.runes%256 == 0 && r.budget.expired() {
		return 0, 0, io.EOF
	}
	return r.text.ReadRune()
}
