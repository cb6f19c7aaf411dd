package testfile

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// The defaults and limits of a fault test. The runner keeps all that arrives in memory.
const (
	defaultRate     = 200
	defaultDuration = 5 * time.Second
	defaultKeys     = 8
	defaultBody     = "{{id}}"
	defaultFor      = time.Second

	rateMax       = 100_000
	durationMin   = 100 * time.Millisecond
	durationMax   = time.Hour
	keysMax       = 10_000
	loadEventsMax = 2_000_000
	loadBytesMax  = 512 << 20
	faultsMax     = 100
	repeatsMax    = 1000 // of one fault
)

func (r *reader) faultTest(t *Test, o *object) {
	if s, ok := r.text(o.get("seed"), "seed"); ok {
		seed, err := strconv.ParseUint(s, 10, 64)
		if t.Seed = &seed; err != nil {
			r.fail(o.get("seed"), "use a whole number that is not negative, as a report prints it", "seed cannot be %s", quoted(s))
		}
	}
	t.Load = r.load(o.get("load"))
	for _, n := range r.list(o.get("faults"), "faults", faultsMax) {
		t.Faults = append(t.Faults, r.fault(n, t))
	}
	r.guarantees(t, o)
}

// load leaves Duration at 0 if it is not known, so that faults are not checked against it.
func (r *reader) load(n *yaml.Node) *Load {
	o := r.object(n, "load", "source", "topic", "rate", "duration", "keys", "body", "headers", "schema", "keySchema")
	if o == nil {
		return &Load{}
	}
	l := &Load{
		Pos: r.pos(n), To: r.entry(o, "the load"), Duration: defaultDuration, Body: defaultBody, Subjects: r.subjects(o),
		Rate:    r.integer(o.get("rate"), "rate", 1, rateMax, defaultRate),
		Keys:    r.integer(o.get("keys"), "keys", 1, keysMax, defaultKeys),
		Headers: r.texts(o.get("headers"), "headers"),
	}
	if o.has("duration") {
		l.Duration, _ = r.duration(o.get("duration"), "duration", durationMin, durationMax)
	}
	if body, ok := r.text(o.get("body"), "body"); ok {
		l.Body = body
		if r.template(o.get("body"), body) && strings.Count(body, "{{id}}") != 1 {
			r.fail(o.get("body"), `events are recognised by it, as in body: '{"id":"{{id}}"}'`, "the body must have {{id}} exactly once")
		}
	}
	size := len(l.Body)
	for _, name := range slices.Sorted(maps.Keys(l.Headers)) {
		r.template(o.get("headers"), l.Headers[name])
		size += len(name) + len(l.Headers[name])
	}
	switch events := float64(l.Rate) * l.Duration.Seconds(); {
	case events > loadEventsMax:
		r.fail(n, "lower the rate or the duration", "the load has %.0f events; the limit is %d", events, loadEventsMax)
	case events*float64(size) > loadBytesMax:
		r.fail(n, "lower the rate or the duration, or shorten the body", "the load has more than %d MiB", loadBytesMax>>20)
	case events < 1 && l.Duration > 0:
		r.fail(n, "raise the rate or the duration", "the load ends before its first event")
	}
	return l
}

var placeholder = regexp.MustCompile(`\{\{ *\w+ *\}\}`)

// template reports whether Load.Event knows all placeholders in text.
func (r *reader) template(n *yaml.Node, text string) bool {
	known := []string{"{{id}}", "{{seq}}", "{{key}}", "{{time}}", "{{millis}}"}
	for _, found := range placeholder.FindAllString(text, -1) {
		if !slices.Contains(known, found) {
			r.fail(n, "use "+strings.Join(known, ", "), "unknown placeholder %s", quoted(found))
			return false
		}
	}
	return true
}

func (r *reader) guarantees(t *Test, test *object) {
	const example = "{lost: 0}"
	n := test.get("expect")
	switch {
	case !test.has("expect"):
		r.assertsNothing(test, example)
	case n != nil && n.Kind == yaml.SequenceNode:
		r.fail(n, "write expect: "+example+`; to expect single events, use "given"`, `with "load", "expect" must be a mapping, not a list`)
		return
	}
	o := r.object(n, "expect", "lost", "duplicates", "order", "recovery", "sinks", "topics")
	if o == nil {
		return
	}
	bound := func(key string) *int {
		if o.get(key) == nil {
			return nil
		}
		return new(r.integer(o.get(key), key, 0, math.MaxInt32, 0))
	}
	order := r.choice(o.get("order"), "order", "per-key", "any")
	t.Guarantees = Guarantees{Pos: r.pos(n), Lost: bound("lost"), Duplicates: bound("duplicates"), OrderPerKey: order == "per-key"}
	t.Guarantees.Recovery, _ = r.duration(o.get("recovery"), "recovery", time.Millisecond, timeoutMax)
	t.Timeout = max(t.Timeout, t.Guarantees.Recovery)
	if o.has("recovery") && (!test.has("faults") || isEmptyList(test.get("faults"))) {
		r.fail(o.at("recovery"), `add "faults", or remove it`, "there is no fault to recover from")
	}
	if !o.has("lost") && !o.has("duplicates") && !o.has("recovery") && (!o.has("order") || order == "any") {
		r.assertsNothing(test, example)
	}
	t.Load.Arrives = r.sinks(o.get("sinks"))
	for _, item := range r.list(o.get("topics"), "topics", endpointsMax) {
		t.Load.Arrives = append(t.Load.Arrives, r.topic(item, true))
	}
	for i, at := range t.Load.Arrives {
		if slices.Contains(t.Load.Arrives[:i], at) {
			r.fail(n, "remove one", "%s is named twice", at)
		}
	}
}

