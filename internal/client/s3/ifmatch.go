package s3

import (
	"bytes"
	"context"
	"io"

	"github.com/minio/minio-go/v7"
)

// AnyETag makes a replacement unconditional.
const AnyETag = "*"

// PutIfMatch replaces the object that has etag, or is Put if that is "". It fails with fs.ErrExist
// if there is another object, unless the store has no conditional writes.
func (c *Client) PutIfMatch(ctx context.Context, key, owner, etag string, data []byte) error {
	body := io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	if etag == "" {
		return c.Put(ctx, key, owner, body)
	}
	return c.Replace(ctx, key, owner, etag, body)
}

// Replace is PutIfMatch for an object that exists.
func (c *Client) Replace(ctx context.Context, key, owner, etag string, body *io.SectionReader) error {
	sum, err := contentMD5(body)
	if err != nil {
		return err
	}
	options := c.createOptions(owner)
	options.DisableContentSha256 = true // the signed Content-MD5 covers the body
	return c.wrap("PutObject", key, c.ifMatch(etag, options, func(options minio.PutObjectOptions) error {
		_, err := c.core.PutObject(ctx, c.Bucket, key, io.NewSectionReader(body, 0, body.Size()), body.Size(), sum, "", options)
		return err
	}))
}

// CompleteIfMatch is to Complete what Replace is to Put.
func (c *Client) CompleteIfMatch(ctx context.Context, u Upload, parts []Part, etag string) error {
	options := minio.PutObjectOptions{ServerSideEncryption: c.customerKey()}
	return c.wrap("PutObject (complete upload)", u.Key, c.ifMatch(etag, options, c.completion(ctx, u, parts)))
}

// ifMatch makes a write with If-Match, and again without if the store does not implement that.
func (c *Client) ifMatch(etag string, options minio.PutObjectOptions, write func(minio.PutObjectOptions) error) error {
	if etag != AnyETag && c.ConditionalWrites() {
		conditional := options
		conditional.SetMatchETag(etag)
		if err := write(conditional); !notImplemented(err) {
			return err
		}
	}
	return write(options)
}
