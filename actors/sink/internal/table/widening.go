package table

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
)

// Widening is the error for a record whose values need wider columns than the table's files have.
// The table is as it was. The sink either calls Set.Accept and rewrites the files, or calls
// Set.Refuse, and then makes the row again. It is plain data, so that a sink can store it.
type Widening struct {
	Table   string         `json:"table"` // as in Columns
	Changes []widen.Change `json:"changes"`
	// Promotion says that readers can also read the old files with the new types, as an int for a
	// long. A lake that is too large to rewrite accepts it all the same. Iceberg gets none.
	Promotion bool `json:"promotion,omitempty"`
}

func (w *Widening) Error() string {
	var columns []string
	for _, c := range w.Changes {
		columns = append(columns, strings.Join(c.Path, "."))
	}
	return "the table needs wider columns: " + strings.Join(columns, ", ")
}

// Widen answers the error of a rewrite, whose column w may lack. Set.Accept must follow. It reports
// false if w asks for that type already, so that the next rewrite would fail alike.
func (w *Widening) Widen(inexact *widen.InexactError) bool {
	at := slices.IndexFunc(w.Changes, func(c widen.Change) bool { return slices.Equal(c.Path, inexact.Path) })
	switch {
	case at < 0:
		w.Changes = append(w.Changes, widen.Change{Path: inexact.Path, To: inexact.To})
	case w.Changes[at].To == inexact.To:
		return false
	default:
		w.Changes[at].To = inexact.To
	}
	w.Promotion = false
	return true
}
