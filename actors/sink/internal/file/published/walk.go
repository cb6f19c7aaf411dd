package published

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
)

// chunkFiles bounds the names of one directory that are held at a time.
const chunkFiles = 10_000

// walk lists the directories in which a pattern can match. It begins with the latest, if their names
// are dates, and within a chunk with the newest file.
type walk struct {
	Table
	oldestFirst bool // reverses both
	// visit gets the matching files of a directory, in chunks that it must not keep.
	visit func([]entry) error
	// enough, if set, is asked before each directory, with the number of those listed so far.
	enough func(listed int) bool
	// onCopy, if set, gets what a killed rewrite of the table has left.
	onCopy func(name string) error

	listed    int
	truncated bool // enough has said yes
}

func (w *walk) all(ctx context.Context) error {
	for _, p := range w.Patterns {
		if err := w.descend(ctx, p, "", p.folders); err != nil {
			return err
		}
	}
	return nil
}

// descend searches dir, below which the folders are still to come.
func (w *walk) descend(ctx context.Context, p *Pattern, dir string, folders []folder) error {
	if len(folders) > 0 && folders[0].varying == nil {
		return w.descend(ctx, p, path.Join(dir, folders[0].literal), folders[1:])
	}
	w.truncated = w.truncated || w.enough != nil && w.enough(w.listed)
	if w.truncated {
		return nil
	}
	w.listed++
	below, err := w.list(ctx, p, dir, folders)
	if err != nil {
		return err
	}
	slices.SortFunc(below, func(a, b string) int { return w.direction() * strings.Compare(a, b) })
	for _, name := range below {
		if err := w.descend(ctx, p, name, folders[min(1, len(folders)):]); err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) direction() int {
	if w.oldestFirst {
		return 1
	}
	return -1
}

// list visits the files of dir, and returns the directories to search next.
func (w *walk) list(ctx context.Context, p *Pattern, dir string, folders []folder) (below []string, err error) {
	var chunk []entry
	var failure error // which is not that of the listing
	err = w.Store.List(ctx, dir, func(base string, isDir bool) error {
		name := path.Join(dir, base)
		switch {
		case isDir && len(folders) > 0 && folders[0].varying.MatchString(base), isDir && len(folders) == 0 && p.deep:
			below = append(below, name)
		case isDir:
		case w.onCopy != nil && strings.HasPrefix(base, w.copyPrefix()):
			failure = w.onCopy(name)
		default:
			if e, ok := p.parse(name); ok {
				chunk = append(chunk, e)
			}
		}
		if len(chunk) == chunkFiles {
			failure = w.flush(chunk)
			chunk = chunk[:0]
		}
		return cmp.Or(failure, ctx.Err())
	})
	switch {
	case failure != nil:
		return nil, failure
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, withRemedy(fmt.Errorf("list %s: %w", w.locate(dir), err))
	}
	return below, w.flush(chunk)
}

func (w *walk) flush(chunk []entry) error {
	if len(chunk) == 0 {
		return nil
	}
	slices.SortFunc(chunk, func(a, b entry) int { return w.direction() * compareAge(a, b) })
	return w.visit(chunk)
}

// compareAge puts the older file first.
func compareAge(a, b entry) int {
	return cmp.Or(cmp.Compare(len(a.number), len(b.number)), strings.Compare(a.number, b.number), strings.Compare(a.name, b.name))
}

// Pattern matches the names that a sink gives to the files of a table.
//
// A name is the sink's folders and prefix, a hash of the columns that the file first had, a number, one
// or two random parts, and the suffix. A store may have added a counter if that was taken.
type Pattern struct {
	name *regexp.Regexp
	// folders are the leading ones, each of which is exactly one level. If deep, any number may follow.
	folders []folder
	deep    bool
}

// folder has one of its fields.
type folder struct {
	literal string
	varying *regexp.Regexp
}

const (
	afterPrefix = `-([0-9a-f]{8})\.(\d{10,})(?:-[a-z2-7]{8})*`
	afterSuffix = `(?:\.\d+)?`
	anyText     = escape.AnyName + escape.AnyPath
)

var wildcards = strings.NewReplacer(escape.AnyNumber, `\d+`, escape.AnyName, `[^/]*`, escape.AnyPath, `.*`)

func expression(template string) string {
	return wildcards.Replace(regexp.QuoteMeta(strings.ToValidUTF8(template, "\uFFFD")))
}

// NewPattern takes the escape.Escaper.Template of a file's folders and prefix, as a clean relative path.
func NewPattern(template, suffix string) *Pattern {
	p := &Pattern{}
	dir, prefix := path.Split(template)
	var whole strings.Builder
	for name := range strings.FieldsFuncSeq(dir, func(r rune) bool { return r == '/' }) {
		optional := strings.Trim(name, anyText) == "" // an empty header makes no folder
		if optional {
			whole.WriteString("(?:" + expression(name) + "/)?")
		} else {
			whole.WriteString(expression(name) + "/")
		}
		p.deep = p.deep || optional || strings.Contains(name, escape.AnyPath)
		switch {
		case p.deep:
		case strings.ContainsAny(name, escape.AnyNumber+anyText):
			p.folders = append(p.folders, folder{varying: regexp.MustCompile("^" + expression(name) + "$")})
		default:
			p.folders = append(p.folders, folder{literal: name})
		}
	}
	p.deep = p.deep || strings.Contains(prefix, escape.AnyPath)
	p.name = regexp.MustCompile("^" + whole.String() + expression(prefix) + afterPrefix + expression(suffix) + afterSuffix + "$")
	return p
}

// Matches takes a name below the sink's directory.
func (p *Pattern) Matches(name string) bool { return p.name.MatchString(name) }

// entry is a file that matches a Pattern.
type entry struct {
	name   string
	layout string // the hash of its first columns
	number string // about when it was begun, in ms
}

func (p *Pattern) parse(name string) (_ entry, ok bool) {
	parts := p.name.FindStringSubmatch(name)
	if parts == nil {
		return entry{}, false
	}
	return entry{name, parts[1], parts[2]}, true
}
