// Package widen gives the columns of stored rows wider types. Package table decides on the types,
// and the sinks find and replace the files.
package widen

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Change gives one column a type that holds all values of its field. It is plain data, so that a
// sink can store it, and applying it to a row twice gives the same as once.
type Change struct {
	// Path has the names of the columns from a row's root. It passes through lists and maps without a step.
	Path []string `json:"path"`
	// Field is the path of the column's field, as the keys of _unknown spell it, without the steps
	// into lists and maps. Values that lie there move into the column.
	Field []string `json:"field"`
	To    Type     `json:"to"`
	// Repeated says that the column is a list or map, whose items get the type To.
	Repeated bool `json:"repeated,omitempty"`
	// Lists counts, for each step of Field, the lists that its column nests. It is nil unless an
	// object or a list on that path may be in _unknown as a whole: see unfold.go.
	Lists []int `json:"lists,omitempty"`
	// Seconds are the columns beside it, such as NAME_2, that have values of the field too: see
	// table/upgrade.go. They fill the column where it is null.
	Seconds []string `json:"seconds,omitempty"`
	// DropSeconds removes those.
	DropSeconds bool `json:"dropSeconds,omitempty"`
}

// Type is that of a scalar column.
type Type struct {
	Kind      datum.Kind `json:"type"`
	Clock     string     `json:"time,omitempty"`
	Precision int        `json:"precision,omitempty"`
	Scale     int        `json:"scale,omitempty"`
}

// Text holds every scalar.
var Text = Type{Kind: datum.String}

// InexactError says that Change.To cannot hold a stored value, such as a 64-bit id in a double.
type InexactError struct {
	Path []string // of the Change
	To   Type     // is wider, and holds that value; another may need a wider one again, up to Text
}

func (e *InexactError) Error() string {
	return fmt.Sprintf("the column %s has a value that its new type would change", strings.Join(e.Path, "."))
}
