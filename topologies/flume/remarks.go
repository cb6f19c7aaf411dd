package flume

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/internal/redact"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// remarks looks at every property of an agent for what is read otherwise than
// its writer meant.
func (r *reader) remarks(a *agent) {
	look := func(e *entry, p *kinds.Property) {
		r.duplicate(a, e)
		r.inlineComment(a, e, p)
	}
	for _, word := range listNames {
		if e := a.lists[word]; e != nil {
			look(e, &kinds.Property{Type: kinds.List})
		}
		for _, c := range a.parts[word] {
			kind, ok := r.o.Kinds.Lookup(categories[word], c.get("type"))
			for _, s := range c.order {
				var p *kinds.Property
				if ok {
					p, _ = kind.Property(s.name)
				}
				if isExpression(c, s) {
					r.duplicate(a, s.entry)
					continue
				}
				look(s.entry, p)
			}
		}
	}
}

// isExpression reports whether s is an expression of an expr interceptor. In that language # is
// a loop's element, and // does begin a comment.
func isExpression(c *component, s *setting) bool {
	rest, ok := strings.CutPrefix(s.name, "interceptors.")
	name, property, _ := strings.Cut(rest, ".")
	return ok && strings.EqualFold(c.get("interceptors."+name+".type"), "expr") &&
		(property == "filter" || property == "body" || strings.HasPrefix(property, "headers."))
}

var categories = map[string]kinds.Category{
	"sources": kinds.Source, "sinks": kinds.Sink, "channels": kinds.Channel, "configfilters": kinds.ConfigFilter,
}

// duplicate remarks on a key that stands in a file twice.
func (r *reader) duplicate(a *agent, e *entry) {
	if e.earlier == nil {
		return
	}
	r.fault(a.name, "SL0105", topologies.Warning, e.name.span(), fmt.Sprintf("%q is set twice; the later value counts", e.name.s),
		"remove one of the lines", "use the later value too, silently",
		topologies.Related{Pos: e.earlier.key.pos(0), Text: "set here first"})
}

// inlineComment remarks on a value that ends in what looks like a comment.
func (r *reader) inlineComment(a *agent, e *entry, p *kinds.Property) {
	mark := textfile.Comment(e.name.s, e.text.s)
	if mark < 0 || e.substituted {
		return
	}
	effect := fmt.Sprintf("the value is %q", shorten(redact.Text(e.text.s)))
	if topologies.IsSecret(e.name.s) {
		effect = "it is a part of the value"
	}
	if p != nil {
		switch p.Type {
		case kinds.Bool:
			effect = "this is false"
		case kinds.Int, kinds.Long, kinds.Duration:
			effect = "this is not a number"
		case kinds.List:
			effect = "each of its words is a name"
		}
	}
	at := span{e.text.pos(mark), e.text.end(mark, len(e.text.s))}
	r.fault(a.name, "SL0106", topologies.Warning, at, fmt.Sprintf("%q: a comment does not end a value, so %s", e.name.s, effect),
		"put the comment on a line of its own", "take it as a part of the value too")
}

// shorten is s, cut to what fits into a message.
func shorten(s string) string {
	if r := []rune(strings.TrimSpace(s)); len(r) > 60 {
		return string(r[:60]) + "…"
	}
	return s
}
