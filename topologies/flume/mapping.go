package flume

import (
	"fmt"
	"maps"
	"regexp"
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

// interceptorKey splits a key into the key of a source's interceptor list, the interceptor's
// name and its property.
var interceptorKey = regexp.MustCompile(`^([^.]+\.sources\.[^.]+\.interceptors)\.([^.]+)\.(.+)$`)

// ownReference matches ${this.NAME} and ${this.NAME:-DEFAULT}.
var ownReference = regexp.MustCompile(`\$?\$\{this\.([^${}:]+)(:-([^${}]*))?\}`)

// interceptorUse is one interceptor of one source.
type interceptorUse struct {
	list  *entry // that names it
	name  string
	props map[string]*entry
	read  map[string]bool // properties that the mapping refers to
}

// replaceClasses rewrites the entries as if the user had written the native interceptors
// there, so no later step sees the class. The new entries keep their places in the mapping file.
func (r *reader) replaceClasses(all []*replacement, byKey map[string]*entry) {
	if len(all) == 0 {
		return
	}
	byClass := map[string][]*replacement{}
	for _, m := range all {
		byClass[m.class.s] = append(byClass[m.class.s], m)
	}
	uses, taken := interceptorUses(r.entries, byKey)
	types := map[string]bool{}
	instead := map[*entry][]*entry{}
	renamed := map[*entry]map[string]string{} // by list
	room := keysMax - len(r.entries)
	for _, u := range uses {
		typ := u.props["type"]
		types[typ.text.s] = true
		chain := byClass[typ.text.s]
		for _, m := range chain {
			m.used = true
			room -= len(m.props)
		}
		if room < 0 {
			r.fault("", "SL0102", topologies.Error, typ.valueSpan(), fmt.Sprintf("with its mapping file the configuration has more than %d properties", keysMax), "", "")
			return
		}
		names, entries := r.instantiate(u, chain, taken)
		if names == nil {
			continue
		}
		for _, e := range u.props {
			instead[e] = nil
		}
		instead[typ] = entries
		if len(names) > 1 {
			if renamed[u.list] == nil {
				renamed[u.list] = map[string]string{}
			}
			renamed[u.list][u.name] = strings.Join(names, " ")
		}
		r.noteReplaced(u, chain)
	}
	for list, names := range renamed {
		rename(list, names)
	}
	var entries []*entry
	for _, e := range r.entries {
		if others, ok := instead[e]; ok {
			entries = append(entries, others...)
		} else {
			entries = append(entries, e)
		}
	}
	r.entries = entries
	r.warnUnused(all, types)
}

// interceptorUses lists the interceptors that are listed and have a type. taken has the key
// prefixes of all interceptors, listed or not.
func interceptorUses(entries []*entry, byKey map[string]*entry) (uses []*interceptorUse, taken map[string]bool) {
	byPrefix := map[string]*interceptorUse{}
	taken = map[string]bool{}
	lists := map[*entry]bool{}
	for _, e := range entries {
		m := interceptorKey.FindStringSubmatch(e.name.s)
		if m == nil || byKey[m[1]] == nil {
			continue
		}
		if list := byKey[m[1]]; !lists[list] {
			lists[list] = true
			names, _ := list.words(javaSpace)
			for _, name := range names {
				u := &interceptorUse{list: list, name: name.s, props: map[string]*entry{}, read: map[string]bool{"type": true}}
				uses, byPrefix[m[1]+"."+name.s], taken[m[1]+"."+name.s] = append(uses, u), u, true
			}
		}
		taken[m[1]+"."+m[2]] = true
		if u := byPrefix[m[1]+"."+m[2]]; u != nil {
			u.props[m[3]] = e
		}
	}
	return slices.DeleteFunc(uses, func(u *interceptorUse) bool { return u.props["type"] == nil }), taken
}

// instantiate returns the names and entries of the interceptors that replace u. It returns
// none if one of them is faulty: half a chain must not run, even in lenient mode.
func (r *reader) instantiate(u *interceptorUse, chain []*replacement, taken map[string]bool) (names []string, entries []*entry) {
	ok := true
	for _, m := range chain {
		name := u.name
		if len(chain) > 1 {
			for name += "-" + m.name.s; taken[u.list.name.s+"."+name]; {
				name += "_"
			}
			taken[u.list.name.s+"."+name] = true
		}
		names, ok = append(names, name), ok && !m.invalid
		prefix := u.list.name.s + "." + name + "."
		for _, p := range m.props {
			e := &entry{property: p}
			e.key.s, e.key.lead = prefix+p.key.s, len(prefix)
			ok = r.fillOwn(e, u) && ok
			if e.value.s == "" && p.value.s != "" {
				continue // ${this.NAME:-} of a property that is not set
			}
			r.resolveEntry(e)
			if e.value.s != p.value.s {
				e.text.runs, e.substituted = []run{{0, p.value.pos(0).Line, 0}}, true
			}
			entries = append(entries, e)
		}
	}
	if !ok {
		return nil, nil
	}
	return names, entries
}

// fillOwn replaces ${this.NAME} in e with that property of u as it is written, so that
// convert keeps the references in it.
func (r *reader) fillOwn(e *entry, u *interceptorUse) bool {
	ok, at := true, e.value.span()
	fail := func(message, hint string) {
		ok = false
		r.fault(u.agent(), "SL0523", topologies.Error, at, message, hint, "", topologies.Related{Pos: u.props["type"].valueSpan().pos, Text: "the replaced interceptor"})
	}
	e.value.s = ownReference.ReplaceAllStringFunc(e.value.s, func(ref string) string {
		if strings.HasPrefix(ref, "$$") || !ok {
			return ref
		}
		m := ownReference.FindStringSubmatch(ref)
		own := u.props[m[1]]
		if own == nil || own.text.s == "" {
			if m[2] == "" {
				fail(fmt.Sprintf("%s has no property %q", u.title(), m[1]), fmt.Sprintf("give a default: ${this.%s:-VALUE}", m[1]))
			}
			return m[3]
		}
		if r.sub.budget -= len(own.value.s); r.sub.budget < 0 {
			fail(errExpanded.Error(), "")
			return ref
		}
		if u.read[m[1]] = true; topologies.IsSecret(m[1]) {
			e.holds(own.text.s)
		}
		return own.value.trim().s
	})
	return ok
}

// rename replaces names in a list of interceptors.
func rename(list *entry, names map[string]string) {
	words := strings.Fields(list.text.s)
	for i, word := range words {
		if other, ok := names[word]; ok {
			words[i] = other
		}
	}
	list.value.s = strings.Join(words, " ")
	list.text = text{s: list.value.s, file: list.value.file, runs: []run{{0, list.value.pos(0).Line, 0}}}
	list.substituted = true
}

func (r *reader) noteReplaced(u *interceptorUse, chain []*replacement) {
	var kinds []string
	var related []topologies.Related
	for _, m := range chain {
		for _, p := range m.props {
			if p.key.s == "type" {
				kinds = append(kinds, p.value.trim().s)
			}
		}
		related = append(related, topologies.Related{Pos: m.name.pos(0), Text: fmt.Sprintf("mapping entry %q", m.name.s)})
	}
	hint := ""
	if unread := slices.DeleteFunc(slices.Sorted(maps.Keys(u.props)), func(name string) bool { return u.read[name] }); len(unread) > 0 {
		hint = "the mapping does not use its properties " + shorten(strings.Join(unread, ", "))
	}
	typ := u.props["type"]
	r.fault(u.agent(), "SL0520", topologies.Note, typ.valueSpan(),
		fmt.Sprintf("%s: %s is replaced by %s", u.title(), typ.text.s, strings.Join(kinds, ", then ")), hint, "", related...)
}

func (u *interceptorUse) agent() string {
	agent, _, _ := strings.Cut(u.list.name.s, ".")
	return agent
}

func (u *interceptorUse) title() string {
	return fmt.Sprintf("interceptor %q of source %q", u.name, strings.Split(u.list.name.s, ".")[2])
}
