package file

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// After a restore of the sink's state or of the lake, or with a new data directory, a table may think a
// column narrower or wider than its files have it. So before a run writes a set of columns for the first
// time, it compares them with the footers of a few files.

// knownTable is what this run has learned of a table's files.
type knownTable struct {
	home map[string]string // see tableNames
	// compared are the last columns that agree with the files. It is a copy, since the table may be reopened.
	compared table.Columns
	// samples are the types of the files that have columns which the table lacks so far.
	samples []*datum.Type
	// settled are the columns on which the sink has decided since the samples were taken.
	settled [][]string
}

// settle follows a decision on these columns. It works on nil.
func (k *knownTable) settle(changes []widen.Change) {
	for _, c := range changes {
		if k != nil && !k.isSettled(c) {
			k.settled = append(k.settled, c.Path)
		}
	}
}

func (k *knownTable) isSettled(c widen.Change) bool {
	return slices.ContainsFunc(k.settled, func(path []string) bool { return slices.Equal(path, c.Path) })
}

// compare precedes a new file for the loaded row, which is that of record i. It fails with a
// wideningNeed if the table or its files must change first. Under mu. It works on nil.
func (w *widener) compare(ctx context.Context, s *record.Slab, i int) error {
	if w == nil || w.store == nil || w.env.Internal.Rehearsal {
		return nil
	}
	columns := w.parquet.Columns()
	if columns.Avro == "" {
		return nil
	}
	known, err := w.learn(ctx, columns.Table, s, i)
	if err != nil || len(known.samples) == 0 || known.compared == *columns {
		return err
	}
	_, continued := w.env.State[columns.Table]
	found := w.tables.Compare(columns.Table, known.samples, continued)
	found.Changes = slices.DeleteFunc(found.Changes, known.isSettled)
	for _, conflict := range found.Conflicts {
		w.status.warn(fmt.Sprintf("its older files have another shape in the column %s, so readers cannot join them with the new ones; give the sink a new directory", conflict))
	}
	if len(found.Changes) == 0 {
		known.compared, known.samples = *columns, found.Unmatched
		return nil
	}
	return &wideningNeed{widening: &widening{Widening: found.Widening, Home: known.home}, repairs: true}
}

// learn samples the files of a table, once in a run.
func (w *widener) learn(ctx context.Context, name string, s *record.Slab, i int) (*knownTable, error) {
	if known := w.known[name]; known != nil {
		return known, nil
	}
	known := &knownTable{home: w.homeOf(s, i)}
	skipped := func(err error) {
		w.env.Log.Info("cannot compare the table's columns with those of its files, which may differ after a restore", "err", err)
	}
	var err error
	if !w.tables.Inherited() { // whose files have always differed
		known.samples, err = w.filesOf(&widening{Widening: table.Widening{Table: name}, Home: known.home}).Sample(ctx, skipped)
	}
	if errors.Is(err, fs.ErrPermission) {
		skipped(err)
	} else if err != nil {
		return nil, fmt.Errorf("compare the table's columns with those of its files: %w: %w", format.ErrNotNow, err)
	}
	w.known[name] = known
	return known, nil
}

// homeOf returns the values of the path's headers for record i, which Load was given last.
func (w *widener) homeOf(s *record.Slab, i int) map[string]string {
	w.fields.Use(w.parquet.Values())
	home := map[string]string{}
	for _, name := range w.names.headers {
		value, ok := s.Header(i, name)
		if !ok && w.escapes.Missing != nil {
			value = w.escapes.Missing(name)
		}
		home[name] = string(value)
	}
	return home
}

// need wraps a table.Widening that Load has returned for record i, and returns nil for any other error.
func (w *widener) need(err error, s *record.Slab, i int) error {
	if asked, ok := errors.AsType[*table.Widening](err); ok {
		return &wideningNeed{widening: &widening{Widening: *asked, Home: w.homeOf(s, i)}}
	}
	return nil
}

