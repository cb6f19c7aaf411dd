package table

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
)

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
