package published

import (
	"path"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
)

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
