package jsonscan

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Step is one step of a path: an array index, or a member name if Index is negative.
type Step struct {
	Name  string
	Index int
}

// ParsePath reads a path such as user.id, items[0].sku or ['a.b'].c. JSONPath's leading $ is
// optional.
func ParsePath(path string) ([]Step, error) {
	rest := strings.TrimSpace(path)
	switch {
	case strings.HasPrefix(rest, "$.") || strings.HasPrefix(rest, "$["):
		rest = rest[1:]
	case !strings.HasPrefix(rest, "["):
		rest = "." + rest
	}
	var steps []Step
	for rest != "" {
		step, after, err := parseStep(rest)
		if err == nil && len(steps) == DepthMax {
			err = fmt.Errorf("it has more than %d steps", DepthMax)
		}
		if err != nil {
			return nil, fmt.Errorf("%q is not a field path: %w; write it like user.id, items[0].sku or ['a.b']", path, err)
		}
		steps, rest = append(steps, step), after
	}
	return steps, nil
}

// joinedMax is the longest path of which Spellings joins any steps. A longer one is joined whole or not at all.
const joinedMax = 6

// Spellings returns path, followed by the paths in which names are joined with dots: log.level is
// level within log, or else the member "log.level". Logs in the Elastic Common Schema have both forms.
func Spellings(path []Step) [][]Step {
	if len(path) < 2 {
		return [][]Step{path}
	}
	var nested, joined [][]Step
	for _, rest := range Spellings(path[1:]) {
		isPlain, isOneStep := len(rest) == len(path)-1, len(rest) == 1
		if len(path) <= joinedMax || isPlain {
			nested = append(nested, append([]Step{path[0]}, rest...))
		}
		if path[0].Index < 0 && rest[0].Index < 0 && (len(path) <= joinedMax || isOneStep) {
			joined = append(joined, append([]Step{{path[0].Name + "." + rest[0].Name, -1}}, rest[1:]...))
		}
	}
	return append(nested, joined...)
}

func parseStep(s string) (Step, string, error) {
	switch {
	case s[0] == '.':
		end := strings.IndexAny(s[1:], ".[") + 1
		if end == 0 {
			end = len(s)
		}
		if name := s[1:end]; name == "" || name == "*" {
			return Step{}, "", errors.New("a name is empty or a wildcard")
		}
		return Step{s[1:end], -1}, s[end:], nil
	case strings.HasPrefix(s, "['") || strings.HasPrefix(s, `["`):
		name, rest, ok := strings.Cut(s[2:], s[1:2]+"]")
		if !ok {
			return Step{}, "", errors.New("a quoted name is not closed")
		}
		return Step{name, -1}, rest, nil
	case s[0] == '[':
		digits, rest, ok := strings.Cut(s[1:], "]")
		index, err := strconv.Atoi(digits)
		if !ok || err != nil || index < 0 {
			return Step{}, "", errors.New("brackets hold neither an index nor a quoted name")
		}
		return Step{Index: index}, rest, nil
	}
	return Step{}, "", errors.New("a dot is missing after a bracket")
}

// node is a step in the tree of all paths that a Scanner looks for.
type node struct {
	Step
	children []*node
	field    int   // where the value goes, or -1
	below    []int // the fields of all descendants
}

func (n *node) member(name []byte) *node {
	for _, c := range n.children {
		if c.Index < 0 && c.Name == string(name) {
			return c
		}
	}
	return nil
}

func (n *node) element(index int) *node {
	for _, c := range n.children {
		if c.Index == index {
			return c
		}
	}
	return nil
}

func (n *node) child(step Step) *node {
	for _, c := range n.children {
		if c.Step == step {
			return c
		}
	}
	c := &node{Step: step, field: -1}
	n.children = append(n.children, c)
	return c
}

// The functions here take apart JSON that Valid has accepted, without allocating.

// Cursor steps through the items of an array, or the keys and values of an object.
type Cursor []byte

// Open returns a cursor in an array or object.
func Open(container []byte) Cursor { return container[1:] }

// Next returns the text of the next key or value, or nil at the end.
func (c *Cursor) Next() []byte {
	rest := *c
	for rest[0] <= ' ' || rest[0] == ',' || rest[0] == ':' {
		rest = rest[1:]
	}
	if rest[0] == ']' || rest[0] == '}' {
		return nil
	}
	end := valueEnd(rest)
	*c = rest[end:]
	return rest[:end]
}

// valueEnd is the length of the value at the start of text, which is inside a container.
func valueEnd(text []byte) int {
	switch text[0] {
	case '"':
		return StringEnd(text, 0)
	case '{', '[':
		for i, depth := 0, 0; ; i++ {
			switch text[i] {
			case '"':
				i = StringEnd(text, i) - 1
			case '{', '[':
				depth++
			case '}', ']':
				if depth--; depth == 0 {
					return i + 1
				}
			}
		}
	}
	for i := 1; ; i++ {
		if c := text[i]; c <= ' ' || c == ',' || c == ']' || c == '}' {
			return i
		}
	}
}

// AppendCompact is json.Compact without its second check, which takes most of its time.
func AppendCompact(dst, text []byte) []byte {
	dst = slices.Grow(dst, len(text))
	start := 0
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			i = StringEnd(text, i) - 1
		} else if text[i] <= ' ' {
			dst, start = append(dst, text[start:i]...), i+1
		}
	}
	return append(dst, text[start:]...)
}
