package s3

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/internal/client/s3"
)

// conditionalProbe is the name of an empty object that exists for a moment. All sinks use the same,
// so that crashes leave at most one. If they disturb each other, names get a random part.
const conditionalProbe = ".sluice-probe"

// conditionalWrites finds out whether a store refuses to replace an object. Some ignore
// If-None-Match, or do so for multipart uploads, and only a write to a key that is taken shows that.
type conditionalWrites struct {
	client *s3.Client
	key    string // of the probe
	log    *slog.Logger

	mu    sync.Mutex    // held during a probe
	known map[bool]bool // by whether the write is a multipart upload
}

// protect reports whether writing an object of that size cannot replace another.
func (c *conditionalWrites) protect(ctx context.Context, size int64) (bool, error) {
	if !c.client.ConditionalWrites() || c.client.ConditionalTrusted {
		return c.client.ConditionalWrites(), nil
	}
	multipart := size > c.client.PartSize
	c.mu.Lock()
	defer c.mu.Unlock()
	if works, known := c.known[multipart]; known {
		return works, nil
	}
	err := c.overwriteProbe(ctx, multipart)
	switch refusal, answered := errors.AsType[*s3.Error](err); {
	case errors.Is(err, fs.ErrExist):
		c.known[multipart] = true
	case err == nil:
		c.log.Info("the S3 store does not enforce If-None-Match, so object names get a random part")
		c.known[multipart] = false
	case answered && (refusal.Status/100 == 4 || refusal.Status == http.StatusNotImplemented):
		c.log.Debug("the S3 store refuses the probe, so an object's name gets a random part", "err", err)
	default:
		return false, err
	}
	return c.known[multipart], nil
}

// overwriteProbe fails with fs.ErrExist if the store keeps the first of two writes.
func (c *conditionalWrites) overwriteProbe(ctx context.Context, multipart bool) error {
	empty := io.NewSectionReader(strings.NewReader(""), 0, 0)
	if err := c.client.Put(ctx, c.key, "", empty); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	defer func() { _ = c.client.Delete(ctx, c.key) }() // it may be denied
	if !multipart {
		return c.client.Put(ctx, c.key, "", empty)
	}
	u, err := c.client.CreateUpload(ctx, c.key, "")
	if err != nil {
		return err
	}
	defer func() { _ = c.client.Abort(ctx, u) }() // likewise
	part, err := c.client.UploadPart(ctx, u, 1, io.NewSectionReader(strings.NewReader("\n"), 0, 1))
	if err != nil {
		return err
	}
	return c.client.Complete(ctx, u, []s3.Part{part})
}
