package interceptor

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/lineparse"
)

// lookNames are the names under which forLooks passes look-around through package syntax, as groups.
var lookNames = map[string]string{"(?=": "ahead", "(?!": "notahead", "(?<=": "behind", "(?<!": "notbehind"}

// look is a look-ahead or look-behind of a fixed number of runes. It depends only on the
// position, so the machine stays linear with it.
type look struct {
	behind, negated bool
	runes           []syntax.Inst // each takes one; the nearest to the position is first
}

// lookShift is where the Arg of an InstEmptyWidth has the number of its look, counted from 1.
// The bits of a syntax.EmptyOp are below it.
const lookShift = 8

// grokMatcher is a pattern of grok that the machine can run. Its \b knows the letters of all
// scripts, as that of Logstash does.
type grokMatcher struct {
	pattern  string
	names    map[string]int
	vm       machine
	required *literal
	long     Matcher // for texts beyond scratchMax; made for the first
}

// compileGrok is CompileJava, but also linear with look-around of a fixed length, which the
// standard patterns have.
func compileGrok(pattern string) (lineparse.Matcher, error) {
	t, err := translate(pattern, forLooks)
	if err != nil {
		return CompileJava(pattern)
	}
	tree, err := syntax.Parse(string(t.out), syntax.Perl)
	if err != nil {
		return CompileJava(pattern)
	}
	cut := lookCutter{groups: t.groups}
	if !cut.walk(tree) {
		return CompileJava(pattern)
	}
	tree = tree.Simplify()
	prog, err := syntax.Compile(tree)
	if err != nil {
		return CompileJava(pattern)
	}
	cut.place(prog)
	m := &grokMatcher{pattern: pattern, names: t.names, required: newLiteral(required(tree))}
	m.vm.init(prog, t.multi)
	m.vm.looks, m.vm.allLetters = cut.looks, true
	return m, nil
}

func (m *grokMatcher) Find(b []byte, at int, loc []int) (_ []int, err error) {
	loc = loc[:0]
	switch {
	case at > len(b) || m.required != nil && !m.required.in(b[at:]):
		return loc, nil
	case m.vm.scratch(len(b)) <= scratchMax:
		return m.vm.find(b, at, loc), nil
	case m.long == nil:
		if m.long, err = CompileJava(m.pattern); err != nil {
			return loc, err
		}
	}
	return m.long.Find(b, at, loc)
}

func (m *grokMatcher) Group(name string) (int, bool) {
	n, ok := m.names[name]
	return n, ok
}

// lookCutter takes the looks out of a tree. Each leaves an empty group, numbered after the real ones.
type lookCutter struct {
	groups int // real ones, in all
	seen   int
	looks  []look
}

// walk is false if a look has no fixed length.
func (c *lookCutter) walk(re *syntax.Regexp) bool {
	if re.Op == syntax.OpCapture && re.Name != "" {
		l := look{behind: strings.HasSuffix(re.Name, "behind"), negated: strings.HasPrefix(re.Name, "not")}
		if !l.take(re.Sub[0].Simplify()) {
			return false
		}
		if l.behind {
			slices.Reverse(l.runes)
		}
		c.looks = append(c.looks, l)
		re.Cap, re.Sub[0] = c.groups+len(c.looks), &syntax.Regexp{Op: syntax.OpEmptyMatch}
		return true
	}
	if re.Op == syntax.OpCapture {
		c.seen++
		re.Cap = c.seen
	}
	for _, sub := range re.Sub {
		if !c.walk(sub) {
			return false
		}
	}
	return true
}

// take is false unless re is a plain row of runes.
func (l *look) take(re *syntax.Regexp) bool {
	prog, err := syntax.Compile(re)
	if err != nil {
		return false
	}
	for in := prog.Inst[prog.Start]; in.Op != syntax.InstMatch; in = prog.Inst[in.Out] {
		if in.Op < syntax.InstRune {
			return false
		}
		l.runes = append(l.runes, in)
	}
	return true
}

