package taildir

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

const (
	// unrelatedMax is how many files of a directory are tried as a log's copy although their names do not suggest it.
	unrelatedMax = 64
	// archivesMax is how many subdirectories are searched for it, the last changed first.
	archivesMax = 8
	// olderMax is how many rotated logs are compared with one that seems new, the newest ones.
	olderMax = 64
	// listingsMax is how often a search lists a directory whose files are being rotated meanwhile.
	listingsMax = 32
	// mtimeTick is the most by which the kernel's file times lag behind the clock.
	mtimeTick = 20 * time.Millisecond
)

var (
	packedSuffix = regexp.MustCompile(`(?:\.tar)?\.(?:gz|bz2|zst|lz4|xz|zip|tar|tgz)$`)
	tarSuffix    = regexp.MustCompile(`\.(?:tgz|tar(?:\.[a-z0-9]+)?)$`)
	// numberAtEnd is as in app.log.1, app.log-20260101 and app.log.20260101.bak.
	numberAtEnd = regexp.MustCompile(`^(.+?)[._-]\d[\d._T:-]*(?:bak|old)?$`)
	// numberInside is as in app.1.log, app-2026-01-01.0.log and app-01-31-2026-1.log. app-2.log is more likely another log.
	numberInside = regexp.MustCompile(`^(.+?)(?:\.\d+|[._-](?:\d{4}[._-]?\d\d[._-]?\d\d|\d\d-\d\d-\d{4})[\d._T:-]*)(\.[A-Za-z]+)$`)
	// indexInside is as in log4j2's app-2.log, which may also be another log.
	indexInside = regexp.MustCompile(`^(.+)-\d+(\.[A-Za-z]+)$`)
)

func unpacked(path string) string { return packedSuffix.ReplaceAllString(path, "") }

// originalName is the name of a file without what rotation usually adds.
func originalName(path string) string {
	name := unpacked(filepath.Base(path))
	if m := numberAtEnd.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	if m := numberInside.FindStringSubmatch(name); m != nil {
		return m[1] + m[2]
	}
	return name
}

