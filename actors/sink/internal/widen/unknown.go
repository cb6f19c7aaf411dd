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
