package file

import (
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// tableNames makes the patterns that the files of a table match. It is safe for concurrent use.
//
// Names alone tell the files of most tables. Where a header that does not set tables apart is in
// the path, the columns decide, and in case of doubt the table's home: the place of one of its records.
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