// indexedName is app.log for app-2.log and app-2.log.gz, and "" for other forms.
func indexedName(path string) string {
	if m := indexInside.FindStringSubmatch(unpacked(filepath.Base(path))); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// originalNames are all that a file may have been rotated from, the likeliest first. A log's own
// name may end in digits: web-01.2.gz is from web, web-01 or web-01.2.
func originalNames(path string) []string {
	base := filepath.Base(path)
	name := unpacked(base)
	names := []string{originalName(path), indexedName(path)}
	if m := numberAtEnd.FindStringSubmatch(name); m != nil {
		for end := len(m[1]) + 1; end < len(name); end++ {
			if strings.IndexByte("._-", name[end]) >= 0 {
				names = append(names, name[:end])
			}
		}
	}
	return slices.DeleteFunc(append(names, name), func(n string) bool { return n == "" || n == base })
}

// siblings orders the files of a directory, so that the search for one log's copies does not grow with their number.
type siblings struct {
	byTime     []found
	byOriginal map[string][]found // each by time
}

func olderFirst(x, y found) int { return cmp.Or(x.mtime.Compare(y.mtime), cmp.Compare(x.path, y.path)) }

func (x inodeIndex) siblings(dir string) *siblings {
	d := x.read(dir)
	if d.siblings == nil {
		d.siblings = &siblings{slices.SortedFunc(maps.Values(d.files), olderFirst), map[string][]found{}}
		for _, m := range d.siblings.byTime {
			name := originalName(m.path)
			d.siblings.byOriginal[name] = append(d.siblings.byOriginal[name], m)
			if indexed := indexedName(m.path); indexed != "" && indexed != name {
				d.siblings.byOriginal[indexed] = append(d.siblings.byOriginal[indexed], m)
			}
		}
	}
	return d.siblings
}

// refresh drops the listing of dir if its names may have changed.
func (x inodeIndex) refresh(dir string) {
	info, err := os.Stat(dir)
	if d := x[dir]; d != nil && err == nil && info.ModTime().Equal(d.mtime) && d.at.Sub(d.mtime).Abs() > mtimeTick {
		return
	}
	delete(x, dir)
}

// changedSince is the end of files that are sorted by time.
func changedSince(files []found, since time.Time) []found {
	i, _ := slices.BinarySearchFunc(files, since, func(m found, t time.Time) int { return m.mtime.Compare(t) })
	return files[i:]
}

// archives lists the subdirectories of dir that may have got rotated logs since a time.
func (x inodeIndex) archives(dir string, since time.Time) (dirs []string) {
	x.refresh(dir)
	below := changedSince(x.read(dir).dirs, since)
	for _, m := range below[max(0, len(below)-archivesMax):] {
		x.refresh(m.path)
		dirs = append(dirs, m.path)
	}
	return dirs
}

// hasOlderCopy reports whether a log that was rotated from path before a time has the prefix of c,
// as when somebody has unpacked that log to look at it.
func (x inodeIndex) hasOlderCopy(ctx context.Context, path string, c sample, before time.Time) bool {
	older := slices.DeleteFunc(x.candidates(path, time.Time{}), func(m found) bool {
		return !m.mtime.Before(before) || !related(m.path, path)
	})
	slices.SortFunc(older, olderFirst)
	print := printOfBytes(c.head().bytes)
	return slices.ContainsFunc(older[max(0, len(older)-olderMax):], func(m found) bool {
		if other, _ := x.head(filepath.Dir(m.path), m); !other.has(print) {
			return false
		}
		other, _ := readSample(ctx, m) // empty after an error
		return other.Prefix == c.Prefix
	})
}

// candidates lists the files beside path and one level below, changed since a time, that may be
// copies of it. Those with a related name come first.
func (x inodeIndex) candidates(path string, since time.Time) []found {
	dirs := append([]string{filepath.Dir(path)}, x.archives(filepath.Dir(path), since)...)
	var related, others []found
	for _, dir := range dirs {
		all := x.siblings(dir)
		for _, name := range slices.Compact([]string{filepath.Base(path), originalName(path)}) {
			related = append(related, changedSince(all.byOriginal[name], since)...)
		}
		recent := changedSince(all.byTime, since)
		others = append(others, recent[:min(len(recent), unrelatedMax)]...)
	}
	others = slices.DeleteFunc(others, func(m found) bool { return slices.Contains(related, m) })
	return append(related, others...)
}

// relatedNames has, by path, those of files that may be rotated from path.
func relatedNames(files []found, path string) map[string]fileio.FileID {
	names := map[string]fileio.FileID{}
	for _, m := range files {
		if mayBeRotated(m.path, path) {
			names[m.path] = m.id
		}
	}
	return names
}

// related reports whether rotation usually makes a name like that of later from that of path.
func related(later, path string) bool {
	name := originalName(later)
	return name == filepath.Base(path) || name == originalName(path) || indexedName(later) == filepath.Base(path) && packedSuffix.MatchString(later)
}

// mayBeRotated is related, or app-2.log for app.log, which as often is the live log of another instance.
func mayBeRotated(later, path string) bool {
	return related(later, path) || indexedName(later) == filepath.Base(path)
}

// rotatedBeside is related for two files of one directory.
func rotatedBeside(later, path string) bool {
	return filepath.Dir(later) == filepath.Dir(path) && related(later, path)
}

// stem is a file's name up to its first dot.
func stem(path string) string {
	name := filepath.Base(path)
	if dot := strings.IndexByte(name[1:], '.'); dot >= 0 {
		return name[:1+dot]
	}
	return name
}

// namedAfter reports whether rotation may have made the name of later from that of
// original: app.log.1, app-20260101.log.gz or app.log.2.gz from app.log.
func namedAfter(later, original string) bool {
	if original == "" || isGzip(original) {
		return false
	}
	name := filepath.Base(later)
	rest, ok := strings.CutPrefix(name, stem(original))
	return ok && len(name) > len(filepath.Base(original)) && isSeparator(rune(rest[0]))
}

// rotatedFrom is namedAfter without the names that are as usual for another log, such as
// app-worker.log, or app.log.1 in the directory of another host.
func rotatedFrom(later, original string) bool {
	if !namedAfter(later, original) {
		return false
	}
	dir := filepath.Dir(later)
	near := dir == filepath.Dir(original) || filepath.Dir(dir) == filepath.Dir(original)
	return near && (strings.HasPrefix(filepath.Base(later), filepath.Base(original)) || related(later, original))
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
