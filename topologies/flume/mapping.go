package flume

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// MappingSuffix is appended to the name of a configuration file to name its mapping file,
// which replaces interceptor classes with native interceptors. See docs/pipelines/interceptors.md.
const MappingSuffix = ".mapping"

// IsMapping reports whether the file called name is read as a mapping file.
func IsMapping(name string) bool { return strings.HasSuffix(name, MappingSuffix) }

// refuseLoneMapping reports mapping files that were given without a configuration.
func (r *reader) refuseLoneMapping(files []File) {
	if slices.ContainsFunc(files, func(f File) bool { return !IsMapping(f.Name) }) {
		return
	}
	r.faults = nil // every entry is unused
	r.fault("", "SL0521", topologies.Error, span{pos: topologies.Pos{File: files[0].Name}}, "a mapping file is not a configuration",
		fmt.Sprintf("name %s; its mapping file is read with it", strings.TrimSuffix(files[0].Name, MappingSuffix)), "")
}

// replacementsMax bounds the entries of one mapping file.
const replacementsMax = 1000

// replacement is an entry of a mapping file: the lines whose keys begin with one name.
type replacement struct {
	name    text
	class   text
	props   []property // of the native interceptor; keys are without the name
	invalid bool
	used    bool
}

// readMapping groups the lines of a mapping file into entries, in file order.
func (r *reader) readMapping(l *lexer) []*replacement {
	var all []*replacement
	byName := map[string]*replacement{}
	seen := map[string]property{}
	for _, p := range l.out {
		if earlier, ok := seen[p.key.s]; ok {
			r.fault("", "SL0521", topologies.Error, p.key.span(), fmt.Sprintf("%q is set twice", p.key.s),
				"give each entry its own name; several may name one class", "", topologies.Related{Pos: earlier.key.pos(0), Text: "set here first"})
		}
		seen[p.key.s] = p
		name, rest, _ := strings.Cut(p.key.s, ".")
		if name == "" || rest == "" || strings.ContainsAny(name, javaSpace) || strings.Contains(p.key.s, "$Builder") {
			r.fault("", "SL0521", topologies.Error, p.key.span(), fmt.Sprintf("the key %q is not NAME.PROPERTY", shorten(p.key.s)),
				"an entry looks like: check.class = com.example.Check$Builder, check.type = json", "")
			continue
		}
		m := byName[name]
		if m == nil {
			if len(all) == replacementsMax {
				r.fault("", "SL0102", topologies.Error, p.key.span(), fmt.Sprintf("the mapping file has more than %d entries", replacementsMax), "", "")
				return nil
			}
			m = &replacement{name: p.key.cut(0, len(name))}
			all, byName[name] = append(all, m), m
		}
		if rest == "class" {
			m.class = p.value.trim()
			continue
		}
		p.key = p.key.cut(len(name)+1, len(p.key.s))
		m.props = append(m.props, p)
	}
	for _, m := range all {
		r.checkReplacement(m, strings.TrimSpace(seen[m.name.s+".type"].value.s))
	}
	return all
}

func (r *reader) checkReplacement(m *replacement, typ string) {
	missing := func(property, example string) {
		m.invalid = true
		r.fault("", "SL0521", topologies.Error, m.name.span(), fmt.Sprintf("the mapping entry %q has no %s", m.name.s, property),
			fmt.Sprintf("add %s.%s = %s", m.name.s, property, example), "")
	}
	if m.class.s == "" {
		missing("class", "the interceptor's type as the configuration has it")
	}
	if typ == "" {
		missing("type", "json, expr, redact or another interceptor")
	}
}

// warnUnused reports the entries whose class no interceptor has. types are those in use.
func (r *reader) warnUnused(all []*replacement, types map[string]bool) {
	for _, m := range all {
		if m.used || m.invalid {
			continue
		}
		hint := r.nearest(m.class.s, types)
		if types[m.class.s+"$Builder"] {
			hint = fmt.Sprintf("did you mean %q?", m.class.s+"$Builder")
		}
		if hint == "" {
			hint = "write the class as in the interceptor's type, or remove the entry"
		}
		r.fault("", "SL0522", topologies.Warning, m.class.span(),
			fmt.Sprintf("the mapping entry %q is unused: no interceptor has the type %s", m.name.s, m.class.s), hint, "")
	}
}
