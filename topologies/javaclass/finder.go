package javaclass

import (
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// Finder finds classes for one node. It touches nothing until a definition names a type
// that sluice lacks, and reads a jar again only if it has changed.
type Finder struct {
	settings Settings

	mu    sync.Mutex
	jars  map[string]*jarIndex
	tools *toolPaths // nil until the scripts have answered
}

// NewFinder returns a Finder that looks where s and the environment say.
func NewFinder(s Settings) *Finder { return &Finder{settings: s} }

// Policy says what a load may do.
type Policy struct {
	// AllowExec lets classes run, and the hadoop and hbase scripts that extend the class path.
	AllowExec bool
	// Inspect accepts classes without AllowExec, for a definition that is only examined.
	Inspect bool
}

// Resolver returns the resolver for one load of a definition. It sees the class path as
// it is at the first lookup, so that its answers do not change while the definition runs.
func (f *Finder) Resolver(p Policy) kinds.Resolver {
	return &resolver{policy: p, answers: map[question]answer{}, survey: sync.OnceValue(func() *survey { return f.survey(p) })}
}

// survey is the class path at one moment.
type survey struct {
	*classpath
	layout  layout
	runtime Runtime
	noJava  error
}

func (f *Finder) survey(p Policy) *survey {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.settings.layout()
	var tools toolPaths
	if f.tools != nil {
		tools = *f.tools
	} else if p.AllowExec && len(l.classpath) > 0 {
		if tools = askTools(l.classpath); len(tools.failures) == 0 {
			f.tools = &tools
		}
	}
	s := &survey{layout: l, runtime: Runtime{
		Classpath:   slices.Concat(split(os.Getenv("FLUME_CONF_DIR")), l.classpath, tools.classpath, hivePaths()),
		LibraryPath: slices.Concat(l.library, tools.library),
		Options:     f.settings.options(),
	}}
	s.runtime.Java, s.noJava = findJava()
	jars := map[string]*jarIndex{}
	s.classpath = scan(s.runtime.Classpath, func(path string, info fs.FileInfo) *jarIndex {
		j := f.jars[path]
		if j == nil || j.err != nil || j.size != info.Size() || !j.modified.Equal(info.ModTime()) {
			j = indexJar(path, info)
		}
		jars[path] = j
		return j
	})
	f.jars, s.damaged = jars, append(s.damaged, tools.failures...)
	return s
}
