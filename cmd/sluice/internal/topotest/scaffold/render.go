package scaffold

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// notes say what the user must change in the file, or know before running it.
func (p *firstTest) notes() (notes []string) {
	if len(p.Env)+len(p.Sys) > 0 {
		notes = append(notes, `the values under "env" and "sys" are made up; change those that decide where events go`)
	}
	switch {
	case p.outcome.refused, len(p.outcome.arrivals) == 0 && p.outcome.stopped != "":
		notes = append(notes, p.outcome.stopped+" stops the made-up event; replace each body with a real one, and keep {{id}} in those of the loads")
	case !p.outcome.usable():
		notes = append(notes, "the made-up event does not arrive with its {{id}}; replace each body with a real one, and put {{id}} in a part that the topology keeps")
	}
	if others := p.graph.otherSources(p.entry); len(others) > 0 {
		notes = append(notes, fmt.Sprintf("the tests send only to %s %s; copy them for %s", p.entry.key, p.entry.name, strings.Join(others, ", ")))
	}
	if p.onlyDiscarded() {
		notes = append(notes, "there is no fault test: the events reach only null sinks, which deliver nothing")
	}
	if p.outcome.java {
		notes = append(notes, "the events pass through Java classes; run the test with --allow-java and --classpath, and give it bodies that they accept")
	}
	return notes
}

// onlyDiscarded reports whether the event arrives at null sinks and nowhere else.
func (p *firstTest) onlyDiscarded() bool {
	return len(p.outcome.arrivals) > 0 && !slices.ContainsFunc(p.outcome.arrivals, func(a arrival) bool {
		return len(a.sinks) == 0 || slices.ContainsFunc(a.sinks, func(c component) bool { return !c.Kind.Has(kinds.Discards) })
	})
}

// page is a YAML text in the making.
type page struct{ bytes.Buffer }

// line writes one line. The arguments must be escaped for YAML, or stand in a comment.
func (w *page) line(format string, args ...any) {
	w.WriteString(terminal.Escape(fmt.Sprintf(format, args...)) + "\n")
}

// render is the test file at path, whose topology is at the relative path.
func (p *firstTest) render(path, relative string) []byte {
	var w page
	w.line("# Run it with: sluice test %s", path)
	w.line("# Each test gets a throwaway node, with local stand-ins for the topology's addresses")
	w.line("# and paths. docs/pipelines/testing.md describes every key.")
	for _, note := range p.notes() {
		w.line("# Note: %s.", note)
	}
	w.line("topology: %s", scalar(relative))
	if p.Agent != "" {
		w.line("agent: %s", scalar(p.Agent))
	}
	for i, values := range []map[string]string{p.Env, p.Sys} {
		if len(values) > 0 {
			w.line("%s:", []string{"env", "sys"}[i])
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			w.line("  %s: %s", scalar(name), scalar(values[name]))
		}
	}
	w.line("# nodes: 3 # a cluster, for the faults partition, delay and drop")
	w.line("")
	w.line("tests:")
	p.behaviourTest(&w)
	if p.onlyDiscarded() {
		return w.Bytes()
	}
	if len(p.outcome.arrivals) > 0 && len(p.outcome.arrivals[0].sinks) > 0 {
		w.line("")
		w.line("  # A fault test sends generated events while faults are injected, and counts what arrives.")
		w.line("  - name: a failing sink loses nothing")
		p.load(&w)
		w.line("    faults:")
		w.line("      - {at: 1s, fault: fail-sink, sink: %s, for: 1s}", scalar(p.graph.name(p.outcome.arrivals[0].sinks[0])))
		w.line("    expect:")
		w.line("      lost: 0")
	}
	p.killTest(&w)
	return w.Bytes()
}

