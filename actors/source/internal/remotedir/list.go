package remotedir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
)

// maxEntries bounds a listing, and so the checkpoints and the memory of a source.
const maxEntries = 200_000

// listing is the directory at one moment.
type listing struct {
	wanted    []Entry           // in the order in which they are read
	completed []Entry           // renamed after they were read
	streams   map[string]string // of every file, wanted or not, by its name
	skipped   []string          // directories that were not entered
	entries   int
}

// stream names exactly this content of a file: a changed file is another stream.
func (s *source) stream(file Entry) string {
	return fmt.Sprintf("%s%s %s:%d:%d", s.origin, file.Path, file.Version, file.Size, file.Modified.Unix())
}

func (s *source) list(ctx context.Context) (*listing, error) {
	l := &listing{streams: map[string]string{}}
	for dirs := []string{s.dir}; len(dirs) > 0; dirs = dirs[1:] {
		err := s.store.List(ctx, dirs[0], func(e Entry) error {
			if l.entries++; l.entries > maxEntries {
				return fmt.Errorf("more than %d files and directories; name a narrower spoolDir", maxEntries)
			}
			name := path.Base(e.Path)
			switch {
			case e.Dir && s.recursive && !s.ignored(name):
				dirs = append(dirs, e.Path)
			case e.Dir:
				l.skipped = append(l.skipped, e.Path)
			default:
				l.streams[s.origin+e.Path] = s.stream(e)
				if s.wanted(name) {
					l.wanted = append(l.wanted, e)
				} else if s.rename && name != s.suffix && s.wanted(strings.TrimSuffix(name, s.suffix)) {
					l.completed = append(l.completed, e)
				}
			}
			return nil
		})
		if err != nil && (dirs[0] == s.dir || !errors.Is(err, fs.ErrNotExist)) {
			return nil, fmt.Errorf("list %s%s: %w", s.origin, dirs[0], err)
		}
	}
	s.sort(l.wanted)
	return l, nil
}

// ignored also covers what Hadoop treats as hidden, such as _SUCCESS and _temporary.
func (s *source) ignored(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || matches(s.ignore, name)
}

func (s *source) wanted(name string) bool {
	inUse := strings.HasSuffix(name, ".tmp") || strings.HasSuffix(name, "._COPYING_")
	return !inUse && !strings.HasSuffix(name, s.suffix) && !s.ignored(name) && matches(s.include, name)
}

func (s *source) sort(files []Entry) {
	if s.order == "random" {
		rand.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		return
	}
	slices.SortFunc(files, func(a, b Entry) int {
		byTime := a.Modified.Compare(b.Modified)
		if s.order == "youngest" {
			byTime = -byTime
		}
		return cmp.Or(byTime, strings.Compare(a.Path, b.Path))
	})
}

// isGone says that the listing would have shown a stream's file and did not. A file
// that changed settings put out of sight keeps its checkpoint.
func (s *source) isGone(l *listing, stream string) bool {
	below := func(dir string) bool { return strings.HasPrefix(stream, s.origin+strings.TrimSuffix(dir, "/")+"/") }
	name, _, _ := parseStream(stream)
	return l.streams[name] != stream && below(s.dir) && !slices.ContainsFunc(l.skipped, below)
}
