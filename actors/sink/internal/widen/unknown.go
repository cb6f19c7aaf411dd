package widen

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// unknownColumn has the JSON object that datum.Unmapped makes.
const unknownColumn = "_unknown"

// unknownAt returns the index of that column in the type of a row, or -1.
func unknownAt(row *datum.Type) int {
	return slices.IndexFunc(row.Fields, func(f datum.Field) bool {
		kind := valueOf(f.Type).Kind
		return f.Name == unknownColumn && f.Type.Kind == datum.Union && (kind == datum.String || kind == datum.JSON)
	})
}

// unknown is the column _unknown of one row.
type unknown struct {
	entries []entry // in the object's order
	sorted  []int   // of the entries that load has found, by key
	changed bool
	usable  bool       // it is null or an object, and not some text that another writer has put there
	items   []position // the lists and maps that the conversion is in, outermost first

	unfolded  map[string]int // the entries of the innermost unfolded object or list that it is in, by key; else nil
	mayRepeat bool           // unfold has added keys

	key, keys, text, encoded []byte
}

type entry struct {
	key, value []byte
	removed    bool
}

// position is an item of a list or map in the field at Path[depth].
type position struct {
	depth int
	kind  datum.Kind
	index int
	key   []byte
}

// load takes the column's datum, and keeps parts of it.
func (u *unknown) load(data []byte) {
	u.entries, u.sorted, u.keys, u.changed = u.entries[:0], u.sorted[:0], u.keys[:0], false
	u.mayRepeat = false
	if u.usable = data[0] == datum.NullBranch; u.usable {
		return
	}
	object := datum.Value{Type: datum.Any, Data: data[1:]}.Content()
	if u.usable = bytes.HasPrefix(object, []byte("{")) && jsonscan.Valid(object); !u.usable {
		return
	}
	members := jsonscan.Open(object)
	for key := members.Next(); key != nil; key = members.Next() {
		start := len(u.keys)
		u.keys = jsonscan.Unescape(u.keys, key[1:len(key)-1])
		u.sorted = append(u.sorted, len(u.entries))
		u.entries = append(u.entries, entry{key: u.keys[start:], value: members.Next()})
	}
	slices.SortFunc(u.sorted, func(a, b int) int { return bytes.Compare(u.entries[a].key, u.entries[b].key) })
}

// find returns the entry of a change's field at the current position, or nil.
func (u *unknown) find(change *Change) *entry { return u.findAt(change, len(change.Field)) }

// findAt is find for the first steps of that field's path. It leaves the key in u.key.
func (u *unknown) findAt(change *Change, steps int) *entry {
	if len(u.sorted) == 0 || steps == 0 {
		return nil
	}
	if e := u.lookup(u.keyOf(change, steps)); e != nil && !e.removed {
		return e
	}
	return nil
}

func (u *unknown) lookup(key []byte) *entry {
	if at, found := u.unfolded[string(key)]; found {
		return &u.entries[at]
	}
	if u.unfolded != nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(u.sorted, key, func(at int, key []byte) int { return bytes.Compare(u.entries[at].key, key) })
	if !found {
		return nil
	}
	return &u.entries[u.sorted[i]]
}

// keyOf returns a key such as items.0.price, which is valid until the next call.
func (u *unknown) keyOf(change *Change, steps int) []byte {
	key, items := u.key[:0], u.items
	for i, name := range change.Field[:steps] {
		if i > 0 {
			key = append(key, '.')
		}
		key = append(key, name...)
		for depth := len(change.Path) - len(change.Field) + i; len(items) > 0 && items[0].depth <= depth; items = items[1:] {
			if key = append(key, '.'); items[0].kind == datum.Map {
				key = append(key, items[0].key...)
			} else {
				key = strconv.AppendInt(key, int64(items[0].index), 10)
			}
		}
	}
	u.key = key
	return key
}

func (u *unknown) remove(e *entry) { e.removed, u.changed = true, true }

// add keeps a value under the key of a change's field, with a number if that is taken.
func (u *unknown) add(change *Change, value []byte) {
	if !u.usable {
		return
	}
	first := u.keyOf(change, len(change.Field))
	key := slices.Clone(first)
	for n := 2; slices.ContainsFunc(u.entries, func(e entry) bool { return !e.removed && bytes.Equal(e.key, key) }); n++ {
		key = strconv.AppendInt(append(key[:len(first)], '_'), int64(n), 10)
	}
	u.entries, u.changed = append(u.entries, entry{key: key, value: value}), true
}

