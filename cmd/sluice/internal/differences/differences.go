// Package differences lists where sluice treats data differently from Flume 1.11. Both the notes of
// sluice validate and docs/reference/flume-differences.md come from that list.
package differences

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// difference is one row of the reference. Its texts may have `code`.
type difference struct {
	kinds  string // with spaces between them; "" is every kind of its section
	when   string
	flume  string // continues "Flume would"
	sluice string // continues "sluice"
	// restored says that --compat flume gives Flume's behaviour.
	restored bool
	// newSinksOnly limits that to sinks whose store has not recorded flat paths.
	newSinksOnly bool
	// remedy is another way to get Flume's result, if there is one.
	remedy string
	// at is nil if only timing, file sizes or speed differ. validate leaves those out.
	at locator
}

// A locator returns the property that exposes c to a difference, or "" if c cannot meet it.
// The note of a property that is not set goes to c's type.
type locator func(c component) (property string)

// section is the differences of some categories of components.
type section struct {
	title      string
	categories []kinds.Category
	rows       []difference
}

var sections = sync.OnceValue(func() []section {
	return []section{
		{"Configuration", []kinds.Category{kinds.Source, kinds.Channel, kinds.Sink}, ofConfiguration()},
		{"Sources", []kinds.Category{kinds.Source}, slices.Concat(ofAllSources(), ofKafkaSource(), ofFileSources(), ofWholeMessages(), ofNetworkSources())},
		{"Channels", []kinds.Category{kinds.Channel}, slices.Concat(ofKafkaChannel(), ofChannels())},
		{"Sinks", []kinds.Category{kinds.Sink}, slices.Concat(ofPaths(), ofFiles(), ofKafkaSink(), ofOtherSinks())},
		{"Sink groups", []kinds.Category{kinds.Processor}, ofGroups()},
		{"Defaults of sources", []kinds.Category{kinds.Source}, ofDefaults(kinds.Source, kinds.Interceptor, kinds.Deserializer, kinds.Handler)},
		{"Defaults of channels", []kinds.Category{kinds.Channel}, ofDefaults(kinds.Channel)},
		{"Defaults of sinks", []kinds.Category{kinds.Sink}, ofDefaults(kinds.Sink, kinds.Serializer, kinds.HBaseSerializer)},
	}
})

// Notes names each difference that a component of a can meet. Under --compat flume, it leaves out
// those that are restored. a was read from files, and has the identities of its store, if it has one.
func Notes(a *topologies.Agent, files []flume.File) (notes []topologies.Fault) {
	lines := utf8FilesOf(files)
	for _, c := range componentsOf(a) {
		c.files = lines
		for _, s := range sections() {
			notes = append(notes, s.notes(c)...)
		}
	}
	return notes
}

func (s section) notes(c component) (notes []topologies.Fault) {
	if !slices.Contains(s.categories, c.kind.Category) {
		return nil
	}
	for _, d := range s.rows {
		if d.newSinksOnly && c.identity.FlatPaths() {
			d.restored = false
		}
		if !d.concerns(c) {
			continue
		}
		if property := d.at(c); property != "" {
			notes = append(notes, d.note(c, property))
		}
	}
	return notes
}

func (d difference) concerns(c component) bool {
	if d.at == nil || d.restored && c.agent.Compat {
		return false
	}
	return d.kinds == "" || slices.Contains(strings.Fields(d.kinds), c.kind.Name)
}

func (d difference) note(c component, property string) topologies.Fault {
	code, hint := "SL0631", "--compat flume does not restore this"
	if d.restored {
		code, hint = "SL0630", "--compat flume restores this"
	}
	if d.remedy != "" {
		hint += "; " + d.remedy
	}
	value, _ := c.Value(property)
	typ, _ := c.Value("type")
	return topologies.Fault{
		Code: code, Severity: topologies.Note, Agent: c.agent.Name, Pos: cmp.Or(value.Pos, typ.Pos, c.pos),
		Message: fmt.Sprintf("%s: %s: sluice %s", c.title, plain(d.when), plain(d.sluice)),
		Hint:    plain(hint),
		Flume:   plain(d.flume),
	}
}

func plain(markdown string) string { return strings.ReplaceAll(markdown, "`", "") }
