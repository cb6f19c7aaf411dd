package s3

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/internal/client/s3"
)

// List implements published.Store.
func (b *backend) List(ctx context.Context, dir string, visit func(name string, isDir bool) error) error {
	prefix := keyPrefix(path.Join(b.Dir, dir))
	return b.client.List(ctx, prefix, func(o s3.Object) error {
		name, isDir := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/")
		if name == "" || name == "." || name == ".." { // a key may have these, and a walk would not end
			return nil
		}
		return visit(name, isDir)
	})
}

// CheckReplace implements published.Store. Whoever may create an object may replace it.
func (b *backend) CheckReplace(context.Context, string) error { return nil }

// RemoveCopy implements published.Store. No copy is ever in the store.
func (b *backend) RemoveCopy(context.Context, string) error { return nil }

// OpenPublished implements published.Store.
func (b *backend) OpenPublished(ctx context.Context, name string) (published.File, error) {
	key := keyPrefix(b.Dir) + name
	object, err := b.client.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	read := func(offset, length int64) (io.ReadCloser, error) {
		body, err := b.client.OpenRange(ctx, key, offset, length)
		if failure, ok := errors.AsType[*s3.Error](err); ok && failure.Code == "InvalidObjectState" {
			err = fmt.Errorf("%w: %w; restore the archived objects, or give the sink a new directory", published.ErrCannotReplace, err)
		}
		return body, err
	}
	return &publishedObject{read, b, object}, nil
}

type publishedObject struct {
	published.Ranges
	backend *backend
	object  s3.Object
}

func (o *publishedObject) Size() int64 { return o.object.Size }

// Replace keeps the copy in a staging file without a name, so that no crash leaves it on the disk.
func (o *publishedObject) Replace(ctx context.Context, _ string, write func(io.Writer) error) error {
	b := o.backend
	w := &writer{backend: b, path: b.staging.path(rand.Text())}
	f, err := b.staging.create(w.path)
	if err != nil {
		return stagingError(err)
	}
	defer func() { _ = f.Close() }() // its bytes are in the store, or do not count
	if err := os.Remove(w.path); err != nil {
		return stagingError(err)
	}
	w.file.Store(f)
	out := &published.Output{Ctx: ctx, To: w.Write}
	if err = write(out); err == nil {
		err = o.upload(ctx, io.NewSectionReader(f, 0, out.Size))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return published.ErrChanged
	}
	return err
}

// owner names the bytes that the copy stands for, so that a restored node still recognizes its upload.
func (o *publishedObject) owner() string {
	if o.object.Owner == "" {
		return ""
	}
	id, length := originalOf(o.object.Owner, o.object.Size)
	return repackedID(file.Record{ID: id, Length: length})
}

func (o *publishedObject) upload(ctx context.Context, body *io.SectionReader) error {
	client, key := o.backend.client, o.object.Key
	if body.Size() <= client.PartSize {
		return o.ifUnchanged(ctx, func(etag string) error { return client.Replace(ctx, key, o.owner(), etag, body) })
	}
	u := &upload{rec: file.Record{ID: o.owner(), Length: body.Size()}, repeated: true, sent: func(int64) {}}
	err := uploader{client: client, log: o.backend.Log}.uploadParts(ctx, u, key, body)
	if err == nil {
		err = o.ifUnchanged(ctx, func(etag string) error { return client.CompleteIfMatch(ctx, u.multipart, u.parts, etag) })
	}
	if err != nil && u.multipart.ID != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortWait)
		defer cancel()
		_ = client.Abort(ctx, u.multipart) // otherwise the next attempt does
	}
	return err
}

// ifUnchanged looks at the object before each write, since some stores ignore If-Match, and some
// refuse every one.
func (o *publishedObject) ifUnchanged(ctx context.Context, write func(etag string) error) (err error) {
	for _, etag := range []string{o.object.ETag, s3.AnyETag} {
		var now s3.Object
		if now, err = o.backend.client.Stat(ctx, o.object.Key); err != nil {
			return err
		}
		if now.ETag != o.object.ETag {
			return published.ErrChanged
		}
		if err = write(etag); !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return err
}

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
