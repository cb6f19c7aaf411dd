package standin

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// component is one of the user's components, and what it becomes.
type component struct {
	topologies.Component
	r        *rewriter
	agent    *topologies.Agent
	category kinds.Category
	number   int

	values map[string]string // the properties that it runs with
	errs   []error
	source *Source
	sink   *Sink
	next   []*component // of other agents too: those that read what it writes
}

func (c *component) ref() Ref { return Ref{c.agent.Name, c.Name} }

func (c *component) title() string { return fmt.Sprintf("%s %s", c.category, c.ref()) }

func (c *component) is(kind string) bool { return c.Kind.Factory == nil && c.Kind.Name == kind }

func (c *component) rewrite() {
	switch c.category {
	case kinds.Source:
		c.values["channels"] = strings.Join(c.Channels, " ")
	case kinds.Sink:
		c.values["channel"], c.values["instances"] = strings.Join(c.Channels, " "), c.Instances.Text
	}
	rule, ok := ruleFor(c.Kind)
	if !ok {
		c.fail("type", "sluice test has no stand-in for %s; test a copy of the file with a built-in %s", c.Kind.Name, c.category)
		return
	}
	values := c.Settings.Values()
	kind := c.Kind
	if rule.swapped {
		// Only what every source or sink has: interceptors, selector, dead letters.
		kind = c.Kind.Set().Open(kinds.Kind{Category: c.category})
		maps.DeleteFunc(values, func(name string, _ topologies.Value) bool { return !commonName.MatchString(name) })
	}
	c.copy(kind, "", values)
	c.values["type"] = c.Kind.Name
	if c.HasGroup() && !c.agent.OwnGroups && c.Settings.Written(topologies.GroupProperty) == "" {
		c.values[topologies.GroupProperty] = c.Settings.String(topologies.GroupProperty) // the rewritten file is YAML
	}
	if rule.apply != nil {
		rule.apply(c)
	}
}

var commonName = regexp.MustCompile(`^(interceptors$|interceptors\.|selector\.|deadLetter\.)`)

// fileNamePart matches the properties that are joined to a directory.
var fileNamePart = regexp.MustCompile(`(?i)(prefix|suffix|extension)$`)

// copy takes over the values that the kind's StandIn allows, and those of the parts by their own.
func (c *component) copy(kind *kinds.Kind, prefix string, values map[string]topologies.Value) {
	for _, part := range topologies.Parts(kind, values) {
		if typ, written := values[part.Name]; c.copyPart(part.Kind, prefix+part.Prefix, part.Values) && written {
			c.values[prefix+part.Name] = typ.Text
		}
		delete(values, part.Name)
		for name := range part.Values {
			delete(values, part.Prefix+name)
		}
	}
	var dropped []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch v := values[name]; actionFor(kind, name) {
		case keep:
			if kind.Category != kinds.Interceptor && fileNamePart.MatchString(name) && slices.Contains(strings.Split(v.Text, "/"), "..") {
				c.fail(prefix+name, `%s has "..", which could lead out of the test's directory; name that directory in the path instead`, prefix+name)
			}
			if c.values[prefix+name] = v.Text; strings.Contains(v.Text, placeholder) {
				c.note(v.Key, prefix+name, "a placeholder for ${file:...}", true)
			}
		case drop, unlisted:
			dropped = append(dropped, prefix+name)
		case skip:
		}
	}
	if len(dropped) > 0 {
		c.note(c.pos(dropped[0]), strings.Join(dropped, ", "), "left out", false)
	}
}

