package testfile

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// component is a source, channel or sink with its agent.
type component struct {
	agent string
	*topologies.Component
}

func (c component) id() string { return c.agent + "/" + c.Name }

func (c component) endpoint() Endpoint {
	return Endpoint{EndpointKind(c.Kind.Category), c.agent, c.Name}
}

// components lists those of t that are in one of the categories, without further instances of sinks.
func components(t *topologies.Topology, categories ...kinds.Category) []component {
	var out []component
	for _, a := range t.Agents {
		all := slices.Concat(a.Sources, a.Channels, a.Sinks)
		for i, c := range all {
			if c.Kind != nil && c.Of == "" && slices.Contains(categories, c.Kind.Category) {
				out = append(out, component{a.Name, &all[i]})
			}
		}
	}
	return out
}

func agentNames(t *topologies.Topology) []string {
	var names []string
	for _, a := range t.Agents {
		names = append(names, a.Name)
	}
	return names
}

// shortName is how a test file calls c.
func shortName(t *topologies.Topology, c component) string {
	if len(t.Agents) > 1 {
		return c.id()
	}
	return c.Name
}

// component finds the one that n names: "k1", "a1/k1" or "a1.k1".
func (r *reader) component(n *yaml.Node, category kinds.Category) (component, bool) {
	name, ok := r.text(n, string(category))
	if !ok || r.topology == nil {
		return component{}, false
	}
	return r.find(n, name, string(category), category)
}

func (r *reader) find(n *yaml.Node, name, what string, categories ...kinds.Category) (component, bool) {
	var found []component
	var names []string
	for _, c := range components(r.topology, kinds.Source, kinds.Channel, kinds.Sink) {
		if name == c.Name || name == c.id() || name == c.agent+"."+c.Name {
			found = append(found, c)
		}
		if slices.Contains(categories, c.Kind.Category) {
			names = append(names, shortName(r.topology, c))
		}
	}
	right := slices.DeleteFunc(slices.Clone(found), func(c component) bool { return !slices.Contains(categories, c.Kind.Category) })
	switch {
	case len(right) == 1:
		return right[0], true
	case len(right) > 1 && right[0].agent == right[1].agent:
		r.fail(n, "write "+name+".source or "+name+".sink", "%s is both a source and a sink", quoted(name))
	case len(right) > 1:
		r.fail(n, "write "+right[0].id()+" or "+right[1].id(), "several agents have a %s %s", what, quoted(name))
	case len(found) > 0:
		r.fail(n, suggest("", names, "use one of"), "%s is a %s, not a %s", quoted(name), found[0].Kind.Category, what)
	default:
		r.fail(n, suggest(name, names, "it has"), "the topology has no %s %s", what, quoted(name))
	}
	return component{}, false
}

// deadLetters finds the queue of the source or sink that n names.
func (r *reader) deadLetters(n *yaml.Node) Endpoint {
	name, ok := r.text(n, "deadLetters")
	if !ok || r.topology == nil {
		return Endpoint{Kind: DeadLetters}
	}
	categories := []kinds.Category{kinds.Source, kinds.Sink}
	for _, category := range categories {
		if short, ok := strings.CutSuffix(name, "."+string(category)); ok && !slices.Contains(agentNames(r.topology), short) {
			name, categories = short, []kinds.Category{category}
			break
		}
	}
	c, ok := r.find(n, name, "source or sink", categories...)
	if !ok {
		return Endpoint{Kind: DeadLetters}
	}
	if c.Kind.Category == kinds.Source {
		return Endpoint{DeadLetters, c.agent, c.Name + ".source"}
	}
	a, _ := r.topology.Agent(c.agent)
	for _, g := range a.Groups {
		if slices.Contains(g.Sinks, c.Name) { // a group has one queue
			return Endpoint{DeadLetters, c.agent, g.Sinks[0]}
		}
	}
	return Endpoint{DeadLetters, c.agent, c.Name}
}

