package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// Ping shows with one request that the store is up, has the bucket and accepts the keys.
func (c *Client) Ping(ctx context.Context, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	for info := range c.core.ListObjectsIter(ctx, c.Bucket, minio.ListObjectsOptions{Prefix: prefix, MaxKeys: 1}) {
		return c.wrap("ListBucket", prefix, info.Err)
	}
	return c.wrap("ListBucket", prefix, ctx.Err())
}

// List calls visit for each entry directly below prefix, which is empty or ends in a
// slash, until it returns an error. A subdirectory's Key ends in a slash.
func (c *Client) List(ctx context.Context, prefix string, visit func(Object) error) error {
	for info := range c.core.ListObjectsIter(ctx, c.Bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if info.Err != nil {
			return c.wrap("ListBucket", prefix, info.Err)
		}
		if info.Key == prefix { // a directory marker that Hadoop or a console made
			continue
		}
		if err := visit(Object{Key: info.Key, Size: info.Size, Modified: info.LastModified, ETag: info.ETag}); err != nil {
			return err
		}
	}
	return c.wrap("ListBucket", prefix, ctx.Err())
}

// Open reads an object from an offset until ctx ends; at its end there is nothing to read.
// If etag is set and the object has another, it fails with fs.ErrExist.
func (c *Client) Open(ctx context.Context, key, etag string, offset int64) (io.ReadCloser, error) {
	options := minio.GetObjectOptions{ServerSideEncryption: c.customerKey()}
	if offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	if etag != "" {
		options.Set("If-Match", `"`+etag+`"`)
	}
	return c.get(ctx, key, options)
}

// OpenRange is Open for at most length bytes.
func (c *Client) OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	options := minio.GetObjectOptions{ServerSideEncryption: c.customerKey()}
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	return c.get(ctx, key, options)
}

func (c *Client) get(ctx context.Context, key string, options minio.GetObjectOptions) (io.ReadCloser, error) {
	body, _, _, err := c.core.GetObject(ctx, c.Bucket, key, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	}
	return body, c.wrap("GetObject", key, err)
}

// copyPartSize is how much one request copies. A store may stay silent meanwhile.
const copyPartSize = 256 << 20

// Rename copies an object and deletes the original; it fails with fs.ErrExist if to is
// taken. It is not atomic, but repeating it after a crash or an error finishes it.
func (c *Client) Rename(ctx context.Context, from, to string) error {
	source, err := c.Stat(ctx, from)
	if err != nil {
		return err
	}
	owner := fmt.Sprintf("copy-%s-%d", source.ETag, source.Modified.Unix())
	switch target, err := c.Stat(ctx, to); {
	case errors.Is(err, fs.ErrNotExist):
		if err := c.copy(ctx, source, to, owner); err != nil {
			return err
		}
	case err != nil:
		return err
	case target.Owner != owner:
		return fmt.Errorf("rename s3://%s/%s to %s: %w", c.Bucket, printable(from), printable(to), fs.ErrExist)
	}
	return c.Delete(ctx, from)
}

func (c *Client) copy(ctx context.Context, source Object, to, owner string) error {
	headers := http.Header{"X-Amz-Copy-Source-If-Match": {`"` + source.ETag + `"`}}
	if key := c.customerKey(); key != nil {
		key.Marshal(headers)
		encrypt.SSECopy(key).Marshal(headers)
	}
	if source.Size > copyPartSize {
		return errors.Join(c.copyParts(ctx, source, to, owner, flatten(headers)), c.AbortUploads(ctx, to))
	}
	headers.Set("X-Amz-Metadata-Directive", "REPLACE")
	err := c.withoutOverwrite(c.createOptions(owner), func(options minio.PutObjectOptions) error {
		_, err := c.core.CopyObject(ctx, c.Bucket, source.Key, c.Bucket, to, flatten(headers, options.Header()), minio.CopySrcOptions{}, minio.PutObjectOptions{})
		return err
	})
	if err != nil {
		return c.wrap("PutObject (copy)", to, err)
	}
	_, err = c.Stat(ctx, to) // a copy can fail in the body of a 200 response
	return err
}

func (c *Client) copyParts(ctx context.Context, source Object, to, owner string, headers map[string]string) error {
	u, err := c.CreateUpload(ctx, to, owner)
	if err != nil {
		return err
	}
	var parts []Part
	size := max(copyPartSize, c.PartSizeFor(source.Size))
	for offset := int64(0); offset < source.Size; offset += size {
		part, err := c.core.CopyObjectPart(ctx, c.Bucket, source.Key, c.Bucket, to, u.ID, len(parts)+1, offset, min(size, source.Size-offset), headers)
		if err != nil {
			return c.wrap("PutObject (copy part)", to, err)
		}
		parts = append(parts, Part{Number: part.PartNumber, ETag: part.ETag})
	}
	return c.Complete(ctx, u, parts)
}

func flatten(headers ...http.Header) map[string]string {
	flat := map[string]string{}
	for _, h := range headers {
		for name := range h {
			flat[name] = h.Get(name)
		}
	}
	return flat
}