func (r *reader) fault(n *yaml.Node, t *Test) Fault {
	o := r.object(n, "a fault", "fault", "at", "every", "for", "source", "channel", "sink", "actor",
		"node", "nodes", "groups", "oneWay", "from", "delay", "jitter", "percent", "offset", "topic", "partition", "acceptLoss")
	if o == nil {
		return Fault{}
	}
	var names []string
	for _, k := range chaos.Kinds() {
		names = append(names, string(k))
	}
	kind := chaos.Kind(r.choice(r.require(o, "the fault", "fault", "kill-node"), "fault", names...))
	f := Fault{Pos: r.pos(n), Spec: chaos.Fault{Kind: kind}}
	r.schedule(&f, o, t.Load.Duration)
	if kind.TargetsNetwork() && t.Nodes == 1 {
		r.fail(o.get("fault"), "add nodes: 3 to the test or the file", "%s acts between nodes, and this test has one", kind)
		return f
	}
	before := len(r.errors)
	keys := r.targets(&f.Spec, o, t.Nodes)
	r.parameters(&f.Spec, o)
	if kind != "" && len(r.errors) == before {
		r.checkSpec(f.Spec, o, keys)
	}
	if kind == chaos.CorruptRecord && len(r.errors) == before && !f.Spec.AcceptLoss && max(1, len(f.Spec.Nodes)) == t.Nodes {
		r.fail(o.get("fault"), "use nodes: 3 and spare one of them, or add acceptLoss: true", "corrupt-record would destroy every copy of the record")
	}
	f.Spec = f.Spec.WithDefaults()
	return f
}

// schedule reads when f starts and how long it lasts, within a load of the given length.
func (r *reader) schedule(f *Fault, o *object, load time.Duration) {
	before := len(r.errors)
	if !o.has("at") && !o.has("every") {
		r.fail(o.node, "add at: 2s for once, or every: 2s", "the fault does not say when it starts")
	}
	f.Every, _ = r.duration(o.get("every"), "every", durationMin, durationMax)
	at, given := r.duration(o.get("at"), "at", 0, durationMax)
	if f.At = at; !given {
		f.At = f.Every
	}
	lasts, given := r.duration(o.get("for"), "for", chaos.MinFor, chaos.MaxFor)
	if !given && !f.Spec.Kind.Instant() {
		if lasts = max(chaos.MinFor, min(defaultFor, load-f.At)); f.Every > 0 {
			lasts = min(lasts, f.Every/2)
		}
	}
	f.Spec.For = chaos.Duration(lasts)
	const longer = "or raise the load's duration"
	switch {
	case len(r.errors) > before || load == 0:
	case f.At >= load:
		r.fail(o.at("at"), "start it earlier, "+longer, "the fault starts at %v, but the load ends at %v", chaos.Duration(f.At), chaos.Duration(load))
	case f.At+lasts > load:
		r.fail(o.at("for"), "shorten it, "+longer, "the fault ends at %v, after the load at %v", chaos.Duration(f.At+lasts), chaos.Duration(load))
	case f.Every > 0 && lasts >= f.Every:
		r.fail(o.at("for"), `make "for" shorter than "every"`, "the fault lasts %v, but starts again every %v", f.Spec.For, chaos.Duration(f.Every))
	case f.Every > 0 && (load-f.At)/f.Every > repeatsMax:
		r.fail(o.at("every"), "use a longer interval", "the fault repeats more than %d times", repeatsMax)
	}
}

