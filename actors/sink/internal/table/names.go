package table

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// A type, a field and a value of a Protobuf enum have a stable name: the one that the table saw first.

// namedType is a record, message, enum or fixed through all of its versions, as it is stored.
type namedType struct {
	Names  []string      `json:"names"` // full names; the first is the stable one
	Fields []*namedField `json:"fields,omitempty"`
	// Versions has the length of Fields after each version, by a hash of its keys. Later fields are not that version's.
	Versions map[uint32]int `json:"versions"`
	// Spread says that the fields of a record of this type are the table's columns, even within a union.
	Spread bool `json:"spread,omitempty"`
}

// namedField is a field, or a value of a Protobuf enum.
type namedField struct {
	Name string `json:"name"`
	// Keys are its names, oldest first; in Protobuf each follows its numberKey.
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

// member is a field or an enum's value in one version of a type.
type member struct {
	name    string
	number  string // see numberKey; "" in Avro
	aliases []string
}

func numberKey(number int64) string { return fmt.Sprintf("#%d ", number) }

func (m member) key() string { return m.number + m.name }

// names returns all that f has had.
func (f *namedField) names() (names []string) {
	for _, key := range f.Keys {
		if _, name, ok := strings.Cut(key, " "); ok && key[0] == '#' {
			key = name
		}
		names = append(names, key)
	}
	return names
}

// numbers returns the first name of each value of a Protobuf enum.
func (n *namedType) numbers() map[int64]string {
	names := map[int64]string{}
	for _, f := range slices.Backward(n.Fields) {
		var number int64
		if _, err := fmt.Sscanf(f.Keys[0], "#%d ", &number); err == nil {
			names[number] = f.Name
		}
	}
	return names
}

// identify returns the index in n.Fields of each member of a version, and adds the new ones.
// related returns the keys that a member has in the versions of its subject, or nil if it cannot tell.
// A stable name is unique among the members or, with unique, in all of n.
func (n *namedType) identify(members []member, related func(key string) []string, unique bool) []int {
	places, unclaimed, own := make([]int, len(members)), map[string]int{}, map[string]bool{}
	for i, m := range members {
		unclaimed[m.key()], own[m.name] = i, true
	}
	version := crc32.ChecksumIEEE(fmt.Appendf(nil, "%q", slices.Sorted(maps.Keys(unclaimed))))
	count, seen := n.Versions[version]
	var vacant []int
	taken := map[string]bool{}
	for at, f := range slices.Backward(n.Fields) { // a newer field may have taken an old name
		if i, ok := f.latestOf(unclaimed); ok && (!seen || at < count) {
			places[i], taken[f.Name] = at, true
			delete(unclaimed, members[i].key())
		} else {
			vacant, taken[f.Name] = append(vacant, at), taken[f.Name] || unique
		}
	}
	added := slices.Sorted(maps.Values(unclaimed))
	continueWith := func(successor func(m member) int) {
		added = slices.DeleteFunc(added, func(i int) bool {
			v := successor(members[i])
			if v < 0 {
				return false
			}
			f := n.Fields[vacant[v]]
			places[i], f.Keys, taken[f.Name] = vacant[v], append(f.Keys, members[i].key()), true
			vacant = slices.Delete(vacant, v, v+1)
			return true
		})
	}
	continueWith(func(m member) int { return n.renamedTo(m, vacant, related) })
	if unique {
		continueWith(func(m member) int { return n.renumberedTo(m, vacant) })
	}
	for _, i := range added {
		m := members[i]
		name := columnname.Free(m.name, func(name string) bool { return taken[name] || name != m.name && own[name] })
		keys := slices.DeleteFunc(slices.Clone(m.aliases), func(alias string) bool { return own[alias] || taken[alias] })
		places[i], taken[name] = len(n.Fields), true
		n.Fields = append(n.Fields, &namedField{name, append(keys, m.key())})
	}
	if !seen || len(unclaimed) > 0 {
		n.Versions[version] = len(n.Fields)
	}
	return places
}

// latestOf looks up f's keys, the newest first.
func (f *namedField) latestOf(byKey map[string]int) (int, bool) {
	for _, key := range slices.Backward(f.Keys) {
		if i, ok := byKey[key]; ok {
			return i, true
		}
	}
	return 0, false
}

// renamedTo returns which of the vacant fields has become m, or -1. A number alone proves that
// only where the subject cannot tell: an unrelated message may have the same name.
func (n *namedType) renamedTo(m member, vacant []int, related func(key string) []string) int {
	if len(vacant) == 0 {
		return -1
	}
	keys := related(m.key())
	return slices.IndexFunc(vacant, func(at int) bool {
		return slices.ContainsFunc(n.Fields[at].Keys, func(key string) bool {
			return slices.Contains(m.aliases, key) || slices.Contains(keys, key) || keys == nil && m.number != "" && strings.HasPrefix(key, m.number)
		})
	})
}

// renumberedTo returns which of the vacant fields has m's name under another number, or -1. That is
// how a field of Protobuf changes its type, and a query by the name must see both.
func (n *namedType) renumberedTo(m member, vacant []int) int {
	return slices.IndexFunc(vacant, func(at int) bool {
		names := n.Fields[at].names()
		return m.number != "" && n.Fields[at].Name == m.name && names[len(names)-1] == m.name
	})
}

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
