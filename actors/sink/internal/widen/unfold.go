package widen

import (
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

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
		if data[0] == datum.NullBranch {
			data = c.unknown.unfold(c.unknown.findAt(change, steps), t)
		}
		return next(dst, data)
	}
}

// unfold returns the nullable datum of t for an entry, which may be nil. It is null for one of another shape.
func (u *unknown) unfold(e *entry, t *datum.Type) []byte {
	isList := t.Kind == datum.Array
	if e == nil || isList && e.value[0] != '[' || !isList && e.value[0] != '{' {
		return nullDatum
	}
	u.remove(e)
	prefix := slices.Concat(u.key, []byte("."))
	values, count := jsonscan.Open(e.value), 0
	for value := values.Next(); value != nil; value = values.Next() {
		if isList {
			u.addUnfolded(strconv.AppendInt(slices.Clone(prefix), int64(count), 10), value)
		} else {
			u.addUnfolded(jsonscan.Unescape(slices.Clone(prefix), value[1:len(value)-1]), values.Next())
		}
		count++
	}
	data := []byte{datum.ValueBranch}
	if isList {
		return datum.EndItems(append(data, slices.Repeat(nullDatum, count)...), len(data), count)
	}
	return append(data, slices.Repeat(nullDatum, len(t.Fields))...)
}

// addUnfolded adds the entry that a lookup of key finds from now on. If a repeated member or a name
// with a dot has that key already, both stay, and the new one is stored with a number.
func (u *unknown) addUnfolded(key, value []byte) {
	if value[0] == 'n' {
		return
	}
	stored := key
	for n := len(u.entries); u.lookup(stored) != nil; n++ {
		stored = strconv.AppendInt(slices.Concat(key, []byte("_")), int64(n), 10)
	}
	if u.unfolded == nil {
		u.unfolded = map[string]int{}
	}
	u.unfolded[string(key)], u.unfolded[string(stored)] = len(u.entries), len(u.entries)
	u.entries = append(u.entries, entry{key: stored, value: value})
}
