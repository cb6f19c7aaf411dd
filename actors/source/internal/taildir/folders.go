package taildir

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// folderPattern is the part of a file group's directory from its first wildcard on. In an
// element, * stands for any characters and ? for one; the element ** stands for any
// number of directories.
type folderPattern struct {
	elements []string
	depthMax int // directories below the fixed part
}

// splitFolders splits a clean directory into its fixed part and the rest, which is nil
// without wildcards. All ** together stand for at most depth directories. A directory
// that really has * or ? in its name is no pattern, as in Flume.
func splitFolders(dir string, recursive bool, depth int) (fixed string, p *folderPattern) {
	first := strings.IndexAny(dir, "*?")
	if first < 0 || isDir(dir) {
		return dir, nil
	}
	slash := strings.LastIndexByte(dir[:first], '/') + 1
	p = &folderPattern{elements: strings.Split(literals.Replace(dir[slash:]), "/"), depthMax: depth}
	if recursive {
		p.elements = append(p.elements, "**")
	}
	for _, e := range p.elements {
		if e != "**" {
			p.depthMax++
		}
	}
	return path.Clean(dir[:slash]), p
}

// literals escapes what else path.Match would interpret.
var literals = strings.NewReplacer(`[`, `\[`, `\`, `\\`)

// reached lists how many elements the directory rel, below the fixed part, may have used
// up. If its last element is a symbolic link, ** does not match it: that could loop.
func (p *folderPattern) reached(rel string, link bool) []int {
	names := strings.FieldsFunc(rel, func(r rune) bool { return r == '/' })
	if len(names) > p.depthMax {
		return nil
	}
	states := p.enter(nil, 0)
	for i, name := range names {
		var next []int
		for _, s := range states {
			if s == len(p.elements) {
				continue
			}
			if p.elements[s] != "**" {
				if ok, _ := path.Match(p.elements[s], name); ok { // the pattern is escaped, so valid
					next = p.enter(next, s+1)
				}
			} else if !link || i < len(names)-1 {
				next = p.enter(next, s)
			}
		}
		states = next
	}
	return states
}

// enter adds state s, and those after it that an empty ** leads to.
func (p *folderPattern) enter(states []int, s int) []int {
	for ; !slices.Contains(states, s); s++ {
		states = append(states, s)
		if s == len(p.elements) || p.elements[s] != "**" {
			break
		}
	}
	return states
}

// holds reports whether the files of dir belong to the group.
func (g *tailGroup) holds(dir string) bool {
	rel, below := strings.CutPrefix(dir+"/", strings.TrimSuffix(g.dir, "/")+"/")
	if g.folders == nil {
		return dir == g.dir || g.recursive && below
	}
	return below && slices.Contains(g.folders.reached(rel, false), len(g.folders.elements))
}

// descends reports whether dir, which is below the group's directory, has to be listed.
func (g *tailGroup) descends(dir string, link bool) bool {
	if g.folders == nil {
		return g.recursive && !link
	}
	return len(g.folders.reached(dir[len(g.dir):], link)) > 0
}

// plainName is the file name that a regular expression spells out, or "". A dot counts as itself.
func plainName(pattern string) string {
	name := strings.TrimSuffix(strings.TrimPrefix(pattern, "^"), "$")
	name = strings.NewReplacer(`\.`, ".", "[.]", ".", `\-`, "-").Replace(name)
	if strings.ContainsAny(name, `\[](){}*+?|^$`) {
		return ""
	}
	return name
}

// probe replaces listing a directory that may only be entered: it looks up the names
// that the pattern spells out, as a shell does. If a wildcard needs the listing, the error
// stays denied.
func (g *tailGroup) probe(dir string, denied error) (entries []fs.DirEntry, err error) {
	var names []string
	if g.holds(dir) {
		names = append(names, g.fileName)
	}
	if g.folders != nil {
		for _, s := range g.folders.reached(dir[len(g.dir):], false) {
			if s < len(g.folders.elements) {
				names = append(names, strings.NewReplacer(`\[`, `[`, `\\`, `\`).Replace(g.folders.elements[s]))
			}
		}
	} else if g.recursive {
		return nil, denied
	}
	for _, name := range names {
		if name == "" || strings.ContainsAny(name, "*?") {
			return nil, denied
		}
		if info, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			entries = append(entries, fs.FileInfoToDirEntry(info))
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, denied
		}
	}
	return entries, nil
}
