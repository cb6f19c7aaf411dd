package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// need is a wider type for a scalar column.
type need struct {
	column *column
	to     widen.Type
}

// misfit is a value of a typed record that its column does not hold as it is.
type misfit struct {
	column *column
	typ    *datum.Type // as its schema says
	json   []byte      // nil for a datum
}

// refusalKey is a column that cannot be rewritten: its table, and its Change.Path with dots.
type refusalKey struct{ table, path string }

// needsOf returns the wider columns that a record of p needs, or a *Misfit.
func (s *Set) needsOf(p *plan, misfits []misfit) ([]need, error) {
	needs := slices.Clone(p.rewrites)
	for _, m := range misfits {
		to, reason := s.widerForMisfit(p, m)
		if reason != "" {
			return nil, &Misfit{Field: strings.Join(fieldsOf(p.table.Root.pathTo(m.column)), "."), Reason: reason}
		}
		needs = append(needs, need{m.column, to})
	}
	return needs, nil
}

// widerForMisfit returns a type that is wider than that of m's column, or the reason why there is none.
func (s *Set) widerForMisfit(p *plan, m misfit) (to widen.Type, reason string) {
	c := m.column
	shape := shapeOfJSON(m.json)
	if m.json == nil || m.typ.Form == datum.VariableDecimal {
		shape = shapeOfType(m.typ)
	}
	switch {
	case !c.isScalar() && c.Given:
		return to, c.notOurs()
	case !c.isScalar() || shape != scalarShape:
		return to, c.otherShape(shape, "give the field a new name in its schema, or send such records to another table")
	case m.typ.IsScalar():
		to = p.matcher.wider(c, m.typ)
	case m.json[0] == '"':
		to = widen.Text
	default:
		to = widerFor(c.typ(), m.json)
	}
	if to == c.typ() { // the type fits, and this value does not
		to = widen.Text
	}
	return to, s.obstacle(p.columns.Table, c, to)
}

// obstacle says why a column of an open table cannot widen, and what to do about it. It is "" if it can.
func (s *Set) obstacle(table string, c *column, to widen.Type) string {
	switch {
	case c.Given:
		return c.notOurs()
	case to == c.typ():
		return "no column can hold the value: correct the record"
	case s.options.frozen():
		return fmt.Sprintf("its column would have to widen from %s to %s, and addColumns is false: set addColumns = true, or correct the record", nameOfType(c.typ()), nameOfType(to))
	case s.needsNoRewrite(table, need{c, to}):
		return ""
	}
	if why := s.refusal(table, c); why != nil {
		return fmt.Sprintf("its column cannot widen from %s to %s: %v", nameOfType(c.typ()), nameOfType(to), why)
	}
	return ""
}

// needsNoRewrite is for a column of an open table.
func (s *Set) needsNoRewrite(table string, n need) bool {
	if n.to == n.column.typ() {
		return !n.column.Unfilled
	}
	return s.options.widensInPlace(n.column, n.to) || slices.Contains(s.open[table].unused, n.column)
}

// refusal returns what Refuse was told of a column of an open table, or nil.
func (s *Set) refusal(table string, c *column) error {
	if len(s.refused) == 0 {
		return nil
	}
	return s.refused[refusalKey{table, strings.Join(s.namesOf(s.open[table].Root.pathTo(c)), ".")}]
}

// widenInPlace widens the columns of an open table, which commit must then store. If one of them
// needs a rewrite, it changes none and returns a *Widening.
func (s *Set) widenInPlace(table string, needs []need) error {
	var joined []need
	for _, n := range needs {
		if at := slices.IndexFunc(joined, func(other need) bool { return other.column == n.column }); at >= 0 {
			joined[at].to = join(joined[at].to, n.to)
		} else {
			joined = append(joined, n)
		}
	}
	w := &Widening{Table: table, Promotion: s.options.Iceberg == nil}
	for _, n := range joined {
		if s.needsNoRewrite(table, n) {
			continue
		}
		change := s.changeOf(s.open[table], n)
		w.Changes = append(w.Changes, change)
		w.Promotion = w.Promotion && change.Seconds == nil && isPromotion(n.column.typ(), n.to)
	}
	if len(w.Changes) > 0 {
		return w
	}
	for _, n := range joined {
		n.column.become(n.to)
	}
	return nil
}

