package rows

import (
	"github.com/sluicehq/sluice/persistence/record"
)

// physicalTableField is what Debezium's router adds to a key to tell the rows of merged tables apart.
const physicalTableField = "__dbz__physicalTableIdentifier"

// Probe reads change events without making rows of them. It is not safe for concurrent use.
type Probe struct{ reader reader }

// NewProbe reads as a Maker with these options does.
func NewProbe(o Options) *Probe { return &Probe{reader{input: o.Input, schemas: o.Schemas}} }

// read reports false for a record that is no change event.
func (p *Probe) read(s *record.Slab, i int) (e event, ok bool) {
	e.slab, e.index = s, i
	var err error
	e.body, err = p.reader.read(nil, s, i)
	if err != nil || e.open() != nil || e.Data == nil {
		return e, false
	}
	e.table = e.change.Source.AppendTable(nil)
	e.sourceMs, e.sourcePosition = e.change.Source.Position()
	_, e.hasKey, _ = p.reader.key(nil, Format{Debezium: true}, s, i) // then it has none
	return e, true
}

// IsOfOtherTable reports whether a record shows that its topic has more than this source table.
func (p *Probe) IsOfOtherTable(table string, s *record.Slab, i int) bool {
	e, ok := p.read(s, i)
	if !ok {
		return false
	}
	return len(e.table) > 0 && string(e.table) != table || p.reader.values.index(physicalTableField) >= 0
}

// Learn gives keys the fields of a record's key, unless it knows those of that source table.
func (p *Probe) Learn(keys *Keys, s *record.Slab, i int) {
	e, ok := p.read(s, i)
	if !ok || len(p.reader.values.fields) == 0 {
		return
	}
	if _, known := keys.Tables[string(e.table)]; !known {
		keys.learn(&e, &p.reader.values)
	}
}
