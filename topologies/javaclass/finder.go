package javaclass

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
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
	return &resolver{policy: p, answers: map[question]answer{}, listing: sync.OnceValue(func() *listing { return f.listing(p) })}
}

// listing is the class path at one moment.
type listing struct {
	*classpath
	layout  layout
	runtime Runtime
	noJava  error
}

func (f *Finder) listing(p Policy) *listing {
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
	s := &listing{layout: l, runtime: Runtime{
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

// classFile is what the head of a class file says (JVM specification, chapter 4).
type classFile struct {
	name     string
	parents  []string // the superclass and the interfaces
	nested   []string // the classes declared in it
	abstract bool     // also true of an interface
}

var errClassFile = errors.New("not a valid class file")

// constantSizes are the sizes of the constant pool's entries after their tag. For a
// string, that is the size of its length.
var constantSizes = map[byte]int{1: 2, 3: 4, 4: 4, 5: 8, 6: 8, 7: 2, 8: 2, 9: 4, 10: 4, 11: 4, 12: 4, 15: 3, 16: 2, 17: 4, 18: 4, 19: 2, 20: 2}

const (
	tagString, tagLong, tagDouble, tagClass = 1, 5, 6, 7

	flagAbstract = 0x0400
)

func parseClass(data []byte) (classFile, error) {
	short := false
	take := func(n int) []byte {
		if short = short || n > len(data); short {
			return make([]byte, n)
		}
		head := data[:n]
		data = data[n:]
		return head
	}
	u16 := func() int { return int(binary.BigEndian.Uint16(take(2))) }
	if string(take(8)[:4]) != "\xca\xfe\xba\xbe" {
		return classFile{}, errClassFile
	}
	texts, classes := map[int]string{}, map[int]int{}
	var order []int
	for i, count := 1, u16(); i < count; i++ {
		switch tag := take(1)[0]; {
		case short || constantSizes[tag] == 0:
			return classFile{}, errClassFile
		case tag == tagString:
			texts[i] = string(take(u16()))
		case tag == tagClass:
			classes[i], order = u16(), append(order, i)
		default:
			take(constantSizes[tag])
			if tag == tagLong || tag == tagDouble {
				i++ // they take two entries
			}
		}
	}
	nameOf := func(i int) string { return strings.ReplaceAll(texts[classes[i]], "/", ".") }
	c := classFile{abstract: u16()&flagAbstract != 0, name: nameOf(u16()), parents: []string{nameOf(u16())}}
	for range u16() {
		c.parents = append(c.parents, nameOf(u16()))
	}
	for _, i := range order {
		if strings.HasPrefix(nameOf(i), c.name+"$") {
			c.nested = append(c.nested, nameOf(i))
		}
	}
	if short || c.name == "" {
		return classFile{}, errClassFile
	}
	return c, nil
}
