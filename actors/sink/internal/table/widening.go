package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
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

// columnsNamedMax limits the columns in the text of a Progress.
const columnsNamedMax = 3

// Progress is how far the rewrite for a Widening is. It is a plain value.
type Progress struct {
	// Columns is what Widening.Describe returns.
	Columns string
	// Files and Bytes are those that need the change.
	Files, Bytes         int64
	FilesDone, BytesDone int64
}

// String is the text for health and the log.
func (p Progress) String() string {
	text := "waits while its files are rewritten (" + p.Columns + ")"
	files, bytes := max(p.Files, p.FilesDone), max(p.Bytes, p.BytesDone)
	if files == 0 {
		return text
	}
	return fmt.Sprintf("%s: %d of %s, %s of %s", text, p.FilesDone, plural.Count(files, "file"), humanize.IBytes(uint64(p.BytesDone)), humanize.IBytes(uint64(bytes)))
}

// CheckSize returns the reason for Set.Refuse if p.Bytes are above the limit, which is the value of property.
func (p Progress) CheckSize(property string, limit int64) error {
	if p.Bytes <= limit {
		return nil
	}
	return fmt.Errorf("that needs a rewrite of at least %s of files, and %s is %d; raise it, then redrive the dead letters", humanize.IBytes(uint64(p.Bytes)), property, limit)
}

// Describe returns "amount from long to double". from is the type of an old file's rows, or nil.
func (w *Widening) Describe(from *datum.Type) string {
	var columns []string
	for _, c := range w.Changes {
		text := strings.Join(c.Path, ".")
		if old := typeAt(from, c.Path); old != nil && scalarTypeOf(old) != c.To && c.To.Kind != datum.JSON { // files have JSON as text
			text += " from " + nameOfType(scalarTypeOf(old))
		}
		columns = append(columns, text+" to "+nameOfType(c.To))
	}
	return plural.Some(columns, columnsNamedMax)
}

// typeAt returns the type at the end of a widen.Change's path, or nil.
func typeAt(t *datum.Type, path []string) *datum.Type {
	if t == nil {
		return nil
	}
	types, _ := t.Alternatives()
	if len(types) != 1 {
		return nil
	}
	switch t = types[0]; {
	case t.Kind == datum.Array, t.Kind == datum.Map:
		return typeAt(t.Items, path)
	case len(path) > 0:
		return typeAt(t.FieldType(path[0]), path[1:])
	}
	return t
}

func scalarTypeOf(t *datum.Type) widen.Type {
	scalar := widen.Type{Kind: t.Kind, Precision: t.Precision, Scale: t.Scale}
	if t.Clock != nil {
		scalar.Clock = t.Clock.Name
	}
	return scalar
}

func nameOfType(t widen.Type) string {
	switch {
	case t.Clock != "":
		return t.Clock
	case t.Precision > 0:
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	case t == widen.Text:
		return "text"
	}
	return t.Kind.String()
}
