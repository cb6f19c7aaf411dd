package standin

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// rule carries out a kinds.StandIn.
type rule struct {
	// swapped is true if another kind runs instead, with none of this one's own properties.
	swapped   bool
	apply     func(*component)
	applyPart func(c *component, prefix string)
}

type action int

const (
	unlisted action = iota
	keep
	drop
	skip // left out silently: it has no effect, or gets a new value
)

// actionFor says what becomes of a property. One that is unlisted is left out, and fails
// TestStandinEveryKindHasARule.
func actionFor(kind *kinds.Kind, name string) action {
	listed := func(list string) bool {
		return slices.ContainsFunc(strings.Fields(list), func(pattern string) bool { return (&kinds.Property{Name: pattern}).Matches(name) })
	}
	p, known := kind.Property(name)
	switch {
	case !known:
		return drop
	case listed("type channel channels " + kind.StandIn.Set), p.Type == kinds.Class:
		return skip
	case listed("interceptors " + kind.StandIn.Keep):
		return keep
	case listed(kind.StandIn.Drop):
		return drop
	case p.Support == kinds.Ignored:
		return skip
	case p.Type == kinds.String, p.Type == kinds.Path, p.Type == kinds.List:
		return unlisted
	}
	return keep
}

// ruleFor finds the rule of a built-in kind, or of a Java class that can be swapped.
func ruleFor(kind *kinds.Kind) (r rule, ok bool) {
	switch {
	case kind.Support == kinds.Missing:
	case kind.Factory != nil:
		r, ok = swaps[kind.Category]
	case kind.StandIn.Name != "":
		r, ok = standIns[kind.StandIn.Name]
	case kind.Category == kinds.Source || kind.Category == kinds.Sink:
		r, ok = swaps[kind.Category]
	default:
		ok = true
	}
	return r, ok
}

// swaps are the rules for Java classes, and for sources and sinks that name no stand-in.
var swaps = map[kinds.Category]rule{
	kinds.Source:       {swapped: true, apply: swapForHTTP},
	kinds.Sink:         {swapped: true, apply: swapForCollector},
	kinds.Serializer:   {swapped: true},
	kinds.Deserializer: {swapped: true},
	kinds.Handler:      {swapped: true},
}

// standIns are those that a kinds.StandIn can name.
var standIns = map[string]rule{
	"netcat client":           {apply: netcatSource},
	"netcat UDP client":       {apply: netcatUDPSource},
	"syslog TCP client":       {apply: syslogTCPSource},
	"syslog UDP client":       {apply: syslogUDPSource},
	"syslog multiport client": {apply: multiportSource},
	"HTTP client":             {apply: httpSource},
	"OTLP client":             {apply: otlpSource},
	"RPC client":              {apply: rpcSource},
	"log files":               {apply: taildirSource},
	"spool directory":         {apply: spooldirSource},
	"producer":                {apply: kafkaSource},
	"netcat source":           {swapped: true, apply: swapForNetcat},
	"taildir source":          {swapped: true, apply: swapForTaildir},
	"journal file":            {swapped: true, apply: swapForJournalFile},
	"scratch store":           {apply: fileChannel},
	"fewer replicas":          {apply: logChannel},
	"local topic":             {apply: topicChannel},
	"local Kafka topic":       {apply: kafkaChannel},
	"scratch directory":       {apply: fileRollSink},
	"scratch file system":     {apply: hdfsSink},
	"RPC server":              {apply: rpcSink},
	"HTTP server":             {apply: httpSink},
	"OTLP server":             {apply: otlpSink},
	"bulk server":             {apply: elasticsearchSink},
	"consumer":                {apply: kafkaSink},
	"elasticsearch sink":      {swapped: true, apply: hbaseSink},
	"scratch tables":          {swapped: true, apply: icebergSink},
	"test key":                {applyPart: redactKey},
	"default part":            {swapped: true},
}

// redactKey keeps the production key out of the scratch directory, and hashes the same everywhere.
func redactKey(c *component, prefix string) {
	for _, name := range []string{prefix + "hash.secret", prefix + "hash.keyFile"} {
		if c.Settings.Has(name) {
			c.values[prefix+"hash.secret"] = placeholder
			c.note(c.pos(name), name, "the key "+placeholder, false)
		}
	}
}

func fileChannel(c *component) {
	c.values["checkpointDir"], c.values["dataDirs"] = c.dir("checkpoint"), c.dir("data")
	if c.Settings.Has("checkpointDir") {
		c.moved("checkpointDir", "a scratch directory")
	}
}

func logChannel(c *component) {
	if nodes, lower := c.r.atMostNodes(c.values["replicas"]); lower {
		c.values["replicas"] = nodes
		c.changed("replicas", nodes+", the number of nodes")
	}
}
