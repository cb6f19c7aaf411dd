package table

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// renamer copies the types of one schema with their stable names, and adds new names to known.
type renamer struct {
	options  *Options
	known    *namedTypes
	allTypes bool // see table.AllTypes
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
	r.options.interpret(t, r.allTypes)
	fields := slices.Clone(from.Fields)
	if from.Name != "" {
		n := r.identify(from)
		if t.Name = n.Names[0]; from.Numbers != nil {
			t.Numbers = r.renameNumbers(n, from)
		} else {
			r.renameFields(n, t, from.Name, fields)
		}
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
		n = &namedType{Versions: map[uint32]int{}}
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

// renameFields gives the fields of a record their stable names. Their other names become aliases, their own last.
func (r *renamer) renameFields(n *namedType, t *datum.Type, record string, fields []datum.Field) {
	members := make([]member, len(fields))
	for i, f := range fields {
		if members[i] = (member{name: f.Name, aliases: f.Aliases}); f.Number > 0 && !r.options.Debezium { // Connect renumbers fields when a column is dropped
			members[i].number = numberKey(int64(f.Number))
		}
	}
	places := n.identify(members, func(key string) []string { return r.history().keysOf(record, key) }, true)
	for i, at := range places {
		f := &fields[i]
		f.Name, f.Aliases = n.Fields[at].Name, append(n.Fields[at].names(), f.Name)
	}
	if !slices.IsSorted(places) {
		for i := range places {
			t.PrintOrder = append(t.PrintOrder, i)
		}
		slices.SortFunc(t.PrintOrder, func(a, b int) int { return places[a] - places[b] })
	}
}

// renameNumbers returns the stable names of all values that a Protobuf enum has had.
func (r *renamer) renameNumbers(n *namedType, enum *datum.Type) map[int64]string {
	var members []member
	numbers := slices.Sorted(maps.Keys(enum.Numbers))
	for _, number := range numbers {
		members = append(members, member{name: enum.Numbers[number], number: numberKey(number)})
	}
	names := n.numbers()
	for i, at := range n.identify(members, func(key string) []string { return r.history().keysOf(enum.Name, key) }, false) {
		names[numbers[i]] = n.Fields[at].Name
	}
	return names
}