// copyPart is copy for an interceptor, a serializer and so on. It is false if the part is left out.
func (c *component) copyPart(kind *kinds.Kind, prefix string, values map[string]topologies.Value) bool {
	if kind == nil {
		return false
	}
	if rule, ok := ruleFor(kind); ok {
		if !rule.swapped { // or else the rule of its component does it
			c.copy(kind, prefix, maps.Clone(values))
			if typ, ok := values["type"]; ok {
				c.values[prefix+"type"] = typ.Text
			}
			if rule.applyPart != nil {
				rule.applyPart(c, prefix)
			}
		}
		return !rule.swapped
	}
	if _, java := javaclass.Of(kind); !java {
		c.fail(prefix+"type", "sluice test has no stand-in for the %s %s", kind.Category, kind.Name)
		return false
	}
	if !c.r.AllowJava {
		c.fail(prefix+"type", "the %s %s is your own code, and sluice test cannot keep it away from production; "+
			"run it as it is with --allow-java and --classpath, or replace it with a built-in one (for an interceptor, a mapping file does that: docs/pipelines/interceptors.md)", kind.Category, kind.Name)
		return false
	}
	for name, v := range values {
		c.values[prefix+name] = v.Text
	}
	c.note(c.pos(prefix+"type"), fmt.Sprintf("%s %s", kind.Category, kind.Name), "nothing: your own code runs, and reaches whatever it names", false)
	return true
}

func (c *component) pos(property string) topologies.Pos {
	if v, ok := c.Settings.Value(c.Settings.Written(property)); ok {
		return v.Key
	}
	return c.Pos
}

func (c *component) fail(property, format string, args ...any) {
	c.errs = append(c.errs, fmt.Errorf("%s: %s: %s", c.pos(property), c.title(), topologies.Redact(fmt.Sprintf(format, args...))))
}

// ok records err, and is true if there is none.
func (c *component) ok(err error) bool {
	if err != nil {
		c.fail("type", "cannot start its stand-in: %v", err)
	}
	return err == nil
}

func (c *component) note(at topologies.Pos, what, with string, untested bool) {
	c.r.out.Replacements = append(c.r.out.Replacements, Replacement{c.title(), at, topologies.Redact(what), with, untested})
}

// shown is "property = value" as a report may show it.
func (c *component) shown(property string) string {
	if written := c.Settings.Written(property); written != "" {
		v, _ := c.Settings.Value(written)
		return written + " = " + v.Shown()
	}
	return strings.TrimSuffix(property+" = "+c.Settings.String(property), " = ")
}

// moved reports an address or path that has a local stand-in.
func (c *component) moved(property, with string) {
	c.note(c.pos(property), c.shown(property), with, false)
}

// changed reports a property whose effect the test does not cover.
func (c *component) changed(property, with string) {
	c.note(c.pos(property), c.shown(property), with, true)
}

// remove takes properties out. A name that ends in a dot stands for all that begin with it.
func (c *component) remove(names ...string) {
	maps.DeleteFunc(c.values, func(have, _ string) bool { return isAmong(have, names) })
}

var notInName = regexp.MustCompile(`[^\w.-]+`)

// dir makes a directory of this component, and returns its path. elem cannot lead out of it.
func (c *component) dir(elem string) string {
	name := fmt.Sprintf("%d-%.100s", c.number, notInName.ReplaceAllString(c.ref().String(), "_"))
	dir := below(filepath.Join(c.r.Dir, "files", name), elem)
	c.ok(os.MkdirAll(dir, 0o700))
	return dir
}

// below is path as if root were the root of the file system.
func below(root, path string) string { return filepath.Join(root, filepath.Clean("/"+path)) }

// part is the name of the built-in kind that a Class property chooses, or "".
func (c *component) part(category kinds.Category, property string) string {
	if kind, ok := kinds.Lookup(category, strings.TrimSpace(c.Settings.String(property))); ok {
		return kind.Name
	}
	return ""
}

// encoder converts bodies to the character set that property names.
func (c *component) encoder(property string) func(string) []byte {
	charset, err := charsets.Lookup(c.Settings.String(property))
	if err != nil || charset.UTF8() { // the node reports a wrong name
		return func(text string) []byte { return []byte(text) }
	}
	return func(text string) []byte { return charset.Fixed().Encode(nil, []byte(text)) }
}

// batchMax is the default batch size of most kinds.
const batchMax = 100

// batchSize is the largest batch, up to batchMax, that the component's channels take at once.
func (c *component) batchSize() int {
	size := batchMax
	for _, channel := range c.agent.Channels {
		if s := channel.Settings.Afresh(); slices.Contains(c.Channels, channel.Name) {
			for _, property := range []string{"transactionCapacity", "capacity"} {
				if n := s.Int(property); n > 0 {
					size = min(size, n)
				}
			}
		}
	}
	return size
}

