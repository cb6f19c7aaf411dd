package s3

import (
	"bytes"
	"context"
	"io"
)

// AnyETag makes PutIfMatch unconditional.
const AnyETag = "*"

// PutIfMatch replaces the object that has etag, or is Put if that is "". It fails with fs.ErrExist
// if there is another object, unless the store has no conditional writes.
func (c *Client) PutIfMatch(ctx context.Context, key, owner, etag string, data []byte) error {
	body := io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	if etag == "" {
		return c.Put(ctx, key, owner, body)
	}
	sum, err := contentMD5(body)
	if err != nil {
		return err
	}
	options := c.createOptions(owner)
	options.DisableContentSha256 = true // the signed Content-MD5 covers the body
	conditional := etag != AnyETag && c.ConditionalWrites()
	if conditional {
		options.SetMatchETag(etag)
	}
	_, err = c.core.PutObject(ctx, c.Bucket, key, bytes.NewReader(data), body.Size(), sum, "", options)
	if conditional && notImplemented(err) {
		return c.PutIfMatch(ctx, key, owner, AnyETag, data)
	}
	return c.wrap("PutObject", key, err)
}
