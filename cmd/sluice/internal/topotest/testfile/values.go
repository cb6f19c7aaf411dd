package testfile

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
)

const quoteHint = "put the text in single quotes"

// decoder turns YAML nodes into values and collects the errors. Its methods take nil
// for a value that is absent or already reported, and then return the default.
type decoder struct {
	file   string
	errors []Error
	// values and bytes count what was read, with all that aliases repeat.
	values, bytes int
	exhausted     bool
}

func (d *decoder) pos(n *yaml.Node) topologies.Pos {
	return topologies.Pos{File: d.file, Line: n.Line, Column: n.Column}
}

func (d *decoder) fail(n *yaml.Node, hint, format string, args ...any) {
	// Once reading has stopped, all that follows would seem to be missing.
	if !d.exhausted {
		d.errors = append(d.errors, Error{d.pos(n), fmt.Sprintf(format, args...), hint})
	}
}

// visit resolves an alias and charges the value to the file's limits.
func (d *decoder) visit(n *yaml.Node) *yaml.Node {
	at := n
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	d.values, d.bytes = d.values+1, d.bytes+len(n.Value)
	if d.values > valuesMax || d.bytes > expandedMax {
		d.fail(at, "split the file", "the file has more than %d values or %d MiB, counting what aliases repeat", valuesMax, expandedMax>>20)
		d.exhausted = true
		return nil
	}
	return n
}

// object is a YAML mapping.
type object struct {
	node         *yaml.Node
	order        []string
	keys, values map[string]*yaml.Node
	// misspelt are the keys that an unknown key was taken for. They are not reported as missing.
	misspelt map[string]bool
}

func (o *object) get(key string) *yaml.Node { return o.values[key] }

// has reports whether key is written, even if wrongly.
func (o *object) has(key string) bool { return o.keys[key] != nil || o.misspelt[key] }

// at is where to report an error about key.
func (o *object) at(key string) *yaml.Node {
	if n := o.keys[key]; n != nil {
		return n
	}
	return o.node
}

// object reads a mapping with the known keys; without any, all keys are allowed.
// It returns nil if n is no mapping.
func (d *decoder) object(n *yaml.Node, what string, known ...string) *object {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		hint := "write name: value, with a space after the colon"
		if len(known) > 0 {
			hint += "; its keys are " + strings.Join(known, ", ")
		}
		d.fail(n, hint, "%s must be a mapping", what)
		return nil
	}
	o := &object{node: n, keys: map[string]*yaml.Node{}, values: map[string]*yaml.Node{}, misspelt: map[string]bool{}}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := d.visit(pair[0]), d.visit(pair[1])
		switch {
		case key == nil || value == nil:
			return nil
		case key.Kind != yaml.ScalarNode:
			d.fail(key, quoteHint, "a key in %s must be text", what)
		case key.Tag == "!!merge":
			d.fail(key, "write the lines out, or alias a whole value", "merge keys (<<) are not supported")
		case o.keys[key.Value] != nil:
			d.fail(key, "remove one, or start a new list item with -", "%s appears twice in %s, first in line %d", quoted(key.Value), what, o.keys[key.Value].Line)
		case len(known) > 0 && !slices.Contains(known, key.Value):
			d.unknownKey(o, key, what, known)
		case value.Tag == "!!null":
			o.keys[key.Value] = key
			d.fail(key, `give it one, or remove it; an empty list is [], and text such as null or "" needs quotes`, "%s has no value", quoted(key.Value))
		default:
			o.order = append(o.order, key.Value)
			o.keys[key.Value], o.values[key.Value] = key, value
		}
	}
	return o
}

// synonyms are words that people write for a key, and that are too far for Nearest.
var synonyms = map[string]string{
	"behaviour": "given", "input": "given", "inputs": "given", "expected": "expect", "expectations": "expect",
	"kind": "fault", "type": "fault", "duration": "for", "for": "duration", "dlq": "deadLetters", "value": "body",
	"conf": "topology", "config": "topology", "duplicated": "duplicates", "matches": "regex", "pattern": "regex",
}

func (d *decoder) unknownKey(o *object, key *yaml.Node, what string, known []string) {
	word, _, glued := strings.Cut(key.Value, ":")
	hint := suggest(key.Value, known, "its keys are")
	near, ok := topologies.Nearest(key.Value, known)
	switch {
	case glued && slices.Contains(known, word):
		near, hint = word, "put a space after the colon"
	case !ok && slices.Contains(known, synonyms[key.Value]):
		near = synonyms[key.Value]
		hint = fmt.Sprintf("did you mean %q?", near)
	case !ok && key.Style&yaml.DoubleQuotedStyle != 0 && slices.Contains(known, "body"):
		near, hint = "body", "if this is a JSON body, put all of it in single quotes"
	}
	o.misspelt[near] = true
	d.fail(key, hint, "unknown key %s in %s", quoted(key.Value), what)
}

