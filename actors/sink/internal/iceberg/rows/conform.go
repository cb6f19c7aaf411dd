package rows

import (
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// conformer appends the datum of a column at the start of data as a file has it, and returns what follows.
// The two differ where only one of them may be null, the table has a time as text, or a decimal is a Fixed.
type conformer func(dst, data []byte) (out, rest []byte, _ error)

// newConformer returns nil if the datums of c are those of to already. path names c for errors.
func newConformer(c *table.Column, to *datum.Type, path string) conformer {
	types, nullable := to.Alternatives()
	value := valueConformer(c, types[0], path)
	if c.Nullable == nullable && (value == nil || !nullable) {
		return value
	}
	value = orCopy(value, types[0])
	if !c.Nullable {
		return func(dst, data []byte) (_, _ []byte, _ error) { return value(append(dst, datum.ValueBranch), data) }
	}
	return func(dst, data []byte) (_, _ []byte, _ error) {
		switch isNull := data[0] == datum.NullBranch; {
		case isNull && !nullable:
			return dst, nil, errRequired(path)
		case isNull:
			return append(dst, datum.NullBranch), data[1:], nil
		case nullable:
			dst = append(dst, datum.ValueBranch)
		}
		return value(dst, data[1:])
	}
}

func orCopy(conform conformer, t *datum.Type) conformer {
	if conform != nil {
		return conform
	}
	return func(dst, data []byte) (_, _ []byte, _ error) {
		value, rest := datum.Cut(t, data)
		return append(dst, value...), rest, nil
	}
}

func valueConformer(c *table.Column, to *datum.Type, path string) conformer {
	switch {
	case c.Kind == datum.Record:
		return recordConformer(c, to, path+".")
	case c.Items != nil:
		return itemsConformer(c.Kind, newConformer(c.Items, to.Items, path+"[]"))
	case c.IsTimeText():
		return timeConformer(datum.ClockNamed(c.Clock))
	case c.Kind == datum.Fixed && c.Precision > 0:
		size := c.Size
		return func(dst, data []byte) (_, _ []byte, _ error) {
			return datum.AppendBytes(dst, data[:size]), data[size:], nil
		}
	}
	return nil
}

// recordConformer leaves out those fields of to that follow the columns of c.
func recordConformer(c *table.Column, to *datum.Type, prefix string) conformer {
	fields := make([]conformer, len(c.Fields))
	for i, f := range c.Fields {
		fields[i] = newConformer(f, to.Fields[i].Type, prefix+f.Name)
	}
	if !slices.ContainsFunc(fields, func(f conformer) bool { return f != nil }) {
		return nil
	}
	for i := range fields {
		fields[i] = orCopy(fields[i], to.Fields[i].Type)
	}
	return func(dst, data []byte) (_, _ []byte, err error) {
		for i := 0; i < len(fields) && err == nil; i++ {
			dst, data, err = fields[i](dst, data)
		}
		return dst, data, err
	}
}

var keyType = &datum.Type{Kind: datum.String}

func itemsConformer(kind datum.Kind, item conformer) conformer {
	if item == nil {
		return nil
	}
	return func(dst, data []byte) (_, _ []byte, err error) {
		start, count := len(dst), 0
		for block, rest := datum.CutLong(data); ; block, rest = datum.CutLong(data) {
			if data = rest; block == 0 {
				return datum.EndItems(dst, start, count), data, nil
			}
			if block < 0 { // its size follows
				block = -block
				_, data = datum.CutLong(data)
			}
			for range block {
				if kind == datum.Map {
					var key []byte
					key, data = datum.Cut(keyType, data)
					dst = append(dst, key...)
				}
				if dst, data, err = item(dst, data); err != nil {
					return dst, nil, err
				}
				count++
			}
		}
	}
}

func timeConformer(clock *datum.Clock) conformer {
	return func(dst, data []byte) (_, _ []byte, _ error) {
		var room [40]byte
		count, rest := datum.CutLong(data)
		return datum.AppendBytes(dst, clock.AppendText(room[:0], count)), rest, nil
	}
}
