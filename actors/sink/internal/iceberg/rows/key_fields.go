package rows

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// maxKeyTables bounds Keys.Tables. The table that has been known longest is forgotten first.
const maxKeyTables = 1000

// Keys are the fields of the primary keys in one topic of Debezium. KeyColumn has only a key's
// values, so a key with other fields would leave its row stale, or replace another.
// persistence/FORMAT.md describes its JSON. The zero value knows no key.
//
// Invariant: each of Tables has an index of Shapes.
type Keys struct {
	Shapes []keyShape `json:"shapes,omitempty"`
	// Tables is by source table, since those of one topic may have different keys.
	Tables map[string]tableKey `json:"tables,omitempty"`
	// From is where a primary key has last changed. Earlier events are skipped: the table that had them is gone.
	From logPlace `json:"from,omitzero"`
	// Learned is set with each change of the above. Whoever stores them clears it.
	Learned bool `json:"-"`
}

type tableKey struct {
	Shape int      `json:"shape"`
	Since logPlace `json:"since"` // of the first event that was read
}

// logPlace is the time and the position of a change in the database's log.
type logPlace [2]int64

func (p logPlace) compare(other logPlace) int { return slices.Compare(p[:], other[:]) }

// keyShape has the fields in the order of their values in KeyColumn.
type keyShape []keyField

type keyField struct {
	// Names are those that the column has had.
	Names []string `json:"names"`
	// Column is its place in the row, or -1.
	Column int       `json:"column"`
	Kind   valueKind `json:"kind,omitempty"`
	// Text says that a number has become text, whose values may be numbers or not.
	Text bool `json:"text,omitempty"`
}

// valueKind is how JSON spells a value. It is empty for null and what is rare in a key.
type valueKind string

const (
	numberKind valueKind = "number"
	stringKind valueKind = "string"
)

func kindOf(value []byte) valueKind {
	switch c := value[0]; {
	case c == '"':
		return stringKind
	case c == '-', '0' <= c && c <= '9':
		return numberKind
	}
	return ""
}

func (f *keyField) isKindOf(value []byte) bool {
	return f.Kind == "" || f.Kind == cmp.Or(kindOf(value), f.Kind)
}

// KeyChange is the error for an event whose key has other fields than its table's earlier events.
type KeyChange struct {
	text string
	at   logPlace // the first place that is known to have the later key
}

func (c *KeyChange) Error() string { return c.text }

// StartOver forgets all keys, for a table that begins after the change.
func (k *Keys) StartOver(c *KeyChange) { *k = Keys{From: c.at, Learned: true} }

// arrange orders and spells the values of the key of e as earlier events have.
// Its error is a *KeyChange or ErrSkip.
func (k *Keys) arrange(e *event, key *keyValues) error {
	if e.change.Op == 0 {
		return k.arrangeTombstone(key)
	}
	at := logPlace{e.sourceMs, e.sourcePosition}
	if e.sourceMs != 0 && at.compare(k.From) < 0 {
		return ErrSkip
	}
	known, ok := k.Tables[string(e.table)]
	if !ok {
		k.learn(e, key)
		return nil
	}
	shape := k.Shapes[known.Shape]
	if !shape.order(key) && shape.rename(e, key) {
		k.Learned = true
	}
	if shape.order(key) {
		k.Learned = shape.noteText(key) || k.Learned
		if shape.spell(key) {
			return nil
		}
	}
	if at.compare(known.Since) < 0 { // a partition that lags has the earlier key
		at = known.Since
	}
	return &KeyChange{fmt.Sprintf("the primary key of %s is (%s) in the table, and (%s) in a record",
		cmp.Or(string(e.table), "the source table"), shape, shapeOf(e, key)), at}
}

// arrangeTombstone goes by any shape that fits, since a tombstone names no table.
func (k *Keys) arrangeTombstone(key *keyValues) error {
	for _, shape := range k.Shapes {
		if shape.order(key) && shape.hasKinds(key) {
			return nil
		}
	}
	for _, shape := range k.Shapes {
		if shape.order(key) && shape.spell(key) {
			return nil
		}
	}
	if k.From != (logPlace{}) { // the values of an earlier key could name another row
		return ErrSkip
	}
	return nil
}

// arrangeOther is for the other key of an event that arrange has accepted.
func (k *Keys) arrangeOther(e *event, key *keyValues) {
	if known, ok := k.Tables[string(e.table)]; ok && k.Shapes[known.Shape].order(key) {
		k.Shapes[known.Shape].spell(key)
	}
}

// learn is for the first event of a source table. Tables with the same fields get one order.
func (k *Keys) learn(e *event, key *keyValues) {
	index := slices.IndexFunc(k.Shapes, func(s keyShape) bool { return s.order(key) && s.hasKinds(key) })
	if len(k.Tables) >= maxKeyTables {
		k.forgetOldest()
	}
	if index < 0 {
		index = k.unusedShape()
		k.Shapes[index] = shapeOf(e, key)
	}
	if k.Tables == nil {
		k.Tables = map[string]tableKey{}
	}
	k.Tables[string(e.table)] = tableKey{index, logPlace{e.sourceMs, e.sourcePosition}}
	k.Learned = true
}