// swappedBatchSize is the user's batch size, for the kind that takes the component's place.
func (c *component) swappedBatchSize() string {
	if c.Kind.BatchProperty != "" {
		if n := c.Settings.Int(c.Kind.BatchProperty); n > 0 {
			return strconv.Itoa(n)
		}
	}
	return strconv.Itoa(c.batchSize())
}

// restoreHeader gives a header its value in production before the user's interceptors see it.
func (c *component) restoreHeader(header, expression string) {
	const name = "sluice-test"
	c.values["interceptors"] = strings.TrimSpace(name + " " + c.values["interceptors"])
	c.values["interceptors."+name+".type"] = "expr"
	c.values["interceptors."+name+".headers."+header] = expression
}

// downstream lists the components that events can pass from c on, c included.
func (c *component) downstream() []*component {
	all := []*component{c}
	for i := 0; i < len(all); i++ {
		for _, other := range c.r.components {
			if all[i].feeds(other) && !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all
}

func (c *component) feeds(other *component) bool {
	switch {
	case slices.Contains(c.next, other):
		return true
	case c.agent != other.agent:
		return false
	case c.category == kinds.Source && other.category == kinds.Channel:
		return slices.Contains(c.Channels, other.Name)
	}
	return c.category == kinds.Channel && other.category == kinds.Sink && slices.Contains(other.Channels, c.Name)
}

// feed gives the component its producer. batch bounds the events of one call; 0 is no limit.
func (c *component) feed(f producer, batch int, acknowledges, rereads bool) {
	c.source = &Source{Ref: c.ref(), Kind: c.Kind.Name, Acknowledges: acknowledges, Rereads: rereads, producer: f, batch: batch}
	c.onClose(f.close)
}

func (c *component) collect(from collector) {
	c.sink = &Sink{Ref: c.ref(), Kind: c.Kind.Name, collector: from}
	for _, other := range c.agent.Sinks {
		if c.category == kinds.Sink && other.Of == c.Name {
			c.sink.Instances = append(c.sink.Instances, other.Name)
		}
	}
}

func (c *component) wantsHeaders() bool { return slices.ContainsFunc(c.r.Headers, c.ref().is) }

func (c *component) onClose(closer func() error) { c.r.out.closers = append(c.r.out.closers, closer) }

// schemas returns the declared schemas in their order, except those that need production's registry.
func (r *rewriter) schemas() (*yaml.Node, error) {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, s := range r.out.Original.Schemas {
		references, complete := map[string]string{}, true
		for name, subject := range s.References {
			references[name], complete = subject.Text, complete && slices.Contains(r.out.Subjects, subject.Text)
		}
		if !complete {
			r.out.Replacements = append(r.out.Replacements, Replacement{"schema " + s.Subject, s.Pos, "a reference to an undeclared subject", "not registered", true})
			continue
		}
		var entry yaml.Node
		if err := entry.Encode(object{s.Subject: struct {
			Values     map[string]string `yaml:",inline"`
			References map[string]string `yaml:",omitempty"`
		}{literal(map[string]string{"type": s.Type.Text, "schema": s.Text.Text}), literal(references)}}); err != nil {
			return nil, err
		}
		out.Content, r.out.Subjects = append(out.Content, entry.Content...), append(r.out.Subjects, s.Subject)
	}
	return out, nil
}

// topicConfigs turns schema validation off where no record could pass it.
func (r *rewriter) topicConfigs(t topologies.Topic) map[string]string {
	configs := map[string]string{}
	for name, v := range t.Configs {
		configs[name] = v.Text
	}
	possible := func(rule schema.Rule, suffix string) bool {
		return !rule.On || rule.ByRecord && len(r.out.Subjects) > 0 || slices.Contains(r.out.Subjects, t.Name+suffix)
	}
	if rules := schema.ParseRules(configs); !possible(rules.Key, "-key") || !possible(rules.Value, "-value") {
		maps.DeleteFunc(configs, func(name, _ string) bool {
			return strings.Contains(name, "schema.") && strings.HasSuffix(name, ".validation")
		})
		r.out.Replacements = append(r.out.Replacements, Replacement{"topic " + t.Name, t.Pos, "schema validation", "none, since its subjects are not declared", true})
	}
	return configs
}
