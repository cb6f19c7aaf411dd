package table

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// A type, a field and a value of a Protobuf enum have a stable name: the one that the table saw first.

// namedType is a record, message, enum or fixed through all of its versions, as it is stored.
type namedType struct {
	Names   []string         `json:"names"` // full names; the first is the stable one
	Fields  []*namedField    `json:"fields,omitempty"`
	Numbers map[int64]string `json:"numbers,omitempty"`
	// Spread says that the fields of a record of this type are the table's columns, even within a union.
	Spread bool `json:"spread,omitempty"`
}

// namedField has a Name that is unique within its type.
type namedField struct {
	Name string `json:"name"`
	// Keys are its Avro names, oldest first, or # and its Protobuf number.
	Keys []string `json:"keys"`
}

type namedTypes []*namedType

func (all namedTypes) find(name string) *namedType {
	return all.findFunc(func(n *namedType) bool { return slices.Contains(n.Names, name) })
}

func (all namedTypes) findFunc(match func(*namedType) bool) *namedType {
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i]
	}
	return nil
}

// namesOf returns all names of a type.
func (all namedTypes) namesOf(name string) []string {
	if n := all.find(name); n != nil {
		return n.Names
	}
	return nil
}

// keysOf returns all names of a field.
func (all namedTypes) keysOf(record, field string) []string {
	if n := all.find(record); n != nil {
		for _, f := range n.Fields {
			if slices.Contains(f.Keys, field) {
				return f.Keys
			}
		}
	}
	return nil
}

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// renamer copies the types of one schema with their stable names, and adds new names to known.
type renamer struct {
	options *Options
	known   *namedTypes
	// history returns the names in all versions of the subject: an alias may stand only in a
	// version that has no records.
	history func() namedTypes

	own    map[string]bool // the full names in the schema
	copies map[*datum.Type]*datum.Type
	fields int // in copies
}

func (r *renamer) rename(root *datum.Type) *datum.Type {
	r.own, r.copies = map[string]bool{}, map[*datum.Type]*datum.Type{}
	r.noteNames(root, map[*datum.Type]bool{nil: true})
	return r.copy(root)
}

func (r *renamer) noteNames(t *datum.Type, seen map[*datum.Type]bool) {
	if seen[t] {
		return
	}
	seen[t], r.own[t.Name] = true, true
	r.noteNames(t.Items, seen)
	for _, b := range t.Branches {
		r.noteNames(b, seen)
	}
	for _, f := range t.Fields {
		r.noteNames(f.Type, seen)
	}
}

func (r *renamer) copy(from *datum.Type) *datum.Type {
	if t := r.copies[from]; t != nil || from == nil {
		return t
	}
	t := new(*from)
	r.copies[from], r.fields = t, r.fields+len(from.Fields)
	r.options.interpret(t)
	fields := slices.Clone(from.Fields)
	if from.Name != "" {
		n := r.identify(from)
		t.Name, t.Numbers = n.Names[0], n.renameNumbers(from.Numbers)
		r.renameFields(n, from.Name, fields)
	}
	for i := range fields {
		fields[i].Type = r.copy(fields[i].Type)
	}
	t.Items, t.Branches = r.copy(from.Items), nil
	for _, b := range from.Branches {
		t.Branches = append(t.Branches, r.copy(b))
	}
	if t.Kind == datum.Record {
		t.SetFields(fields...)
	}
	return t
}

func isProtobuf(t *datum.Type) bool {
	return t.Numbers != nil || len(t.Fields) > 0 && (t.Fields[0].Number > 0 || isUnknown(t.Fields[0]))
}

// isUnknown reports whether f holds what a Protobuf message does not declare.
func isUnknown(f datum.Field) bool { return f.OmitEmpty && f.Name == datum.UnknownField }

// identify finds t by its name, by an alias, or without its namespace, which Avro ignores.
func (r *renamer) identify(t *datum.Type) *namedType {
	n := r.known.find(t.Name)
	if n != nil {
		return n
	}
	vacant := func(match func(string) bool) *namedType {
		return r.known.findFunc(func(n *namedType) bool {
			return !slices.ContainsFunc(n.Names, func(name string) bool { return r.own[name] }) && slices.ContainsFunc(n.Names, match)
		})
	}
	if !isProtobuf(t) {
		n = vacant(func(name string) bool {
			return slices.Contains(t.Aliases, name) || unqualified(name) == unqualified(t.Name) || slices.Contains(r.history().namesOf(t.Name), name)
		})
	}
	if n == nil {
		n = new(namedType)
		*r.known = append(*r.known, n)
	}
	n.Names = append(n.Names, t.Name)
	for _, alias := range t.Aliases {
		if !r.own[alias] && r.known.find(alias) == nil {
			n.Names = append(n.Names, alias)
		}
	}
	return n
}

// renameFields gives the fields of a record their stable names. Their other names become aliases.
func (r *renamer) renameFields(n *namedType, record string, fields []datum.Field) {
	keys, unclaimed, own := make([]string, len(fields)), map[string]int{}, map[string]bool{}
	for i, f := range fields {
		if keys[i] = f.Name; f.Number > 0 && !r.options.Debezium { // Connect renumbers fields when a column is dropped
			keys[i] = "#" + strconv.Itoa(f.Number)
		}
		unclaimed[keys[i]], own[f.Name] = i, true
	}
	taken, vacant := map[string]bool{}, map[string]*namedField{} // the latter by key
	claim := func(known *namedField, i int) {
		f := &fields[i]
		f.Name, f.Aliases = known.Name, slices.Concat(known.Keys, []string{f.Name})
		delete(unclaimed, keys[i])
		for _, key := range known.Keys {
			delete(vacant, key)
		}
	}
	for _, known := range n.Fields {
		taken[known.Name] = true
		for _, key := range slices.Backward(known.Keys) { // a new field may have taken an old name
			if i, ok := unclaimed[key]; ok {
				claim(known, i)
				break
			}
			vacant[key] = known
		}
	}
	for _, i := range slices.Sorted(maps.Values(unclaimed)) {
		f, aliases := fields[i], fields[i].Aliases
		if len(vacant) > 0 && f.Number == 0 {
			aliases = slices.Concat(aliases, r.history().keysOf(record, f.Name))
		}
		known := &namedField{Keys: slices.DeleteFunc(slices.Clone(f.Aliases), func(alias string) bool { return own[alias] })}
		if at := slices.IndexFunc(aliases, func(alias string) bool { return vacant[alias] != nil }); at >= 0 {
			known = vacant[aliases[at]]
		} else {
			known.Name = FreeName(f.Name, func(name string) bool { return taken[name] || name != f.Name && own[name] })
			n.Fields, taken[known.Name] = append(n.Fields, known), true
		}
		known.Keys = append(known.Keys, keys[i])
		claim(known, i)
	}
}

// renameNumbers returns the stable names of all values that a Protobuf enum has had.
func (n *namedType) renameNumbers(own map[int64]string) map[int64]string {
	if own == nil {
		return nil
	}
	if n.Numbers == nil {
		n.Numbers = map[int64]string{}
	}
	taken := map[string]bool{}
	for _, name := range n.Numbers {
		taken[name] = true
	}
	for _, number := range slices.Sorted(maps.Keys(own)) {
		if _, known := n.Numbers[number]; !known {
			name := FreeName(own[number], func(name string) bool { return taken[name] })
			n.Numbers[number], taken[name] = name, true
		}
	}
	return n.Numbers
}
