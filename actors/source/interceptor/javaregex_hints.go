package interceptor

import (
	"regexp/syntax"
	"unicode/utf8"
)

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
