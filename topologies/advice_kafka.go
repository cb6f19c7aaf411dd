package topologies

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// ownCluster says whether bootstrap servers are those of the cluster that runs an agent.
type ownCluster func(servers string) bool

// namesThisNode is the ownCluster of a file that runs nowhere yet.
func namesThisNode(servers string) bool { return strings.Contains(servers, "this-node:") }

func (own ownCluster) has(c *Component) bool {
	return own(c.Settings.String("kafka.bootstrap.servers"))
}

// same reports whether two Kafka clients are known to use one cluster.
func (own ownCluster) same(a, b *Component) bool {
	return shareServer(a, b) || own.has(a) && own.has(b)
}

// kafkaInput is a component that reads topics of the cluster that a sink writes to.
type kafkaInput struct {
	*Component
	topics []string // that it reads; with a pattern, examples
	reads  func(topic string) bool
	header string // in which its events name their topic when they reach the sink; "" if they may not
	// steered says that an interceptor or selector may keep an event from the sink, or send it elsewhere.
	steered bool
}

// CheckKafkaLoops finds the loops that Validate cannot: own says which bootstrap servers are those
// of the cluster that runs a.
func CheckKafkaLoops(a *Agent, own func(servers string) bool) error {
	v := &validator{a: a}
	for i := range a.Sinks {
		if sink := &a.Sinks[i]; sink.Kind != nil && sink.Kind.Name == "kafka" {
			v.kafkaLoops(a, sink, own)
		}
	}
	for i := range a.Sources {
		if source := &a.Sources[i]; source.Kind != nil && source.Kind.Name == "kafka" {
			v.kafkaChannelLoops(a, source, own)
		}
	}
	for _, f := range v.faults {
		if f.Severity == Error {
			return fmt.Errorf("%s: %s; %s", f.Code, f.Message, f.Hint)
		}
	}
	return nil
}

// kafkaLoops refuses a Kafka sink that writes into its own input. It only warns where something
// may break the loop, and under --compat flume.
func (v *validator) kafkaLoops(a *Agent, sink *Component, own ownCluster) {
	s := sink.Settings
	for _, in := range kafkaInputs(a, sink, own) {
		// As in the sink, which ignores a reader's header unless one of these holds.
		mirrors := s.Has("allowTopicOverride") || s.Written("kafka.topic") == "" || a.Compat && in.Kind.Name != "topic"
		obeyed := mirrors && in.header != "" && s.Bool("allowTopicOverride") && s.String("topicHeader") == in.header
		target := func(topic string) string {
			if obeyed {
				return topic
			}
			return strings.ReplaceAll(strings.TrimSpace(s.String("kafka.topic")), "%{"+in.header+"}", topic)
		}
		loops := func(topic string) bool { return in.reads(target(topic)) && in.reads(target(target(topic))) }
		if !slices.ContainsFunc(in.topics, loops) {
			continue
		}
		f := v.loop(a, sink, in)
		if obeyed {
			f.Hint += ", and allowTopicOverride = false"
		}
	}
}

// kafkaChannelLoops is kafkaLoops for a Kafka source that reads the topic of its Kafka channel.
func (v *validator) kafkaChannelLoops(a *Agent, source *Component, own ownCluster) {
	for _, name := range source.Channels {
		channel, ok := a.Channel(name)
		if !ok || channel.Kind == nil || !channel.Kind.Has(kinds.KafkaClient) || !own.same(source, channel) {
			continue
		}
		if in, reaches := sourceInput(source, name); reaches && in.reads(channel.Settings.String("kafka.topic")) {
			v.loop(a, channel, in)
		}
	}
}

func (v *validator) loop(a *Agent, writer *Component, in kafkaInput) *Fault {
	severity := Error
	if in.steered || a.Compat {
		severity = Warning
	}
	f := v.add("SL0342", severity, writer.place(writer.Settings.Written("kafka.topic")), 0,
		"events loop: %s %q writes them back into what %s %q reads", writer.Kind.Category, writer.Name, in.Kind.Category, in.Name)
	f.Hint = fmt.Sprintf("give the %s a kafka.topic that is not read", writer.Kind.Category)
	f.Flume = "loop too"
	f.Related = []Related{{Pos: in.place("type"), Text: "the " + string(in.Kind.Category)}}
	return f
}

// kafkaInputs lists what brings sink records of the cluster that it writes to.
func kafkaInputs(a *Agent, sink *Component, own ownCluster) (inputs []kafkaInput) {
	if len(sink.Channels) == 0 {
		return nil
	}
	channel, ok := a.Channel(sink.Channels[0])
	if !ok || channel.Kind == nil {
		return nil
	}
	isKafka := channel.Kind.Has(kinds.KafkaClient)
	switch topic := strings.TrimSpace(channel.Settings.String("topic")); {
	case isKafka && own.same(channel, sink):
		inputs = append(inputs, readsTopics(channel, commaList(channel.Settings.String("kafka.topic"))))
	case channel.Kind.Name == "topic" && own.has(sink):
		in := readsTopics(channel, []string{topic})
		if topicpattern.Is(topic) {
			in = readsPattern(channel, topic)
		}
		in.header = "topic"
		inputs = append(inputs, in)
	}
	for i := range a.Sources {
		source := &a.Sources[i]
		if source.Kind == nil || source.Kind.Name != "kafka" || !slices.Contains(source.Channels, channel.Name) || !own.same(source, sink) {
			continue
		}
		in, reaches := sourceInput(source, channel.Name)
		if isKafka && !channel.Settings.Bool("parseAsFlumeEvent") {
			in.header = "" // such a channel keeps no event headers
		}
		if reaches {
			inputs = append(inputs, in)
		}
	}
	return inputs
}

