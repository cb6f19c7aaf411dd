package remotedir

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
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

// A file that changes becomes another stream. That one begins where the earlier one has got to, if
// the content up to there is the same. The earlier checkpoint stays until the new one is stored.

// checkpointData is what a checkpoint in a file of lines has besides its position.
type checkpointData struct {
	Read fileio.Checksum `json:"read"` // of the content before the position
}

// readBefore is the zero Checksum unless at has one for its own position.
func readBefore(at api.Checkpoint) fileio.Checksum {
	var data checkpointData
	if json.Unmarshal(at.Data, &data) != nil || uint64(data.Read.Len) != at.Pos/2 {
		return fileio.Checksum{}
	}
	return data.Read
}

// parseStream undoes source.stream.
func parseStream(stream string) (name, version string, size int64) {
	name, rest, _ := strings.CutLast(stream, " ")
	rest, _, _ = strings.CutLast(rest, ":")
	version, digits, _ := strings.CutLast(rest, ":")
	size, _ = strconv.ParseInt(digits, 10, 64)
	return name, version, size
}

// begun says that every channel has something of the stream. p may be nil.
func (p *progress) begun() bool { return p != nil && len(p.at) > 0 && p.at[0].Pos > 0 }

// earlierStreams lists, by their file's name, the streams that a changed file may continue.
func (s *source) earlierStreams(l *listing) map[string][]string {
	earlier := map[string][]string{}
	for stream, p := range s.files {
		name, _, _ := parseStream(stream)
		if now, listed := l.streams[name]; listed && p.begun() && !s.files[now].begun() {
			earlier[name] = append(earlier[name], stream)
		}
	}
	return earlier
}

// deliveredEarlier returns the checkpoint of the furthest earlier stream that file continues;
// the zero Checkpoint if it has other content.
func (s *source) deliveredEarlier(file Entry, content *deserializer.File) (furthest api.Checkpoint, err error) {
	for _, stream := range s.earlier[s.origin+file.Path] {
		at := s.files[stream].at[0]
		same := s.isAppended(stream, file)
		if read := readBefore(at); read.Len > 0 && content.Text != nil {
			if same, err = read.Matches(content.Text); err != nil {
				return furthest, err
			}
		}
		if same && at.Pos > furthest.Pos {
			furthest = at
		}
	}
	return furthest, nil
}

// isAppended decides without a checksum: HDFS cannot overwrite the bytes of an inode. A blob
// that has grown is another event.
func (s *source) isAppended(stream string, file Entry) bool {
	_, version, size := parseStream(stream)
	known := version != "" && version != "0"
	return known && version == file.Version && (file.Size == size || file.Size > size && !s.deserializing.IsBlob())
}