// place turns the start of each empty group into its look, which goes on behind the group's end.
func (c *lookCutter) place(prog *syntax.Prog) {
	prog.NumCap = 2 * (c.groups + 1)
	for i := range prog.Inst {
		in := &prog.Inst[i]
		if in.Op == syntax.InstCapture && int(in.Arg) >= prog.NumCap && in.Arg%2 == 0 {
			end := prog.Inst[in.Out].Out
			*in = syntax.Inst{Op: syntax.InstEmptyWidth, Arg: (in.Arg/2 - uint32(c.groups)) << lookShift, Out: prog.Inst[end].Out}
			prog.Inst[end] = syntax.Inst{Op: syntax.InstFail}
		}
	}
}

func (l *look) holds(b []byte, pos int) bool {
	for i := range l.runes {
		if l.behind {
			if pos == 0 {
				return l.negated
			}
			_, n := utf8.DecodeLastRune(b[:pos])
			pos -= n
		}
		n := step(&l.runes[i], b, pos)
		if n == 0 {
			return l.negated
		}
		if !l.behind {
			pos += n
		}
	}
	return !l.negated
}

// isWordRune is isWord for all scripts.
func isWordRune(r rune, _ int) bool {
	if r < utf8.RuneSelf {
		return isWord(byte(r))
	}
	return unicode.In(r, unicode.L, unicode.M, unicode.Nd, unicode.Nl, unicode.Pc)
}

// hint is what the machine knows of an instruction before it has seen a text.
type hint struct {
	// first has each ASCII character at which a thread here can go on. It is exact for an
	// instruction that takes a rune, and may have too many for the others.
	first asciiSet
	// joins is set if threads come here in more than one way. Only then can a state be reached
	// twice, so only then is it marked as visited.
	joins bool
	// run is set for a greedy loop over one rune, as in \S+. It has the characters at which the
	// loop can only go on.
	run asciiSet
}

type asciiSet [2]uint64

var anyASCII = asciiSet{^uint64(0), ^uint64(0)}

// has takes c below utf8.RuneSelf.
func (s *asciiSet) has(c byte) bool { return s[c>>6&1]&(1<<(c&63)) != 0 }

func hintsOf(prog *syntax.Prog) []hint {
	hints := make([]hint, len(prog.Inst))
	entered := make([]bool, len(prog.Inst))
	enter := func(pc uint32) {
		hints[pc].joins = entered[pc]
		entered[pc] = true
	}
	enter(uint32(prog.Start))
	for _, in := range prog.Inst {
		enter(in.Out)
		if in.Op == syntax.InstAlt || in.Op == syntax.InstAltMatch {
			enter(in.Arg)
		}
	}

	begun := make([]bool, len(prog.Inst))
	var first func(pc uint32) asciiSet
	first = func(pc uint32) asciiSet {
		if begun[pc] {
			return hints[pc].first
		}
		begun[pc] = true
		hints[pc].first = anyASCII // for a loop that comes back here without a rune
		var set asciiSet
		switch in := &prog.Inst[pc]; in.Op {
		case syntax.InstMatch:
			set = anyASCII
		case syntax.InstFail:
		case syntax.InstAlt, syntax.InstAltMatch:
			a, b := first(in.Out), first(in.Arg)
			set = asciiSet{a[0] | b[0], a[1] | b[1]}
		case syntax.InstCapture, syntax.InstEmptyWidth, syntax.InstNop:
			set = first(in.Out)
		default:
			for c := range byte(utf8.RuneSelf) {
				if step(in, []byte{c}, 0) > 0 {
					set[c>>6] |= 1 << (c & 63)
				}
			}
		}
		hints[pc].first = set
		return set
	}
	for pc := range prog.Inst {
		first(uint32(pc))
	}
	for pc, in := range prog.Inst {
		if body := &prog.Inst[in.Out]; in.Op == syntax.InstAlt && body.Op >= syntax.InstRune && int(body.Out) == pc {
			stay, leave := hints[in.Out].first, hints[in.Arg].first
			hints[pc].run = asciiSet{stay[0] &^ leave[0], stay[1] &^ leave[1]}
			hints[pc].joins = true // the run does not mark the body
		}
	}
	return hints
}
