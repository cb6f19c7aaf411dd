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