// tableNames makes the patterns that the files of a table match. It is safe for concurrent use.
//
// Names alone tell the files of most tables. Where a header that does not set tables apart is in
// the path, the columns decide, and if those are ambiguous the table's home: the place of one of its records.
type tableNames struct {
	settings     *hdfsSettings
	path, prefix *escape.Escaper
	headers      []string // whose values make a home
	anyHost      bool     // the names may have another node's host
}

// anyHostHeader stands for %[localhost] and the like. No home has it.
const anyHostHeader = "sluice.any-host"

func newTableNames(h *hdfsSettings, portable bool) (n tableNames, err error) {
	n = tableNames{settings: h, path: h.path, prefix: h.prefix, headers: slices.Concat(h.path.Headers(), h.prefix.Headers())}
	if n.anyHost = portable && hostEscape.MatchString(h.below+h.filePrefix); !n.anyHost {
		return n, nil
	}
	const header = "%{" + anyHostHeader + "}"
	if n.path, err = escape.NewEscaper(hostEscape.ReplaceAllLiteralString(h.below, header), h.path.EscapeOptions); err == nil {
		n.prefix, err = escape.NewEscaper(hostEscape.ReplaceAllLiteralString(h.filePrefix, header), h.prefix.EscapeOptions)
	}
	return n, err
}

// patterns follows the steps of hdfs.expand and hdfs.nextName.
func (n tableNames) patterns(values ...map[string]string) (all []*published.Pattern) {
	templates := map[string]bool{}
	for _, v := range values {
		key := n.settings.cutNames([]byte(n.path.Template(v) + "\x00" + n.prefix.Template(v)))
		folder, prefix, _ := strings.Cut(string(key), "\x00")
		name := below(folder, prefix+"-") // or an empty prefix would be no name
		if n.settings.at.inHDFS() {
			name = legalInHDFS(name)
		}
		templates[strings.TrimSuffix(name, "-")] = true
	}
	suffix := n.settings.suffix
	if n.settings.at.inHDFS() {
		suffix = legalInHDFS(suffix)
	}
	for _, template := range slices.Sorted(maps.Keys(templates)) {
		all = append(all, published.NewPattern(template, suffix))
	}
	return all
}

func matchesAny(patterns []*published.Pattern, name string) bool {
	return slices.ContainsFunc(patterns, func(p *published.Pattern) bool { return p.Matches(name) })
}

// filesOf returns the published files of job's table. Under mu; the result does not need it.
func (w *widener) filesOf(job *widening) published.Table {
	scope := w.parquet.ScopeOf(job.Table)
	files := published.Table{
		Store: w.store, Location: w.at.Store() + w.at.Dir, Patterns: w.names.patterns(scope.Values...),
		ID: crc32.ChecksumIEEE([]byte(w.below + "/" + w.filePrefix + w.suffix + job.Table)),
	}
	if scope.Exact && !w.names.anyHost {
		return files
	}
	o := &ownership{table: job.Table, fitting: w.tables.Fitting(&job.Widening, !scope.ByTopic), scopeOf: w.parquet.ScopeOf, names: w.names, rivals: map[string][]*published.Pattern{}}
	if job.Home != nil {
		o.home = w.names.patterns(job.Home)
	}
	files.Owns = o.owns
	return files
}

// ownership tells the files of one table from those of others that match its patterns.
type ownership struct {
	table   string
	home    []*published.Pattern
	fitting func(rows *datum.Type) (tables []string)
	scopeOf func(table string) format.Scope
	names   tableNames

	mu     sync.Mutex
	rivals map[string][]*published.Pattern // by table
}

func (o *ownership) owns(name string, rows *datum.Type) bool {
	fits, disputed := false, false
	for _, table := range o.fitting(rows) {
		if table == o.table {
			fits = true
		} else if matchesAny(o.patternsOf(table), name) {
			disputed = true
		}
	}
	if fits != disputed {
		return fits
	}
	return matchesAny(o.home, name) // of several tables, or of one that the sink has lost
}

func (o *ownership) patternsOf(table string) []*published.Pattern {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.rivals[table] == nil {
		o.rivals[table] = o.names.patterns(o.scopeOf(table).Values...)
	}
	return o.rivals[table]
}
