package rows

import (
	"bytes"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Cell describes the value of a top-level column in a row.
type Cell struct {
	Placeholder bool
	// Origin is nil if the row's own change has set it.
	Origin Origin
}

// Choice is what becomes of a cell.
type Choice uint8

// The choices.
const (
	Keep Choice = iota
	// Take gives it the other row's value.
	Take
	// Doubt says that either row may have the current value. Unless those are equal, it gets the placeholder.
	Doubt
)

// Rule chooses for a cell, and says what its origin is if it changes.
type Rule func(own, other Cell) (Choice, Origin)

// Filled is the result of Layout.Fill.
type Filled struct {
	Row []byte
	// Unchanged says that Row has placeholders, and TookPlaceholder that one is from the other row.
	Unchanged, TookPlaceholder bool
}

// Fill gives a row those values of another that rule chooses, matched by field id.
func (l *Layout) Fill(row []byte, otherLayout *Layout, other []byte, rule Rule) (result Filled) {
	from := datum.Value{Type: otherLayout.row, Data: other}
	origins, otherOrigins := l.Origins(row), otherLayout.Origins(other)
	dst := make([]byte, 0, len(row))
	for _, f := range l.bodyFields() {
		own, given := datum.Value{Type: f.Type}, fieldByID(from, f.ID)
		own.Data, row = datum.Cut(f.Type, row)
		lacks, givenLacks := isPlaceholder(own), isPlaceholder(given)
		choice, origin := rule(Cell{lacks, origins[f.ID]}, Cell{givenLacks, otherOrigins[f.ID]})
		if choice != Keep {
			own.Data = chosenValue(choice, own, given)
			lacks = isPlaceholder(own)
		}
		if choice == Take || choice == Doubt && lacks {
			origins[f.ID] = origin
		}
		dst = append(dst, own.Data...)
		result.TookPlaceholder = result.TookPlaceholder || choice == Take && givenLacks
		result.Unchanged = result.Unchanged || lacks
	}
	for _, f := range l.row.Fields[len(l.bodyFields()):] {
		var data []byte
		data, row = datum.Cut(f.Type, row)
		if f.ID == l.filledID {
			data = appendOrigins(nil, origins)
		}
		dst = append(dst, data...)
	}
	result.Row = dst
	return result
}

// chosenValue returns the datum of a cell that is not kept. A value that its column cannot hold becomes the placeholder.
func chosenValue(choice Choice, own, given datum.Value) []byte {
	if isPlaceholder(own) && (choice == Doubt || given.IsNull() || isPlaceholder(given)) { // a long value was not null
		return own.Data
	}
	value, fits := appendAs(nil, given, own.Type)
	switch {
	case fits && (choice == Take || bytes.Equal(value, own.Data)):
		return value
	case isPlaceholder(own):
		return own.Data
	}
	value, fits = appendPlaceholder(nil, own.Type)
	if !fits { // then Debezium sends the column with each change
		return own.Data
	}
	return value
}

// Convert returns a row of another layout as one of l, and reports whether l holds all its values.
func (l *Layout) Convert(from *Layout, row []byte) (_ []byte, ok bool) {
	return appendAs(nil, datum.Value{Type: from.row, Data: row}, l.row)
}
