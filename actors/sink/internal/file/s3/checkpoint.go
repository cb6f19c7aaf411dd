package s3

import (
	"context"
	"encoding/base64"
	"errors"
	"io/fs"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/client/s3"
)

// Checkpoint implements file.Checkpointer.
func (b *backend) Checkpoint(name string) checkpoint.Store {
	return &checkpointObject{client: b.client, key: keyPrefix(b.Dir) + checkpoint.Dir + "/." + name}
}

// checkpointObject is one object, so that the sink need neither list nor delete. Its metadata
// repeats the header, so a commit downloads nothing.
type checkpointObject struct {
	client *s3.Client
	key    string
	// Of the last Header:
	etag   string
	failed error
}

func (c *checkpointObject) String() string { return "s3://" + c.client.Bucket + "/" + c.key }

func (c *checkpointObject) Header(ctx context.Context) (string, error) {
	object, err := c.client.Stat(ctx, c.key)
	if c.etag, c.failed = object.ETag, nil; errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if c.failed = err; err != nil {
		return "", err
	}
	if header, err := base64.RawURLEncoding.DecodeString(object.Owner); err == nil && len(header) > 0 {
		return string(header), nil
	}
	header, _, err := c.read(ctx) // it was copied without its metadata
	return header, err
}

func (c *checkpointObject) Body(ctx context.Context) ([]byte, error) {
	_, body, err := c.read(ctx)
	return body, err
}

func (c *checkpointObject) read(ctx context.Context) (header string, body []byte, err error) {
	r, err := c.client.Open(ctx, c.key, c.etag, 0)
	if err != nil {
		return "", nil, err
	}
	stored, err := checkpoint.Read(r)
	header, body = checkpoint.Split(stored)
	return header, body, err
}

// Replace also tries after a denied Header: without ListBucket, that is how a missing object shows.
func (c *checkpointObject) Replace(ctx context.Context, header string, body []byte) error {
	if c.failed != nil && !c.client.ConditionalWrites() {
		return c.failed
	}
	owner, stored := base64.RawURLEncoding.EncodeToString([]byte(header)), checkpoint.Join(header, body)
	err := c.client.PutIfMatch(ctx, c.key, owner, c.etag, stored)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	before := c.etag
	switch now, err := c.Header(ctx); {
	case now == header: // a response was lost
		return nil
	case err == nil && before != "" && c.etag == before: // the store refuses every If-Match
		return c.client.PutIfMatch(ctx, c.key, owner, s3.AnyETag, stored)
	}
	return checkpoint.ErrConflict
}