// suggest is the hint for a word that is none of choices.
func suggest(word string, choices []string, intro string) string {
	if at, name := textfile.Invisible(word); at >= 0 {
		return "it has the invisible character " + name + "; retype it"
	}
	if near, ok := topologies.Nearest(word, choices); ok {
		return fmt.Sprintf("did you mean %q?", near)
	}
	if len(choices) == 0 {
		return "the topology has none"
	}
	if len(choices) > choicesMax {
		choices = append(choices[:choicesMax:choicesMax], "…")
	}
	return intro + " " + strings.Join(choices, ", ")
}

// quoted shows the user's text in a message.
func quoted(s string) string { return fmt.Sprintf("%.60q", topologies.Redact(s)) }

// require reports a missing key, and returns its value.
func (d *decoder) require(o *object, what, key, example string) *yaml.Node {
	if !o.has(key) {
		d.fail(o.node, fmt.Sprintf("add it, as in %s: %s", key, example), "%s has no %q", what, key)
	}
	return o.get(key)
}

// list reads a sequence. A single value stands for a list of one.
func (d *decoder) list(n *yaml.Node, what string, most int) []*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}
	if len(n.Content) > most {
		d.fail(n.Content[most], "use fewer", "%d %s are too many; the limit is %d", len(n.Content), what, most)
	}
	var items []*yaml.Node
	for _, item := range n.Content[:min(len(n.Content), most)] {
		switch value := d.visit(item); {
		case value == nil:
			return items
		case value.Tag == "!!null":
			d.fail(item, `remove it; text such as null or "" needs quotes`, "an item of %s is empty", what)
		default:
			items = append(items, value)
		}
	}
	return items
}

func isEmptyList(n *yaml.Node) bool {
	return n != nil && n.Kind == yaml.SequenceNode && len(n.Content) == 0
}

// text reads a scalar as it is written: 007 and no stay text.
func (d *decoder) text(n *yaml.Node, what string) (string, bool) {
	switch {
	case n == nil:
	case n.Kind != yaml.ScalarNode:
		d.fail(n, "if it starts with { or [, or has a colon, "+quoteHint, "%s must be text", what)
	case n.Tag == "!!binary":
		raw, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(n.Value), ""))
		if err == nil {
			return string(raw), true
		}
		d.fail(n, "!!binary takes base64", "%s: %v", what, err)
	case !strings.HasPrefix(n.Tag, "!!"):
		d.fail(n, quoteHint, "%s starts with !, which YAML takes for a tag", what)
	default:
		return n.Value, true
	}
	return "", false
}

// texts reads a mapping of names to text.
func (d *decoder) texts(n *yaml.Node, what string) map[string]string {
	o := d.object(n, what)
	if o == nil {
		return nil
	}
	out := map[string]string{}
	for _, name := range o.order {
		out[name], _ = d.text(o.get(name), quoted(name))
	}
	return out
}

// choice reads one of choices; it returns "" otherwise.
func (d *decoder) choice(n *yaml.Node, what string, choices ...string) string {
	s, ok := d.text(n, what)
	if ok && !slices.Contains(choices, s) {
		d.fail(n, suggest(s, choices, "use one of"), "%s cannot be %s", what, quoted(s))
		return ""
	}
	return s
}

func (d *decoder) boolean(n *yaml.Node, what string) bool {
	s, ok := d.text(n, what)
	if ok && !strings.EqualFold(s, "true") && !strings.EqualFold(s, "false") {
		d.fail(n, "write true or false", "%s cannot be %s", what, quoted(s))
	}
	return strings.EqualFold(s, "true")
}

func (d *decoder) integer(n *yaml.Node, what string, least, most, otherwise int) int {
	s, ok := d.text(n, what)
	if !ok {
		return otherwise
	}
	v, err := strconv.Atoi(s)
	if err != nil || v < least || v > most {
		d.fail(n, fmt.Sprintf("use a whole number from %d to %d, without separators or a unit", least, most), "%s cannot be %s", what, quoted(s))
		return otherwise
	}
	return v
}

// duration reads a duration within bounds; ok is false if there is none.
func (d *decoder) duration(n *yaml.Node, what string, least, most time.Duration) (v time.Duration, ok bool) {
	s, ok := d.text(n, what)
	if !ok {
		return 0, false
	}
	v, err := time.ParseDuration(s)
	switch {
	case err != nil:
		d.fail(n, "write a number and a unit, as in 500ms, 10s or 2m", "%s is not a duration: %s", what, quoted(s))
	case v < least || v > most:
		d.fail(n, fmt.Sprintf("use %v to %v", chaos.Duration(least), chaos.Duration(most)), "%s cannot be %s", what, quoted(s))
	default:
		return v, true
	}
	return 0, false
}

// oneOf finds which of keys o has, and reports it if there are several.
func (d *decoder) oneOf(o *object, what string, keys ...string) string {
	found := ""
	for _, key := range keys {
		if !o.has(key) {
			continue
		}
		if found != "" {
			d.fail(o.at(key), "keep one of them", "%s has both %q and %q", what, found, key)
			break
		}
		found = key
	}
	return found
}