// targets reads the actor and the nodes. It returns the file's keys for chaos's fields.
func (r *reader) targets(spec *chaos.Fault, o *object, nodes int) map[string]string {
	actorKey := r.oneOf(o, "the fault", "source", "channel", "sink", "actor")
	nodesKey := r.oneOf(o, "the fault", "node", "nodes")
	switch n := o.get(actorKey); {
	case actorKey == "":
	case spec.Kind == chaos.FailSink && actorKey != "sink":
		r.fail(o.at(actorKey), "write sink: NAME", "fail-sink takes a sink")
	case actorKey == "actor":
		spec.Actor = r.actor(n)
	default:
		if c, ok := r.component(n, kinds.Category(actorKey)); ok {
			spec.Actor = c.actor()
		}
	}
	spec.Nodes = r.nodes(o.get(nodesKey), nodes)
	spec.From = r.nodes(o.get("from"), nodes)
	groups := r.list(o.get("groups"), "groups", nodes)
	for _, group := range groups {
		spec.Groups = append(spec.Groups, r.nodes(group, nodes))
	}
	if len(groups) == 1 && len(spec.Groups[0]) == nodes {
		r.fail(groups[0], "leave a node out, as in groups: [[n1], [n2, n3]]", "a partition with all nodes in one group cuts nothing")
	}
	return map[string]string{"actor": actorKey, "nodes": nodesKey}
}

func (c component) actor() string {
	return fmt.Sprintf("agent/%s/%s/%s", c.agent, c.Kind.Category, c.Name)
}

// actor reads an actor's path. Only those of agents can be checked before a node runs.
func (r *reader) actor(n *yaml.Node) string {
	path, ok := r.text(n, "actor")
	if !ok || r.topology == nil {
		return path
	}
	var known []string
	for _, c := range components(r.topology, kinds.Source, kinds.Channel, kinds.Sink) {
		if path == c.Name {
			r.fail(n, fmt.Sprintf("write %s: %s", c.Kind.Category, c.Name), "%s is a %s, not an actor's path", quoted(path), c.Kind.Category)
			return path
		}
		if strings.HasPrefix(path+"/", c.actor()+"/") || path == "agent/"+c.agent {
			return path
		}
		known = append(known, c.actor())
	}
	if strings.HasPrefix(path, "agent/") {
		r.fail(n, suggest(path, known, "it has"), "the topology has no actor %s", quoted(path))
	}
	return path
}

func (r *reader) nodes(n *yaml.Node, count int) []string {
	all := []string{"n1", "n2", "n3"}
	var out []string
	for _, item := range r.list(n, "nodes", len(all)) {
		name, ok := r.text(item, "a node")
		switch {
		case !ok:
		case slices.Contains(all[:count], name):
			out = append(out, name)
		case slices.Contains(all, name):
			r.fail(item, "add nodes: 3 to the test or the file", "there is no node %s: this test has only n1", name)
		default:
			r.fail(item, "the test's nodes are "+strings.Join(all[:count], ", "), "there is no node %s", quoted(name))
		}
	}
	return out
}

// parameters reads the fields that only some kinds have. Their ranges are chaos's to check.
func (r *reader) parameters(spec *chaos.Fault, o *object) {
	duration := func(key string) chaos.Duration {
		v, ok := r.duration(o.get(key), key, math.MinInt64, math.MaxInt64)
		if ok && v == 0 && key == "delay" { // chaos would take 0 for its default
			r.fail(o.get(key), "use more than 0", "a delay of 0 does nothing")
		}
		return chaos.Duration(v)
	}
	spec.Delay, spec.Jitter = duration("delay"), duration("jitter")
	if spec.Kind == chaos.CorruptRecord {
		spec.Record = r.record(o)
	} else {
		spec.Offset = duration("offset")
		for _, key := range []string{"topic", "partition"} {
			if o.has(key) {
				r.fail(o.at(key), "remove it", "%s: applies only to corrupt-record", key)
			}
		}
	}
	spec.AcceptLoss = r.boolean(o.get("acceptLoss"), "acceptLoss")
	spec.OneWay = r.boolean(o.get("oneWay"), "oneWay")
	if s, ok := r.text(o.get("percent"), "percent"); ok {
		var err error
		if spec.Percent, err = strconv.ParseFloat(strings.TrimSuffix(s, "%"), 64); err != nil || spec.Percent == 0 {
			r.fail(o.get("percent"), "use a number above 0 and at most 100", "percent cannot be %s", quoted(s))
		}
	}
}

// record reads the target of corrupt-record.
func (r *reader) record(o *object) *chaos.Record {
	record := &chaos.Record{
		Topic:     r.topic(r.require(o, "the fault", "topic", "orders"), true).Name,
		Partition: int32(r.integer(o.get("partition"), "partition", 0, math.MaxInt32, 0)),
	}
	if o.has("offset") {
		record.Offset = new(int64(r.integer(o.get("offset"), "offset", 0, math.MaxInt32, 0)))
	}
	return record
}

// checkSpec reports what chaos would refuse, except for a target that the seed will choose.
func (r *reader) checkSpec(spec chaos.Fault, o *object, keys map[string]string) {
	for _, m := range spec.Mistakes() {
		key := m.Field
		if written, ok := keys[key]; ok {
			key = written
		}
		if m.Field == "actor" && spec.Actor == "" || m.Field == "groups" && !o.has("groups") || m.Field == "offset" && o.misspelt[key] {
			continue
		}
		problem, hint, _ := strings.Cut(m.Problem, "; ")
		r.fail(o.at(key), hint, "%s: %s", key, problem)
	}
}
