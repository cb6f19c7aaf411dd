package remotedir

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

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

// isAppended judges without a checksum: HDFS cannot overwrite the bytes of an inode. A blob
// that has grown is another event.
func (s *source) isAppended(stream string, file Entry) bool {
	_, version, size := parseStream(stream)
	known := version != "" && version != "0"
	return known && version == file.Version && (file.Size == size || file.Size > size && !s.deserializing.IsBlob())
}
