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

// ofDefaults has a row for each property whose default is not Flume's. Kinds that have the same
// one share a row. The categories are that of the components, and those of their parts.
func ofDefaults(components kinds.Category, parts ...kinds.Category) (rows []difference) {
	for _, category := range append([]kinds.Category{components}, parts...) {
		for _, k := range kinds.All(category) {
			for _, p := range k.Properties {
				if p.Flume == nil {
					continue
				}
				if category != components {
					rows = append(rows, defaultOfPart(k, p))
					continue
				}
				row := defaultOf(p)
				same := slices.IndexFunc(rows, func(d difference) bool { return d.when == row.when && d.flume == row.flume })
				if same >= 0 {
					rows[same].kinds += " " + k.Name
					continue
				}
				row.kinds = k.Name
				rows = append(rows, row)
			}
		}
	}
	return rows
}

func defaultOf(p kinds.Property) difference {
	d := difference{
		when:     fmt.Sprintf("`%s` is not set", p.Name),
		flume:    p.Flume.Would,
		sluice:   fmt.Sprintf("takes `%s`", p.Default),
		restored: true,
		at: func(c component) string {
			return only(c.Written(p.Name) == "" && (p.Needs == "" || c.Bool(p.Needs)), "type")
		},
	}
	if p.Flume.Value != "" {
		d.remedy = fmt.Sprintf("Flume's value is `%s`", p.Flume.Value)
	}
	return d
}

func defaultOfPart(k *kinds.Kind, p kinds.Property) difference {
	d := defaultOf(p)
	d.when = fmt.Sprintf("`%s` of the %s `%s` is not set", p.Name, k.Category, k.Name)
	d.at = func(c component) string {
		for _, part := range c.parts() {
			if part.Kind.Name == k.Name && part.Kind.Category == k.Category && c.Sub(part.Prefix, k).Written(p.Name) == "" {
				return part.Name
			}
		}
		return ""
	}
	return d
}