func (p *firstTest) behaviourTest(w *page) {
	event := fill(p.event)
	w.line("  # A behaviour test sends the given events, and compares all that arrives.")
	w.line("  - name: an event arrives")
	w.line("    given:")
	w.line("      - %s: %s", p.entry.key, scalar(p.entry.name))
	w.line("        events:")
	w.line("          - body: %s", scalar(event.Body))
	if len(event.Headers) > 0 {
		w.line("            headers: %s", mapping(event.Headers))
	}
	w.line("    expect:")
	arrivals := p.outcome.arrivals
	if len(arrivals) == 0 { // the test fails until the body is replaced
		arrivals = []arrival{p.anyEnd(event)}
	}
	// Routes that meet again deliver the event once for each.
	var places []string
	at := map[string][]arrival{}
	for _, a := range arrivals {
		place := p.place(a)
		if at[place] = append(at[place], a); len(at[place]) == 1 {
			places = append(places, place)
		}
	}
	for _, place := range places {
		w.line("      - %s", place)
		w.line("        events:")
		for _, a := range at[place] {
			if a.exact && len(at[place]) == 1 {
				w.line("          - body: %s", scalar(a.Body))
			} else if strings.Contains(a.Body, marker) {
				w.line("          - body: {regex: %s}", marker)
			} else {
				w.line("          - body: {regex: .}")
			}
		}
	}
	w.line("            # headers: {host: {regex: .+}, debug: {absent: true}}")
}

// anyEnd is where the entry's events could arrive.
func (p *firstTest) anyEnd(event standin.Event) arrival {
	a := arrival{Event: event}
	for i := range p.graph.Original.Agents {
		agent := &p.graph.Original.Agents[i]
		for _, c := range agent.Sinks {
			sink := component{agent, c}
			if slices.ContainsFunc(p.entry.source.Sinks, func(s *standin.Sink) bool { return s.Ref == sink.ref() }) {
				a.sinks = append(a.sinks, sink)
			}
		}
		for _, c := range agent.Channels {
			if topic := (component{agent, c}).topic(); topic != "" {
				a.topic = topic
			}
		}
	}
	return a
}

func (p *firstTest) place(a arrival) string {
	var names []string
	for _, sink := range a.sinks {
		names = append(names, scalar(p.graph.name(sink)))
	}
	switch len(names) {
	case 0:
		return "topic: " + scalar(a.topic)
	case 1:
		return "sink: " + names[0]
	}
	return "sink: [" + strings.Join(names, ", ") + "] # at one of them"
}

func (p *firstTest) load(w *page) {
	w.line("    load:")
	w.line("      %s: %s", p.entry.key, scalar(p.entry.name))
	w.line("      rate: 200 # events per second")
	w.line("      duration: 3s")
	w.line("      body: %s # {{id}} identifies each event", scalar(p.event.Body))
	if len(p.event.Headers) > 0 {
		w.line("      headers: %s", mapping(p.event.Headers))
	}
}

func (p *firstTest) killTest(w *page) {
	w.line("")
	if source := p.entry.source; source != nil && !source.Acknowledges {
		w.line("  # This can fail: a sender cannot tell which events the %s source has stored.", source.Kind)
	}
	if source := p.entry.source; source != nil && !source.Rereads && len(p.outcome.volatile) > 0 {
		w.line("  # This can fail: channel %s keeps its events in memory.", p.outcome.volatile[0])
	}
	w.line("  - name: a node kill loses nothing")
	p.load(w)
	w.line("    faults:")
	if len(p.outcome.arrivals) > 0 && len(p.outcome.arrivals[0].sinks) == 1 {
		w.line("      # The sink is down first, so that the kill finds events in its channel.")
		w.line("      - {at: 500ms, fault: fail-sink, sink: %s, for: 1s}", scalar(p.graph.name(p.outcome.arrivals[0].sinks[0])))
	}
	w.line("      - {at: 1s, fault: kill-node, for: 500ms}")
	w.line("      # - {every: 1s, fault: kill-actor} # the seed chooses the actor")
	w.line("    expect:")
	w.line("      lost: 0")
	w.line("      recovery: 20s")
	w.line("      # duplicates: 0")
	w.line("      # order: per-key")
}

var plain = regexp.MustCompile(`^[\w/.][\w/. -]*$`)

// scalar writes s so that YAML reads it back, also inside braces.
func scalar(s string) string {
	switch {
	case plain.MatchString(s) && !strings.HasSuffix(s, " ") && !strings.EqualFold(s, "null"):
		return s
	case terminal.Escape(s) == s:
		return "'" + strings.ReplaceAll(s, "'", "''") + "'"
	}
	return strconv.Quote(s)
}

func mapping(values map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, scalar(name)+": "+scalar(values[name]))
	}
	return "{" + strings.Join(pairs, ", ") + "}"
}
