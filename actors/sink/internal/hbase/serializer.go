package hbase

import (
	"github.com/sluicehq/sluice/internal/client/hbase"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// serializer turns events into rows.
type serializer interface {
	// serialize adds the row of e, if it has one. An error makes e a dead letter.
	serialize(e *event, to *rows) error
	// counter is the cell that counts the events; its column is empty if there is none.
	counter() (row, column []byte)
}

// newSerializer reports what is wrong through s.Fail.
func newSerializer(s topologies.Settings, compat bool) serializer {
	kind, ok := kinds.Lookup(kinds.HBaseSerializer, s.String("serializer"))
	switch {
	case !ok:
		s.Fail("serializer", "sluice cannot load Java classes; use simple or regex")
		return nil
	case kind.Name == "regex":
		return newRegexSerializer(s.Sub("serializer.", kind))
	}
	return newSimpleSerializer(s.Sub("serializer.", kind), compat)
}

// rows collects the puts of a batch in buffers that the next batch reuses. When a buffer
// grows, what was cut from it earlier stays valid.
type rows struct {
	puts   []hbase.Mutation
	events []*event // of each put
	cells  []hbase.Cell
	bytes  []byte
}

func (r *rows) reset() {
	r.puts, r.events, r.cells, r.bytes = r.puts[:0], r.events[:0], r.cells[:0], r.bytes[:0]
}

// keep returns a copy of b that is valid until reset.
func (r *rows) keep(b []byte) []byte {
	r.bytes = append(r.bytes, b...)
	return r.bytes[len(r.bytes)-len(b):]
}

// add begins the row of e, with a copy of key.
func (r *rows) add(e *event, key []byte) {
	r.puts, r.events = append(r.puts, hbase.Mutation{Row: r.keep(key)}), append(r.events, e)
}

// set adds a cell to the last row. It does not copy its arguments.
func (r *rows) set(qualifier, value []byte) {
	put := &r.puts[len(r.puts)-1]
	r.cells = append(r.cells, hbase.Cell{Qualifier: qualifier, Value: value})
	put.Cells = r.cells[len(r.cells)-len(put.Cells)-1:]
}