// changeOf describes a need. Its type also holds the values of the column's second columns.
func (s *Set) changeOf(t *table, n need) widen.Change {
	path := t.Root.pathTo(n.column)
	change := widen.Change{Path: s.namesOf(path), Field: fieldsOf(path), To: s.options.inFiles(n.to)}
	change.Repeated = path[len(path)-1].Items != nil
	if n.column.Unfilled {
		change.Lists = listsOf(path)
	}
	for _, second := range t.Root.parentOf(path).secondsOf(path[len(path)-1]) {
		change.Seconds = append(change.Seconds, second.Name)
		change.To = join(change.To, s.options.inFiles(second.innermost().typ()))
	}
	return change
}

// parentOf returns the record that has the last column of a path from c.
func (c *column) parentOf(path []*column) *column {
	if len(path) < 2 {
		return c
	}
	return path[len(path)-2].innermost()
}

// namesOf returns the Change.Path of a path from a table's root.
func (s *Set) namesOf(path []*column) []string {
	names := slices.Clone(s.options.Path)
	for _, c := range path {
		names = append(names, c.Name)
	}
	return names
}

func fieldsOf(path []*column) (fields []string) {
	for _, c := range path {
		fields = append(fields, c.Field)
	}
	return fields
}

// find returns the columns from c that have these names, or nil.
func (c *column) find(names []string) (path []*column) {
	for _, name := range names {
		fields := c.innermost().Fields
		at := slices.IndexFunc(fields, func(f *column) bool { return f.Name == name })
		if at < 0 {
			return nil
		}
		c = fields[at]
		path = append(path, c)
	}
	return path
}

// Accept widens the columns of w's table, and sets each Change.To to the type that files need from
// then on. It never narrows a column, and so may be repeated. It skips a column that the table has lost.
func (s *Set) Accept(w *Widening) (*Columns, error) {
	if s.stored[w.Table] == nil {
		return nil, fmt.Errorf("widen columns: the sink has no table %q", w.Table)
	}
	t := s.table(w.Table)
	for i := range w.Changes {
		s.apply(t, &w.Changes[i])
	}
	s.seconds = nil
	clear(s.plans)
	err := s.commit(w.Table, t)
	return t.columns, err
}

func (s *Set) apply(t *table, change *widen.Change) {
	path := t.Root.find(change.Path[min(len(s.options.Path), len(change.Path)):])
	if path == nil {
		return
	}
	field := path[len(path)-1]
	c := field.innermost()
	if !c.isScalar() {
		c.Unfilled = false // of JSON, which holds any value
		return
	}
	if to := join(c.typ(), change.To); s.options.inFiles(to) != s.options.inFiles(c.typ()) {
		c.become(to)
		if s.options.Iceberg != nil {
			c.ID = s.options.Iceberg.NextID()
		}
	}
	change.To, c.Unfilled = s.options.inFiles(c.typ()), false
	if change.DropSeconds {
		parent := t.Root.parentOf(path)
		parent.Fields = slices.DeleteFunc(parent.Fields, func(f *column) bool {
			return f.Field == field.Field && slices.Contains(change.Seconds, f.Name)
		})
	}
}

// Refuse makes a *Misfit of each record that needs a rewrite of one of w's columns, until
// ForgetRefusals. why names the remedy.
func (s *Set) Refuse(w *Widening, why error) {
	for _, change := range w.Changes {
		s.refused[refusalKey{w.Table, strings.Join(change.Path, ".")}] = why
	}
	s.seconds = nil
	clear(s.plans)
}

// ForgetRefusals precedes a redrive, since the operator may have removed their cause.
func (s *Set) ForgetRefusals() {
	if len(s.refused) > 0 {
		clear(s.refused)
		clear(s.plans)
	}
}