func (k *Keys) forgetOldest() {
	delete(k.Tables, slices.MinFunc(slices.Sorted(maps.Keys(k.Tables)), func(a, b string) int {
		return k.Tables[a].Since.compare(k.Tables[b].Since)
	}))
}

// unusedShape returns an index of Shapes that no table has, so that there are no more shapes than tables.
func (k *Keys) unusedShape() int {
	used := make([]bool, len(k.Shapes)+1)
	for _, t := range k.Tables {
		used[t.Shape] = true
	}
	index := slices.Index(used, false)
	if index == len(k.Shapes) {
		k.Shapes = append(k.Shapes, nil)
	}
	return index
}

// Valid reports whether what was read from JSON keeps the invariant.
func (k *Keys) Valid() bool {
	for _, t := range k.Tables {
		if t.Shape < 0 || t.Shape >= len(k.Shapes) {
			return false
		}
	}
	return true
}

func shapeOf(e *event, key *keyValues) (s keyShape) {
	for _, f := range key.fields {
		s = append(s, keyField{Names: []string{string(f.name)}, Column: e.columnOf(string(f.name)), Kind: kindOf(f.value)})
	}
	return s
}

// columnOf returns the place of a field in the row of a change event, or -1.
func (e *event) columnOf(name string) int {
	row, err := e.change.Row()
	if err != nil || row.Data == nil {
		return -1
	}
	column := 0
	for other := range row.Members {
		if string(other) == name {
			return column
		}
		column++
	}
	return -1
}

func (s keyShape) String() string {
	var fields []string
	for _, f := range s {
		fields = append(fields, strings.TrimSpace(strings.Join(f.Names, " or ")+" "+string(f.Kind)))
	}
	return strings.Join(fields, ", ")
}

// find returns the index of the field among those of a key, or -1.
func (f *keyField) find(key *keyValues) int {
	for _, name := range f.Names {
		if i := key.index(name); i >= 0 {
			return i
		}
	}
	return -1
}

// order sorts a key that has just the fields of s. It leaves any other as it is, and reports false.
func (s keyShape) order(key *keyValues) bool {
	if len(s) != len(key.fields) {
		return false
	}
	for i := range s {
		if s[i].find(key) < 0 {
			return false
		}
	}
	for i := range s {
		from := s[i].find(key)
		key.fields[i], key.fields[from] = key.fields[from], key.fields[i]
	}
	return true
}

// rename notes the new names of columns, if that is all that keeps a key from fitting.
// A column counts as renamed if the row has lost its name, and has a field of the key in its place.
func (s keyShape) rename(e *event, key *keyValues) bool {
	if len(s) != len(key.fields) {
		return false
	}
	names := map[int]string{}
	for i, f := range s {
		if f.find(key) >= 0 {
			continue
		}
		isKnown := func(v keyValue) bool {
			return slices.ContainsFunc(s, func(other keyField) bool { return slices.Contains(other.Names, string(v.name)) })
		}
		next := slices.IndexFunc(key.fields, func(v keyValue) bool {
			return !isKnown(v) && e.columnOf(string(v.name)) == f.Column && f.isKindOf(v.value)
		})
		if f.Column < 0 || next < 0 || slices.ContainsFunc(f.Names, func(name string) bool { return e.columnOf(name) >= 0 }) {
			return false
		}
		names[i] = string(key.fields[next].name)
	}
	for i, name := range names {
		s[i].Names = append(s[i].Names, name)
	}
	return true
}

// hasKinds takes a key that is in order.
func (s keyShape) hasKinds(key *keyValues) bool {
	for i := range s {
		if !s[i].isKindOf(key.fields[i].value) {
			return false
		}
	}
	return true
}

// noteText reports whether it has found a number that has become text. Only a number in quotes shows that:
// other strings may be a new spelling of the same values, as those of dates and decimals are.
func (s keyShape) noteText(key *keyValues) (found bool) {
	for i := range s {
		if s[i].Kind == numberKind && !s[i].Text && quotedNumber(key.fields[i].value) != nil {
			s[i].Text, found = true, true
		}
	}
	return found
}

// spell gives numbers that have become text their earlier spelling. It reports false if a value has another kind.
func (s keyShape) spell(key *keyValues) bool {
	for i := range s {
		if !s[i].Text && !s[i].isKindOf(key.fields[i].value) {
			return false
		}
	}
	for i := range s {
		if !s[i].Text {
			continue
		}
		if number := quotedNumber(key.fields[i].value); number != nil {
			key.fields[i].value = trimFraction(number)
		}
	}
	return true
}

// quotedNumber returns the content of a string that is a number in JSON, or nil.
func quotedNumber(value []byte) []byte {
	if len(value) < 3 || value[0] != '"' {
		return nil
	}
	content := value[1 : len(value)-1]
	if kindOf(content) != numberKind || kindOf(content[len(content)-1:]) != numberKind || !jsonscan.Valid(content) {
		return nil
	}
	return content
}
