package scaffold

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// marker is the {{id}} of the behaviour test's event.
	marker = "first-event"
	// hopsMax ends a route that runs in a circle.
	hopsMax = 8
)

// arrival is an event at the end of its route.
type arrival struct {
	// sinks share the events, so that one of them gets this one. Without any, it ends in topic.
	sinks []component
	topic string
	standin.Event
	// exact is false if the body may not be the predicted one.
	exact bool
}

// outcome is what becomes of one event.
type outcome struct {
	arrivals []arrival
	// stopped names what dropped or rejected the event, if anything did.
	stopped string
	// refused says that a sink makes a dead letter of it, though others may take it.
	refused bool
	// java says that a Java class is on the route. It is taken to change nothing.
	java bool
	// volatile are the channels on the route that a crash empties.
	volatile []string
}

// usable reports whether the event arrives and can be recognised.
func (o outcome) usable() bool {
	return len(o.arrivals) > 0 && !o.refused && !slices.ContainsFunc(o.arrivals, func(a arrival) bool { return !strings.Contains(a.Body, marker) })
}

// fill makes the behaviour test's event from a template.
func fill(template standin.Event) standin.Event {
	load := testfile.Load{Body: template.Body, Headers: template.Headers}
	body, headers := load.Event(marker, 0, 0, time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC))
	return standin.Event{Body: body, Headers: headers}
}

func (g graph) predict(from entry, template standin.Event) (o outcome) {
	a := arrival{Event: fill(template), exact: true}
	if from.source == nil {
		a.topic = from.name
		return outcome{arrivals: []arrival{a}}
	}
	o.arrivals = g.enter(&o, g.reader(from.source), a, 0)
	return o
}

// enter follows an event from a source, or from a channel that reads a topic.
func (g graph) enter(o *outcome, c component, a arrival, hops int) (ends []arrival) {
	if hops > hopsMax {
		return nil
	}
	if c.Kind.Category == kinds.Channel {
		return g.deliver(o, c, a, hops)
	}
	a.Headers = withSourceHeaders(c, a.Headers)
	// A syslog source can keep its message's header in the body.
	a.exact = a.exact && slices.Contains([]string{"", "none", "false"}, strings.ToLower(c.setting("keepFields")))
	for _, p := range c.parts(kinds.Interceptor) {
		if p.Kind.Factory != nil {
			o.java, a.exact = true, false
			continue
		}
		before, passed := a.Body, false
		if a.Event, passed = intercept(p, a.Event); !passed {
			o.stopped = "interceptor " + strings.Split(p.Prefix, ".")[1] + " of source " + g.name(c)
			return nil
		}
		// An expression can use the time, a parser's result can depend on it, and a hash has another key in the test.
		a.exact = a.exact && (!slices.Contains([]string{"expr", "parse", "redact"}, p.Kind.Name) || a.Body == before)
	}
	channels, shared := selectChannels(o, c, a.Headers)
	if len(channels) == 0 {
		o.stopped = "the selector of source " + g.name(c)
	}
	for _, name := range channels {
		if channel, ok := named(c.agent, c.agent.Channels, name); ok {
			ends = append(ends, g.deliver(o, channel, a, hops)...)
		}
	}
	if shared {
		return merge(ends)
	}
	return ends
}

func (g graph) deliver(o *outcome, channel component, a arrival, hops int) (ends []arrival) {
	if channel.Kind.Has(kinds.InMemory) {
		o.volatile = append(o.volatile, g.name(channel))
	}
	sinks := sinksOf(channel)
	if len(sinks) == 0 {
		if a.topic = channel.topic(); a.topic == "" {
			o.stopped = "channel " + g.name(channel) + ", which has no sink,"
			return nil
		}
		a.exact = false // it may be wrapped in Avro
		return []arrival{a}
	}
	for _, sink := range sinks {
		if sink.refuses(a.Body) {
			o.stopped, o.refused = "the serializer of sink "+g.name(sink), true
			continue
		}
		next := g.next(sink)
		for _, source := range next {
			ends = append(ends, g.enter(o, g.reader(source), a, hops+1)...)
		}
		if len(next) == 0 {
			end := a
			end.sinks, end.exact = []component{sink}, a.exact && !sink.Kind.Has(kinds.WrapsBody)
			ends = append(ends, end)
		}
	}
	if len(sinks) > 1 {
		return merge(ends)
	}
	return ends
}

