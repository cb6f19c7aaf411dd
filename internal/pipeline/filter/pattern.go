package filter

import (
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"strings"
)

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
