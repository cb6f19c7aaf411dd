package table

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// What a Parquet lake asks about its files. A file is given as the type of its rows, as its footer states it.

// Has reports whether a table is stored, and the sink's settings still lead to it.
func (s *Set) Has(name string) bool {
	return s.stored[name] != nil && strings.HasPrefix(name, tablePrefix+s.options.Lake+"/")
}

// TopicOf returns the Record.Topic of a table's records, unless its name does not tell. It may be
// called beside any other method.
func (s *Set) TopicOf(name string) (topic string, known bool) {
	topic = strings.TrimPrefix(name, tablePrefix+s.options.Lake+"/")
	topic = topic[:max(0, strings.LastIndexByte(topic, '/'))]
	truncateAt := 249 // see tableName and plainTableName
	if s.options.Plain {
		truncateAt = 449
	}
	shared := s.options.Plain && topic == ""
	return topic, !shared && utf8.RuneCountInString(topic) < truncateAt && !strings.Contains(topic, "?")
}

// Fitting returns a function that lists the tables which have all columns of a file. It looks at
// those of w's topic, or at all, as they are now. It is safe for concurrent use.
func (s *Set) Fitting(w *Widening, allTopics bool) func(file *datum.Type) (tables []string) {
	topic, _ := s.TopicOf(w.Table)
	columns := map[string]map[string]bool{w.Table: {}}
	for name, text := range s.stored {
		if other, _ := s.TopicOf(name); !s.Has(name) || !allTopics && other != topic {
			continue
		}
		columns[name] = map[string]bool{}
		if t, _ := decodeTable(text); t.Root != nil { // NewSet or encode has checked it
			for _, f := range t.Root.Fields {
				columns[name][f.Name] = true
			}
		}
	}
	for _, change := range w.Changes {
		for _, second := range change.Seconds { // which Accept may have dropped
			columns[w.Table][second] = true
		}
	}
	path := s.options.Path
	return func(file *datum.Type) (tables []string) {
		if file = typeAt(file, path); file == nil {
			return nil
		}
		for name, has := range columns {
			lacks := func(f datum.Field) bool { return !has[f.Name] && !strings.HasPrefix(f.Name, "_") } // settings add those
			if !slices.ContainsFunc(file.Fields, lacks) {
				tables = append(tables, name)
			}
		}
		return tables
	}
}

// Holds fails with a *widen.InexactError if w would narrow a column of a file. The table does not
// know of its wider files after a restore.
func (w *Widening) Holds(file *datum.Type) error {
	for _, change := range w.Changes {
		stored := typeAt(file, change.Path)
		if stored == nil || stored.Kind == datum.Record || change.To.IsStoredAs(stored) {
			continue
		}
		if wider := join(change.To, scalarTypeOf(stored)); wider != change.To {
			return &widen.InexactError{Path: change.Path, To: wider}
		}
	}
	return nil
}

// Comparison is how a table differs from some of its files.
type Comparison struct {
	// Widening gives the table and its files the same types. It may have no Changes.
	Widening
	// Conflicts are the columns that differ in their shape, which no Widening resolves.
	Conflicts []string
	// Unmatched are the files with columns that the table lacks.
	Unmatched []*datum.Type
}

// Compare takes a table that has given a row.
//
// It leaves alone the narrower files that a widening without a rewrite, such as a Promotion, has left
// on purpose, since others may have imported them. continued says that the table was in the sink's
// state at its start, and so can have such.
func (s *Set) Compare(name string, files []*datum.Type, continued bool) Comparison {
	t := s.table(name)
	result := Comparison{Widening: Widening{Table: name}}
	m := fileMatcher{reserved: s.options.Reserved, stored: map[*column][]*datum.Type{}}
	for _, file := range files {
		m.unmatched = false
		if rows := typeAt(file, s.options.Path); rows != nil {
			m.match(t.Root, rows)
		}
		if m.unmatched {
			result.Unmatched = append(result.Unmatched, file)
		}
	}
	t.Root.walk(nil, func(c *column, path []string) {
		if slices.Contains(m.conflicts, c) {
			result.Conflicts = append(result.Conflicts, strings.Join(path, "."))
		} else if to, differs := s.commonType(c, m.stored[c], continued); differs {
			result.Changes = append(result.Changes, s.changeOf(t, need{c, to}))
		}
	})
	return result
}

// commonType returns the type that holds a column's values and those of its files, and whether one of them must change.
func (s *Set) commonType(c *column, stored []*datum.Type, continued bool) (to widen.Type, differs bool) {
	own := s.options.inFiles(c.typ())
	to = own
	agreed, promoted := false, true
	for _, t := range stored {
		if own.IsStoredAs(t) {
			agreed = true
			continue
		}
		differs = true
		to = join(to, scalarTypeOf(t))
		promoted = promoted && isPromotion(scalarTypeOf(t), own)
	}
	onPurpose := to == own && continued && agreed && (promoted || !s.options.strict)
	return to, differs && !onPurpose
}

// fileMatcher pairs the columns of files with those of a table, by their names.
type fileMatcher struct {
	reserved  []string
	stored    map[*column][]*datum.Type // of scalar columns
	conflicts []*column
	unmatched bool // in the last file
}

func (m *fileMatcher) match(c *column, t *datum.Type) {
	types, _ := t.Alternatives()
	switch t = types[0]; {
	case c.Kind == datum.JSON && t.Kind == datum.String:
	case c.isScalar() && t.Kind < datum.Record:
		m.stored[c] = append(m.stored[c], t)
	case c.Kind != t.Kind:
		m.conflicts = append(m.conflicts, c)
	case c.Items != nil:
		m.match(c.Items, t.Items)
	default:
		for _, field := range t.Fields {
			if at := slices.IndexFunc(c.Fields, func(f *column) bool { return f.Name == field.Name }); at >= 0 {
				m.match(c.Fields[at], field.Type)
			} else if !slices.Contains(m.reserved, field.Name) {
				m.unmatched = true
			}
		}
	}
}
