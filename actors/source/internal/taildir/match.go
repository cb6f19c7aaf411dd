package taildir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/topologies"
)

// birth is when a file was made, in nanoseconds since 1970, and tells it from a later
// one that has its inode. 0 where the file system does not say. Tests put that of
// others here.
var birth = birthOf

// tailGroup is one file group: a directory and a pattern for the names in it.
type tailGroup struct {
	name      string
	dir       string         // up to the first wildcard
	folders   *folderPattern // the rest; nil without wildcards
	spelled   string         // dir as written, if it has . or .. in it
	fileName  string         // the name that match stands for, if it is a plain one
	match     interceptor.Matcher
	recursive bool
	skipGzip  bool
	headers   []header // of every record

	listings map[string]*listing // by directory
	refused  map[string]bool     // directories that cannot be read
	log      *slog.Logger
	counters *api.Counters
	problems *api.Problems
}

type header struct{ key, value string }

// listing is what matched in a directory when it was last read.
type listing struct {
	mtime time.Time // of the directory
	read  time.Time
	names []listed
	dirs  []string

	visited bool // by the listing under way; the others are gone
}

// listed is a directory's entry that matches by name.
type listed struct {
	path string
	link bool // a symbolic link: changes of its target are not events of the directory
}

// found is a file that matches.
type found struct {
	path  string
	id    fileio.FileID
	size  int64
	mtime time.Time
	link  bool
	group *tailGroup
}

func newTailGroup(settings topologies.Settings, name string, env api.Env) (*tailGroup, error) {
	property := "filegroups." + name
	pattern := settings.String(property)
	if !filepath.IsAbs(pattern) {
		cwd, err := syscall.Getwd() // as in Java, not $PWD
		if err != nil {
			return nil, fmt.Errorf("%s: %s is relative, and the working directory is unknown: %w", settings.Name(), property, err)
		}
		pattern = cwd + "/" + pattern
	}
	// Only the last element is a pattern; a slash inside it is none.
	slash := strings.LastIndexByte(pattern, '/')
	match, err := interceptor.CompileJava(pattern[slash+1:])
	if err != nil {
		settings.Fail(property, "invalid file name pattern: "+err.Error())
		return nil, settings.Err()
	}
	g := &tailGroup{
		name:      name,
		skipGzip:  strings.EqualFold(settings.String("gzipFiles"), "skip"),
		match:     match,
		recursive: settings.Bool("recursive"),
		listings:  map[string]*listing{},
		refused:   map[string]bool{},
		log:       env.Log,
		counters:  env.Counters,
		problems:  new(api.Problems),
	}
	g.dir, g.folders = splitFolders(filepath.Clean(pattern[:slash+1]), g.recursive, settings.Int("maxDirectoryDepth"))
	g.fileName = plainName(pattern[slash+1:])
	if g.folders == nil && strings.Contains(pattern[:slash+1], "./") {
		g.spelled = "/" + strings.Join(strings.FieldsFunc(pattern[:slash], func(r rune) bool { return r == '/' }), "/")
	}
	if strings.ContainsAny(g.dir, "*?") {
		g.log.Info("a directory has this very name, so * and ? are not wildcards", "directory", g.dir, "group", name)
	}
	for _, key := range settings.Keys("headers." + name + ".") {
		g.headers = append(g.headers, header{key, settings.String("headers." + name + "." + key)})
	}
	return g, nil
}

// asFlumeSpells is path with the . and .. of its group's directory. Flume compares the paths
// in its position file as text.
func asFlumeSpells(path string, groups []*tailGroup) string {
	for _, g := range groups {
		if g.spelled != "" && filepath.Dir(path) == g.dir {
			return g.spelled + "/" + filepath.Base(path)
		}
	}
	return path
}

// list appends the files that match now. With cached, a directory whose time
// has not changed is not read again.
func (g *tailGroup) list(all []found, cached bool) ([]found, error) {
	all, err := g.listDir(all, g.dir, cached)
	maps.DeleteFunc(g.listings, func(_ string, l *listing) bool {
		gone := !l.visited
		l.visited = false
		return gone
	})
	for dir := range g.refused {
		if _, err := os.Lstat(dir); dir != g.dir && errors.Is(err, fs.ErrNotExist) {
			g.readable(dir) // it was removed
		}
	}
	return all, err
}

func (g *tailGroup) listDir(all []found, dir string, cached bool) ([]found, error) {
	l, err := g.read(dir, cached)
	if err != nil {
		return all, err
	}
	l.visited = true
	for _, e := range l.names {
		info, err := os.Stat(e.path)
		if err != nil || !info.Mode().IsRegular() {
			continue // gone since, a directory, or nothing that can be tailed
		}
		id, ok := fileio.IDOf(info)
		if !ok {
			continue
		}
		all = append(all, found{path: e.path, id: id, size: info.Size(), mtime: info.ModTime(), link: e.link, group: g})
	}
	for _, sub := range l.dirs {
		all, err = g.listDir(all, sub, cached)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			g.unread(sub, err) // the others are read all the same
		} else {
			g.readable(sub) // it can be read, or has vanished
		}
	}
	return all, nil
}

