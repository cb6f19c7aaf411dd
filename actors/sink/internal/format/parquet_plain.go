package format

import (
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/persistence/record"
)

// plainJSON reads bodies that have no schema.
type plainJSON struct {
	unwrap  bool
	escapes []string      // whose values set the tables apart
	fields  *typed.Fields // of those; may be nil
	batch   []record.View // being delivered
}

func newPlainJSON(pattern string, unwrap bool) *plainJSON {
	p := &plainJSON{unwrap: unwrap}
	directories := patternPart.FindAllString(pattern, -1)
	for _, directory := range directories[:len(directories)-1] {
		for _, escape := range headerEscape.FindAllString(directory, -1) {
			if escape == "%{topic}" || !partitionFolder.MatchString(directory) {
				p.escapes = append(p.escapes, escape[2:len(escape)-1])
			}
		}
	}
	p.fields = typed.NewFields(pattern)
	return p
}

// read appends the name of the record's table to room.
func (p *plainJSON) read(room []byte, s *record.Slab, i int) (b typedBody, err error) {
	if b.Value, err = typed.ReadPlain(s.Body(i), "serializer.input"); err == nil && p.unwrap {
		err = b.unwrap()
	}
	if err != nil {
		return b, err
	}
	p.fields.Use(typed.Values{b.Value, b.event})
	for n, name := range p.escapes {
		value, ok := s.Header(i, name)
		if !ok && p.fields != nil {
			value = p.fields.Value(name)
		}
		if n > 0 {
			room = append(room, '/')
		}
		room = append(room, value...)
	}
	b.Topic = room
	return b, nil
}

// records yields those of the batch that can be read.
func (p *plainJSON) records(yield func(table.Record) bool) {
	for _, v := range p.batch {
		for i := v.First; i < v.First+v.Count; i++ {
			if b, err := p.read(nil, v.Slab, i); err == nil && !yield(b.Record) {
				return
			}
		}
	}
}
