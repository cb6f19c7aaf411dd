package topologies

import (
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// kafkaLoops warns of a Kafka sink that obeys the header in which a Kafka source names the topic
// that it reads. It is silent where an interceptor may change that header.
func (v *validator) kafkaLoops(a *Agent, sink *Component) {
	if len(sink.Channels) == 0 {
		return
	}
	channel, ok := a.Channel(sink.Channels[0])
	if !ok || channel.Kind.Has(kinds.KafkaClient) && !channel.Settings.Bool("parseAsFlumeEvent") {
		return // such a channel keeps no headers
	}
	for i := range a.Sources {
		source := &a.Sources[i]
		if source.Kind == nil || source.Kind.Name != "kafka" || !slices.Contains(source.Channels, channel.Name) {
			continue
		}
		header := source.Settings.String("topicHeader")
		obeyed := sink.Settings.Bool("allowTopicOverride") && sink.Settings.String("topicHeader") == header
		expanded := strings.TrimSpace(sink.Settings.String("kafka.topic")) == "%{"+header+"}"
		if !obeyed && !expanded || !shareServer(source, sink) || !topicHeaderReaches(source, header, channel.Name) {
			continue
		}
		f := v.add("SL0342", Warning, sink.place(sink.Settings.Written("kafka.topic")), 0,
			"events loop: sink %q writes them back to the topic that source %q reads, which the header %q names", sink.Name, source.Name, header)
		f.Hint = "set allowTopicOverride = false on the sink, or setTopicHeader = false on the source"
		if expanded {
			f.Hint = "give the sink another kafka.topic, and allowTopicOverride = false"
		}
		f.Flume = "loop too"
		f.Related = []Related{{Pos: source.place("type"), Text: "the source"}}
	}
}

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

// topicHeaderReaches reports whether events get into channel with their topic in header.
func topicHeaderReaches(source *Component, header, channel string) bool {
	if !source.Settings.Bool("setTopicHeader") || source.Settings.Has("header."+header) {
		return false
	}
	for _, part := range Parts(source.Kind, source.Settings.Values()) {
		s := NewSettings(part.Kind, part.Name, part.Values)
		switch {
		case part.Property.Category == kinds.Interceptor && mayChangeHeader(s, header):
			return false
		case part.Kind != nil && part.Kind.Name == "multiplexing" && !maySelect(source, s, header, channel):
			return false
		}
	}
	return true
}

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