// encode returns the column's datum, which is null without entries. It is valid until the next call.
func (u *unknown) encode() []byte {
	if u.mayRepeat {
		u.numberRepeats()
	}
	u.text = append(u.text[:0], '{')
	for _, e := range u.entries {
		if !e.removed {
			u.text = append(datum.AppendName(u.text, e.key), e.value...)
		}
	}
	u.text = append(u.text, '}')
	u.encoded = datum.AppendNullable(u.encoded[:0], u.text, len(u.text) > len("{}"))
	return u.encoded
}

// A row from before its schema declared an object or a list has that whole in _unknown. Unfolding
// makes it a struct or a list of nulls, and gives each member or item an entry of its own. The
// columns below then take their values from those as from any other entry.

// unfolds reports whether the objects and lists on the way to the column may be in _unknown.
func (change *Change) unfolds() bool { return change.Lists != nil }

// inLists returns the type of the field at Path[depth] for rows that lack it. inner is within its lists.
func (change *Change) inLists(depth int, inner *datum.Type) *datum.Type {
	t := datum.Nullable(inner)
	for range change.Lists[change.stepsTo(depth)-1] {
		t = datum.Nullable(&datum.Type{Kind: datum.Array, Items: t})
	}
	return t
}

// stepsTo counts the steps of Field up to and with Path[depth].
func (change *Change) stepsTo(depth int) int {
	return depth + 1 - (len(change.Path) - len(change.Field))
}

// unfolding returns a step for a nullable t in the field at Path[depth], which unfolds in place of a null.
func (c *Converter) unfolding(t *datum.Type, change *Change, depth int, next step) step {
	isRequired := func(f datum.Field) bool { return f.Type.Kind != datum.Union }
	holdsNulls := t.Kind == datum.Array && t.Items.Kind == datum.Union || t.Kind == datum.Record && !slices.ContainsFunc(t.Fields, isRequired)
	steps := change.stepsTo(depth)
	if !holdsNulls || steps < 1 {
		return next
	}
	return func(dst, data []byte) ([]byte, error) {
		u := &c.unknown
		if data[0] == datum.NullBranch {
			defer func(outer map[string]int) { u.unfolded = outer }(u.unfolded)
			data = u.unfold(u.findAt(change, steps), t)
		}
		return next(dst, data)
	}
}

// unfold returns the nullable datum of t for an entry, which may be nil. It is null for one of
// another shape. Otherwise lookups find only its members or items, until the caller resets
// u.unfolded: a member named "to.city" beside the object "to" is not its city.
func (u *unknown) unfold(e *entry, t *datum.Type) []byte {
	isList := t.Kind == datum.Array
	if e == nil || isList && e.value[0] != '[' || !isList && e.value[0] != '{' {
		return nullDatum
	}
	u.remove(e)
	u.unfolded, u.mayRepeat = map[string]int{}, true
	values, count := jsonscan.Open(e.value), 0
	for value := values.Next(); value != nil; value = values.Next() {
		key := slices.Concat(u.key, []byte("."))
		if isList {
			key = strconv.AppendInt(key, int64(count), 10)
		} else {
			key, value = jsonscan.Unescape(key, value[1:len(value)-1]), values.Next()
		}
		if value[0] != 'n' {
			u.unfolded[string(key)] = len(u.entries) // of a repeated member, the column gets the last
			u.entries = append(u.entries, entry{key: key, value: value})
		}
		count++
	}
	data := []byte{datum.ValueBranch}
	if isList {
		return datum.EndItems(append(data, slices.Repeat(nullDatum, count)...), len(data), count)
	}
	return append(data, slices.Repeat(nullDatum, len(t.Fields))...)
}

// numberRepeats makes the keys differ, as datum.Unmapped does for a new row. That type has a size
// limit, and a stored row cannot be refused.
func (u *unknown) numberRepeats() {
	uses := map[string]int{}
	for i, e := range u.entries {
		if e.removed {
			continue
		}
		key := string(e.key)
		for uses[key]++; uses[key] > 1; uses[key]++ {
			key += "_" + strconv.Itoa(uses[key])
		}
		u.entries[i].key = []byte(key)
	}
}