// entry reads where o's events are sent: "source", "topic", or else the only source.
func (r *reader) entry(o *object, what string) Endpoint {
	switch r.oneOf(o, what, "source", "topic") {
	case "topic":
		return r.topic(o.get("topic"), false)
	case "source":
		if c, ok := r.component(o.get("source"), kinds.Source); ok {
			return c.endpoint()
		}
	default:
		if r.topology == nil {
			break
		}
		sources := components(r.topology, kinds.Source)
		if len(sources) == 1 {
			return sources[0].endpoint()
		}
		hint := "add topic: NAME"
		if len(sources) > 0 {
			hint = "add source: " + shortName(r.topology, sources[0]) + ", or another source or topic"
		}
		r.fail(o.node, hint, "%s does not say where its events go", what)
	}
	return Endpoint{}
}

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// topic reads the name of a topic that events arrive at, or else are sent to.
func (r *reader) topic(n *yaml.Node, arrives bool) Endpoint {
	name, ok := r.text(n, "topic")
	switch {
	case !ok:
	case !topicName.MatchString(name):
		r.fail(n, "use at most 249 letters, digits, dots, hyphens and underscores", "a topic cannot be called %s", quoted(name))
	case r.topology != nil:
		use := topicsOf(r.topology)
		_, misspelt := topologies.Nearest(name, use.names)
		possible := use.readsPattern
		if arrives {
			possible = use.writesPattern || use.writesByHeader && !misspelt
		}
		if !possible && !slices.Contains(use.names, name) {
			r.fail(n, suggest(name, use.names, "it has"), "the topology has no topic %s", quoted(name))
		}
	}
	return Endpoint{Kind: Topic, Name: name}
}

// UnnamedTopics lists where test expects nothing at a topic that neither the topology nor an
// event of the file names. A header or an escape may choose any topic, so a misspelt one would pass.
func (f *File) UnnamedTopics(test *Test) []Output {
	use := topicsOf(f.Topology)
	names, values := use.names, []string{""}
	for _, c := range components(f.Topology, kinds.Source) {
		for name, v := range c.Settings.Values() {
			if strings.HasSuffix(name, ".value") || strings.Contains(name, "headers.") {
				values = append(values, v.Text)
			}
		}
	}
	for _, t := range f.Tests {
		for _, o := range t.Expect {
			if o.At.Kind == Topic && len(o.Events) > 0 {
				names = append(names, o.At.Name)
			}
		}
		for _, in := range t.Given {
			for _, e := range in.Events {
				values = slices.AppendSeq(values, maps.Values(e.Headers))
			}
		}
	}
	for _, v := range values {
		names = append(names, v)
		for _, pattern := range use.patterns {
			names = append(names, headerEscape.ReplaceAllLiteralString(pattern, v))
		}
	}
	return slices.DeleteFunc(slices.Clone(test.Expect), func(o Output) bool {
		return o.At.Kind != Topic || len(o.Events) > 0 || slices.Contains(names, o.At.Name)
	})
}

var headerEscape = regexp.MustCompile(`%\{[^}]*\}`)

// topicUse is what a topology says about topics.
type topicUse struct {
	names    []string // declared, read or written; sorted
	patterns []string // the sinks' topics with escapes
	// It may use other topics too: by a regular expression, by an escape in a sink's
	// topic, or by a header that overrides a sink's topic.
	readsPattern, writesPattern, writesByHeader bool
}

func topicsOf(t *topologies.Topology) topicUse {
	var use topicUse
	for _, topic := range t.Topics {
		use.names = append(use.names, topic.Name)
	}
	for _, c := range components(t, kinds.Source, kinds.Channel, kinds.Sink) {
		s := c.Settings.Afresh()
		switch {
		case c.Kind.Name != "kafka" && c.Kind.Name != "topic":
		case c.Kind.Category == kinds.Source:
			use.readsPattern = use.readsPattern || s.Has("kafka.topics.regex")
			use.names = append(use.names, strings.Fields(strings.ReplaceAll(s.String("kafka.topics"), ",", " "))...)
		case c.Kind.Category == kinds.Channel:
			use.names = append(use.names, channelTopic(c))
		case strings.Contains(s.String("kafka.topic"), "%"):
			use.writesPattern, use.patterns = true, append(use.patterns, s.String("kafka.topic"))
		default:
			use.writesByHeader = use.writesByHeader || s.Bool("allowTopicOverride")
			use.names = append(use.names, s.String("kafka.topic"))
		}
	}
	slices.Sort(use.names)
	use.names = slices.Compact(use.names)
	return use
}

// channelTopic is the topic of a kafka or topic channel, and "" for other channels.
func channelTopic(c component) string {
	switch c.Kind.Name {
	case "kafka":
		return c.Settings.Afresh().String("kafka.topic")
	case "topic":
		return c.Settings.Afresh().String("topic")
	}
	return ""
}
