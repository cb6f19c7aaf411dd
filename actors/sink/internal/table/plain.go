package table

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// plainTablesBytes is the size of the stored tables from which further records of plain JSON
// share one table: a directory for each pod would fill the sink's state in time.
const plainTablesBytes = 4 << 20

// PlainRow is Row with Options.Plain. If r's table must grow, it grows for the rest of r's batch
// too: each change begins a new file, and a later record may show that a number has fractions.
func (s *Set) PlainRow(dst []byte, r Record, batch iter.Seq[Record]) (Row, error) {
	p, row, err := s.plainRow(dst, r)
	if err != nil || s.encoder.Unknown == 0 && !s.encoder.Mismatched {
		return row, err
	}
	g := grower{table: p.table, frozen: s.options.frozen()}
	if g.add(r.Value.Data); !g.changed {
		return row, nil
	}
	for other := range batch {
		if slices.Equal(other.Topic, r.Topic) {
			g.add(other.Value.Data)
		}
	}
	s.options.Iceberg.number(p.table.Root)
	p.table.Root.nameFields(s.options.Reserved, strings.ToLower)
	p.table.Root.assignIDs(s.options.Path)
	if err := s.commit(p.columns.Table, p.table); err != nil {
		return row, err
	}
	for _, member := range g.split {
		if s.options.OnFractions != nil {
			s.options.OnFractions(member)
		}
	}
	_, row, err = s.plainRow(dst, r)
	return row, err
}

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
		fields, first := make([]datum.Field, len(c.Fields)), map[string]int{}
		for i, f := range c.Fields {
			fields[i] = datum.Field{Name: cmp.Or(f.Field, noMember), Type: f.plainType()}
			if whole, ok := first[f.Field]; ok {
				fields[i].Twin, fields[whole].Twin = whole+1, i+1
			}
			first[f.Field] = i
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