func readsTopics(c *Component, topics []string) kafkaInput {
	return kafkaInput{Component: c, topics: topics, reads: func(topic string) bool { return slices.Contains(topics, topic) }}
}

// readsPattern finds no loop with a pattern that only Java understands.
func readsPattern(c *Component, pattern string) kafkaInput {
	whole, err := regexp.Compile("^(?:" + pattern + ")$")
	start, startErr := regexp.Compile(strings.TrimPrefix(pattern, "^"))
	if err != nil || startErr != nil {
		return readsTopics(c, nil)
	}
	prefix, _ := start.LiteralPrefix()
	reads := func(topic string) bool { return !strings.Contains(topic, "%") && whole.MatchString(topic) }
	return kafkaInput{Component: c, topics: []string{prefix + "a", prefix + "1", prefix}, reads: reads}
}

// sourceInput describes a Kafka source, and reports whether its events can get into channel.
func sourceInput(source *Component, channel string) (in kafkaInput, reaches bool) {
	s := source.Settings
	in = readsTopics(source, commaList(s.String("kafka.topics")))
	if pattern := s.String("kafka.topics.regex"); pattern != "" {
		in = readsPattern(source, pattern)
	}
	header := s.String("topicHeader")
	named := s.Bool("setTopicHeader") && !s.Has("header."+header)
	in.steered = !named && (s.Has("interceptors") || len(s.Keys("header.")) > 0 || s.Bool("useFlumeEventFormat"))
	for _, nested := range Parts(source.Kind, s.Values()) {
		own := NewSettings(nested.Kind, nested.Name, nested.Values)
		switch {
		case nested.Property.Category == kinds.Interceptor && mayChangeHeader(own, header):
			named, in.steered = false, true
		case nested.Property.Category == kinds.Interceptor:
			in.steered = in.steered || !slices.Contains(stampers, nested.Kind.Name)
		case nested.Kind != nil && nested.Kind.Name == "multiplexing" && !maySelect(source, own, header, channel):
			return in, false
		case nested.Property.Category == kinds.Selector:
			in.steered = in.steered || nested.Kind == nil || nested.Kind.Name != "replicating"
		}
	}
	if named {
		in.header = header
	}
	return in, true
}

// stampers are the interceptors that drop no event.
var stampers = []string{"static", "timestamp", "host", "uuid", "remove_header"}

func shareServer(a, b *Component) bool {
	servers := bootstrapServers(a)
	return slices.ContainsFunc(bootstrapServers(b), func(s string) bool { return slices.Contains(servers, s) })
}

// bootstrapServers returns each server of c in one spelling.
func bootstrapServers(c *Component) (servers []string) {
	for _, server := range commaList(strings.ToLower(c.Settings.String("kafka.bootstrap.servers"))) {
		if _, address, ok := strings.Cut(server, "://"); ok {
			server = address
		}
		if host, port, err := net.SplitHostPort(server); err == nil && slices.Contains([]string{"", "127.0.0.1", "::1"}, host) {
			server = "localhost:" + port
		}
		servers = append(servers, server)
	}
	return servers
}

func commaList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// mayChangeHeader reports whether an interceptor may replace or remove a header that is set.
func mayChangeHeader(s Settings, header string) bool {
	if s.Kind() == nil || s.Kind().Factory != nil {
		return true
	}
	replaces := !s.Bool("preserveExisting")
	switch s.Kind().Name {
	case "regex_filter", "search_replace":
		return false
	case "static":
		return replaces && s.String("key") == header
	case "timestamp", "uuid":
		return replaces && s.String("headerName") == header
	case "host":
		return replaces && s.String("hostHeader") == header
	case "json", "expr":
		return replaces && s.Has("headers."+header)
	case "parse":
		return header == "parseError" || replaces && header == "timestamp"
	case "redact":
		return slices.Contains(s.List("headers"), header)
	case "regex_extractor":
		return slices.ContainsFunc(s.List("serializers"), func(name string) bool { return s.String("serializers."+name+".name") == header })
	case "remove_header":
		separator, err := regexp.Compile(s.String("fromListSeparator"))
		listed := err != nil || slices.Contains(separator.Split(s.String("fromList"), -1), header)
		matches, err := regexp.MatchString("^(?:"+s.String("matching")+")$", header)
		return s.String("withName") == header || listed || matches || err != nil
	}
	return true
}

// maySelect reports whether a multiplexing selector may put an event of source into channel.
func maySelect(source *Component, selector Settings, topicHeader, channel string) bool {
	// The empty value stands for all that have no mapping.
	values := slices.Concat(selector.Keys("mapping."), selector.Keys("optional."), []string{""})
	if selector.String("header") == topicHeader && source.Settings.String("kafka.topics.regex") == "" {
		values = commaList(source.Settings.String("kafka.topics"))
	}
	return slices.ContainsFunc(values, func(value string) bool {
		required := selector.List("mapping." + value)
		if len(required) == 0 {
			required = selector.List("default")
		}
		return slices.Contains(required, channel) || slices.Contains(selector.List("optional."+value), channel)
	})
}