// merge makes one arrival of those of which only one takes place.
func merge(ends []arrival) []arrival {
	if len(ends) == 0 {
		return nil
	}
	one := ends[0]
	for _, end := range ends[1:] {
		one.exact = one.exact && end.exact && end.Body == one.Body
		for _, sink := range end.sinks {
			if !slices.ContainsFunc(one.sinks, func(c component) bool { return c.ref() == sink.ref() }) {
				one.sinks = append(one.sinks, sink)
			}
		}
	}
	return []arrival{one}
}

// selectChannels returns the channels that get an event; if shared, only one of them does.
func selectChannels(o *outcome, source component, headers map[string]string) (channels []string, shared bool) {
	for _, p := range source.parts(kinds.Selector) {
		switch {
		case p.Kind.Name == "multiplexing":
			value := headers[selectorHeader(p)]
			return strings.Fields(cmp.Or(p.Values["mapping."+value].Text, p.Values["default"].Text)), false
		case p.Kind.Name != "replicating":
			o.java = o.java || p.Kind.Factory != nil
			return source.Channels, true
		}
	}
	return source.Channels, false
}

func selectorHeader(p topologies.Part) string {
	return cmp.Or(strings.TrimSpace(p.Values["header"].Text), "flume.selector.header")
}

// withSourceHeaders adds the headers that a source sets, as far as a route can depend on them.
func withSourceHeaders(c component, given map[string]string) map[string]string {
	headers := map[string]string{}
	now := strconv.FormatInt(time.Now().UnixMilli(), 10)
	switch {
	case strings.Contains(c.Kind.Name, "syslog"):
		headers = map[string]string{"host": "localhost", "timestamp": now, "Facility": "1", "Severity": "6"}
	case c.Kind.Name == "kafka":
		topic, _, _ := strings.Cut(c.setting("kafka.topics"), ",")
		headers = map[string]string{"timestamp": now, c.setting("topicHeader"): topic}
	case c.Kind.Name == "journald":
		headers["timestamp"] = now
	case c.Kind.Name == "taildir":
		group, _, _ := strings.Cut(c.setting("filegroups"), " ")
		for name, v := range c.Settings.Values() {
			if header, ok := strings.CutPrefix(name, "headers."+group+"."); ok {
				headers[header] = v.Text
			}
		}
	}
	maps.Copy(headers, given)
	return headers
}

// intercept runs the real interceptor on e, and reports whether e is passed on.
func intercept(p topologies.Part, e standin.Event) (standin.Event, bool) {
	texts := map[string]string{"interceptors": "i", "interceptors.i.type": p.Type}
	for name, v := range p.Values {
		if p.Kind.Name == "redact" && strings.HasPrefix(name, "hash.") { // production's key is not read
			name, v.Text = "hash.secret", strings.Repeat("k", 32)
		}
		texts["interceptors.i."+name] = v.Text
	}
	chain, err := interceptor.Chain(topologies.SettingsOf(kinds.Source, "netcat", texts), interceptor.Env{DeadLetters: discard{}})
	if err != nil {
		return e, false
	}
	batch := record.NewSlab(len(e.Body))
	defer batch.Release()
	batch.Append([]byte(e.Body))
	for name, value := range e.Headers {
		batch.SetHeader(0, name, []byte(value))
	}
	if err := chain[0].Intercept(batch); err != nil || batch.Len() == 0 {
		return e, false
	}
	out := standin.Event{Body: string(batch.Body(0)), Headers: map[string]string{}}
	for name, value := range batch.Headers(0) {
		out.Headers[strings.Clone(name)] = string(value)
	}
	return out, true
}

// discard takes dead letters.
type discard struct{}

// Add implements interceptor.DeadLetters.
func (discard) Add(*record.Slab, int, string, string) {}
