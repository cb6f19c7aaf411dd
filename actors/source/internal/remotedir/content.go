package remotedir

import (
	"context"
	"io"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// openAgeMax is the age beyond which no file is suspected of having an unseen writer.
const openAgeMax = 24 * time.Hour

// content is one attempt to read a file.
type content struct {
	fileio.Window
	failed error // see download
}

func newContent(ctx context.Context, store Store, file Entry) *content {
	c := new(content)
	c.Seeks = true
	c.Open = func(offset int64) (io.ReadCloser, error) {
		return &download{ctx: ctx, store: store, file: file, offset: offset, failed: &c.failed}, nil
	}
	return c
}

// awaitsRestOfLine says that file may have a writer that the store does not show, in the middle
// of a line. The time of an open file stands still, so it counts from when it was first seen.
func (s *source) awaitsRestOfLine(file Entry, p *progress, c *content) bool {
	if !s.writersUnknown || time.Since(file.Modified) >= openAgeMax || time.Since(p.seen) >= deserializer.QuietWithinLine(s.quiet) {
		return false
	}
	p.withinLine = p.withinLine || s.deserializing.EndsWithinLine(file.Path, c, file.Size)
	return p.withinLine
}
