package table

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// plainTablesBytes is the size of the stored tables from which further records of plain JSON
// share one table: a directory for each pod would fill the sink's state in time.
const plainTablesBytes = 4 << 20

// PlainRow is Row with Options.Plain. If r's table must grow or widen, it does so for the rest of
// r's batch too: each change begins a new file or rewrites the old ones.
func (s *Set) PlainRow(dst []byte, r Record, batch iter.Seq[Record]) (Row, error) {
	p, row, err := s.plainRow(dst, r)
	if err != nil || s.encoder.Unknown == 0 && len(s.encoder.Misfits) == 0 {
		return row, err
	}
	name := p.columns.Table
	g := grower{set: s, name: name, table: p.table, fits: len(s.encoder.Misfits) == 0}
	if err := g.add(r.Value.Data); err != nil {
		return row, err
	}
	if g.fits && len(g.undo) == 0 {
		return row, nil
	}
	widens := len(g.needs()) > 0
	g.fits = false
	for other := range batch {
		if slices.Equal(other.Topic, r.Topic) {
			_ = g.add(other.Value.Data) // it fails again in its turn
		}
	}
	if widens { // another record may never get as far as its row
		if err := s.widenInPlace(name, g.needs()); err != nil {
			g.rollBack(0)
			return row, err
		}
	}
	g.typeNewColumns()
	s.options.Iceberg.number(p.table.Root)
	p.table.Root.nameFields(s.options.Reserved, strings.ToLower)
	p.table.Root.assignIDs(s.options.Path)
	if g.respelled { // which outdates the table's plans, although its files keep their schema
		p.table.columns = nil
	}
	if err := s.commit(name, p.table); err != nil {
		return row, err
	}
	if _, row, err = s.plainRow(dst, r); err == nil && len(s.encoder.Misfits) > 0 {
		err = errNoPlace
	}
	return row, err
}

// errNoPlace keeps a value from being lost if the grower and the encoder disagree on it.
var errNoPlace = errors.New("no column holds one of its values")

func (s *Set) plainRow(dst []byte, r Record) (p *plan, row Row, err error) {
	if p, err = s.plan(r); err != nil {
		return nil, row, err
	}
	row, err = p.objectRow(&s.encoder, dst, r.Value.Data)
	row.Columns, row.Named = p.columns, r.Value
	return p, row, err
}

func (s *Set) newPlainPlan(r Record) *plan {
	name := s.plainTableName(r.Topic)
	t := s.table(name)
	t.Root, t.Unmapped = cmp.Or(t.Root, &column{Kind: datum.Record}), s.options.Iceberg == nil
	t.Root.walk(nil, func(c *column, _ []string) { c.Nullable = true }) // an Iceberg table may have begun with a schema
	p := &plan{table: t, json: t.Root.plainType(), err: s.commit(name, t)}
	p.columns = t.columns
	s.account(1 + t.Members)
	return p
}

func (s *Set) plainTableName(folders []byte) string {
	shared := tablePrefix + s.options.Lake + "/"
	own := shared + strings.ToValidUTF8(fmt.Sprintf("%.449s/", folders), "?")
	if s.stored[own] == nil && s.storedBytes >= plainTablesBytes {
		return shared + "/"
	}
	return own
}

// plainType returns the type with which a loose Encoder makes the datum of c.
func (c *column) plainType() *datum.Type {
	t := c.scalar()
	switch c.Kind {
	case datum.Record:
		fields, filled := make([]datum.Field, len(c.Fields)), map[string]bool{"": true}
		for i, f := range c.Fields {
			fields[i] = datum.Field{Name: f.Field, Aliases: f.Aliases, Type: f.plainType()}
			if filled[f.Field] { // a vacant or second column
				fields[i].Name = noMember
			}
			filled[f.Field] = true
		}
		t.SetFields(fields...)
	case datum.Array, datum.Map:
		t.Items = c.Items.plainType()
	case datum.Double:
		t.Form = datum.Finite
	}
	if c.Nullable {
		return datum.Nullable(t)
	}
	return t
}
