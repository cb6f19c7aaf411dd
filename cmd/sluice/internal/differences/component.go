package differences

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// component is a source, channel, sink or sink group of a known kind.
type component struct {
	topologies.Settings
	agent    *topologies.Agent
	kind     *kinds.Kind
	name     string
	title    string
	identity topologies.Identity
	files    utf8Files
	pos      topologies.Pos
	channels []string // of a source or sink
	sinks    []string // of a group
}

func componentOf(a *topologies.Agent, c topologies.Component) component {
	title := fmt.Sprintf("%s %q", c.Kind.Category, c.Name)
	return component{Settings: c.Settings.Afresh(), agent: a, kind: c.Kind, name: c.Name, title: title, identity: c.Identity, pos: c.Pos, channels: c.Channels}
}

func componentsOf(a *topologies.Agent) (all []component) {
	for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
		if c.Kind != nil && c.Of == "" {
			all = append(all, componentOf(a, c))
		}
	}
	for _, g := range a.Groups {
		if g.Processor != nil {
			settings := g.Settings.Afresh().Sub("processor.", g.Processor)
			all = append(all, component{Settings: settings, agent: a, kind: g.Processor, title: fmt.Sprintf("sink group %q", g.Name), pos: g.Pos, sinks: g.Sinks})
		}
	}
	return all
}

// parts returns the interceptors, serializers and the like whose kind is known.
func (c component) parts() []topologies.Part {
	return slices.DeleteFunc(topologies.Parts(c.kind, c.Values()), func(p topologies.Part) bool { return p.Kind == nil })
}

// first returns the first property, by name, that is set and passes the test.
func (c component) first(test func(name, value string) bool) string {
	for _, name := range slices.Sorted(maps.Keys(c.Values())) {
		if test(name, c.String(name)) {
			return name
		}
	}
	return ""
}

func always(component) string { return "type" }

func only(holds bool, property string) string {
	if holds {
		return property
	}
	return ""
}

// Values for setting.
const (
	isTrue   = "(?i)^true$"
	isFalse  = "(?i)^false$"
	isLatin1 = "(?i)8859.1$|latin1$" // in which every byte is valid
)

// setting finds a property that is set. The first expression matches all of its name, and the
// second a part of its value.
func setting(name, value string) locator {
	names, values := regexp.MustCompile("^(?:"+name+")$"), regexp.MustCompile(value)
	return func(c component) string {
		return c.first(func(name, value string) bool { return names.MatchString(name) && values.MatchString(value) })
	}
}

// part finds a part of this kind, also if it is the default.
func part(category kinds.Category, kind string) locator {
	return func(c component) string {
		for _, p := range c.parts() {
			if p.Kind.Category == category && p.Kind.Name == kind {
				return p.Name
			}
		}
		return ""
	}
}

// and is l where other finds something too.
func (l locator) and(other locator) locator {
	return func(c component) string { return only(other(c) != "", l(c)) }
}

// or is other where l finds nothing.
func (l locator) or(other locator) locator {
	return func(c component) string { return cmp.Or(l(c), other(c)) }
}

// unless is l where other finds nothing.
func (l locator) unless(other locator) locator {
	return func(c component) string { return only(other(c) == "", l(c)) }
}

// without finds the type of a component in which l finds nothing.
func without(l locator) locator { return locator(always).unless(l) }

// utf8Files has the lines of those configuration files that are valid UTF-8, by name.
type utf8Files map[string][]string

func utf8FilesOf(files []flume.File) utf8Files {
	lines := utf8Files{}
	for _, f := range files {
		if utf8.Valid(f.Data) {
			lines[f.Name] = strings.Split(string(textfile.Clean(f.Data)), "\n")
		}
	}
	return lines
}

// hasUTF8 reports whether the property at key is written with a multibyte character.
func (f utf8Files) hasUTF8(key topologies.Pos) bool {
	lines := f[key.File]
	for i := key.Line - 1; i >= 0 && i < len(lines); i++ {
		if !isASCII(lines[i]) {
			return true
		}
		if !strings.HasSuffix(lines[i], `\`) {
			break
		}
	}
	return false
}

func isASCII(text string) bool { return utf8.RuneCountInString(text) == len(text) }