// refusedMax bounds how many directories are remembered.
const refusedMax = 1000

// unread counts that a directory cannot be read, and says so once.
func (g *tailGroup) unread(dir string, err error) {
	g.counters.EventReadFail.Add(1)
	if g.refused[dir] || len(g.refused) >= refusedMax {
		return
	}
	g.refused[dir] = true
	g.problems.Report(g.name+" "+dir, fmt.Errorf("file group %s: %w", g.name, fileio.MissingDir(dir, err)))
	g.log.Error("cannot read directory; retrying", "directory", dir, "group", g.name, "err", err)
}

func (g *tailGroup) readable(dir string) {
	if g.refused[dir] {
		delete(g.refused, dir)
		g.problems.Report(g.name+" "+dir, nil)
	}
}

// read lists a directory, or answers the listing it has: a directory's time
// changes with its names, but only as finely as the file system counts.
func (g *tailGroup) read(dir string, cached bool) (*listing, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	if l := g.listings[dir]; cached && l != nil && l.mtime.Equal(info.ModTime()) && l.read.Sub(l.mtime) > time.Second {
		return l, nil
	}
	l := &listing{mtime: info.ModTime(), read: time.Now()}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrPermission) {
		entries, err = g.probe(dir, err)
	}
	if err != nil {
		return nil, err
	}
	holds := g.holds(dir)
	for _, e := range entries {
		path, link := filepath.Join(dir, e.Name()), e.Type()&fs.ModeSymlink != 0
		switch {
		case e.IsDir():
			if g.descends(path, false) {
				l.dirs = append(l.dirs, path)
			}
		case link && g.descends(path, true) && isDir(path):
			l.dirs = append(l.dirs, path)
		case holds && g.matches(e.Name()):
			l.names = append(l.names, listed{path, link})
		}
	}
	g.listings[dir] = l
	return l, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// matches says whether a file's name matches. A pattern that takes too long to
// be matched does not.
func (g *tailGroup) matches(name string) bool {
	ok, err := g.match.Full([]byte(name))
	return ok && err == nil && (!g.skipGzip || !isGzip(name))
}

// directories are all directories that were read.
func (g *tailGroup) directories() []string {
	return slices.Collect(maps.Keys(g.listings))
}

// fileGroups are the source's file groups, at least one, in the order of the setting. Where several
// hold a directory, the first counts.
type fileGroups []*tailGroup

// newFileGroups also returns the patterns as the user wrote them.
func newFileGroups(settings topologies.Settings, env api.Env, problems *api.Problems) (groups fileGroups, patterns []string, err error) {
	names := slices.DeleteFunc(settings.List("filegroups"), func(name string) bool { return settings.String("filegroups."+name) == "" })
	if len(names) == 0 {
		settings.Fail("filegroups", "no file group has a path: set filegroups.<name>")
		return nil, nil, settings.Err()
	}
	for _, name := range names {
		g, err := newTailGroup(settings, name, env)
		if err != nil {
			return nil, nil, err
		}
		g.problems = problems
		groups = append(groups, g)
		patterns = append(patterns, settings.String("filegroups."+name))
	}
	return groups, patterns, nil
}

// matches reports whether a file group names path.
func (gs fileGroups) matches(path string) bool {
	dir, name := filepath.Dir(path), filepath.Base(path)
	return slices.ContainsFunc(gs, func(g *tailGroup) bool { return g.holds(dir) && g.matches(name) })
}

func (gs fileGroups) ofDir(dir string) *tailGroup {
	if i := slices.IndexFunc(gs, func(g *tailGroup) bool { return g.holds(dir) }); i >= 0 {
		return gs[i]
	}
	return nil
}

// ofStream is the group under which the rotated files of s are read. It is nil once the
// configuration no longer names the file: then none of it may be delivered.
func (gs fileGroups) ofStream(s *storedStream) *tailGroup {
	if s.matched && !gs.matches(s.path) {
		return nil
	}
	return gs.ofDir(filepath.Dir(s.path))
}

// logDirs has the directories that may hold logs, with their times as last listed.
func (gs fileGroups) logDirs() map[string]time.Time {
	dirs := map[string]time.Time{}
	for _, g := range gs {
		for dir, l := range g.listings {
			if g.holds(dir) {
				dirs[dir] = later(dirs[dir], l.mtime)
			}
		}
	}
	return dirs
}
