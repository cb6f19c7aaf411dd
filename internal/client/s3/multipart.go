package s3

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/minio/minio-go/v7"
)

// pageSize is how many entries a listing asks for at once.
const pageSize = 1000

// Upload names a multipart upload. Any client can continue, complete or abort it.
type Upload struct{ Key, ID string }

// Part is an uploaded part. Numbers begin at 1.
type Part struct {
	Number int
	Size   int64
	ETag   string
}

// PartSizeFor returns the size of the parts of an object: the configured one, unless that
// would make too many.
func (c Config) PartSizeFor(size int64) int64 { return max(c.PartSize, (size+MaxParts-1)/MaxParts) }

// CreateUpload begins a multipart upload. A lost response leaves an upload whose ID
// nobody knows: AbortUploads removes it.
func (c *Client) CreateUpload(ctx context.Context, key, owner string) (Upload, error) {
	id, err := c.core.NewMultipartUpload(ctx, c.Bucket, key, c.createOptions(owner))
	return Upload{key, id}, c.wrap("PutObject (create upload)", key, err)
}

// UploadPart adds or replaces a part.
func (c *Client) UploadPart(ctx context.Context, u Upload, number int, body *io.SectionReader) (Part, error) {
	sum, err := contentMD5(body)
	if err != nil {
		return Part{}, err
	}
	part, err := c.core.PutObjectPart(ctx, c.Bucket, u.Key, u.ID, number, io.NewSectionReader(body, 0, body.Size()), body.Size(),
		minio.PutObjectPartOptions{Md5Base64: sum, SSE: c.customerKey(), DisableContentSha256: true})
	if err != nil {
		return Part{}, c.wrap("PutObject (upload part)", u.Key, err)
	}
	return Part{number, body.Size(), part.ETag}, nil
}

// Complete makes the object appear. It fails with fs.ErrExist if the key is taken. After
// a lost response it fails with that or with ErrNoUpload: Stat tells whether it worked.
func (c *Client) Complete(ctx context.Context, u Upload, parts []Part) error {
	options := minio.PutObjectOptions{ServerSideEncryption: c.customerKey()}
	return c.wrap("PutObject (complete upload)", u.Key, c.withoutOverwrite(options, c.completion(ctx, u, parts)))
}

// completion returns the request that completes an upload.
func (c *Client) completion(ctx context.Context, u Upload, parts []Part) func(minio.PutObjectOptions) error {
	list := make([]minio.CompletePart, len(parts))
	for i, p := range parts {
		list[i] = minio.CompletePart{PartNumber: p.Number, ETag: p.ETag}
	}
	return func(options minio.PutObjectOptions) error {
		_, err := c.core.CompleteMultipartUpload(ctx, c.Bucket, u.Key, u.ID, list, options)
		return err
	}
}

// TryComplete is to Complete what TryPut is to Put: it names a part with a wrong ETag.
func (c *Client) TryComplete(ctx context.Context, u Upload) (created bool, err error) {
	err = c.Complete(ctx, u, []Part{{Number: 1, ETag: strings.Repeat("0", 32)}})
	if hasCode(err, "InvalidPart") {
		return false, nil
	}
	return err == nil, err
}

// Abort removes an upload and its parts. One that is gone is no error.
func (c *Client) Abort(ctx context.Context, u Upload) error {
	err := c.wrap("AbortMultipartUpload", u.Key, c.core.AbortMultipartUpload(ctx, c.Bucket, u.Key, u.ID))
	if errors.Is(err, ErrNoUpload) {
		return nil
	}
	return err
}

// Uploads lists the unfinished uploads whose keys begin with prefix.
func (c *Client) Uploads(ctx context.Context, prefix string) (uploads []Upload, err error) {
	for marker := (Upload{}); ; {
		page, err := c.core.ListMultipartUploads(ctx, c.Bucket, prefix, marker.Key, marker.ID, "", pageSize)
		if err != nil {
			return nil, c.wrap("ListBucketMultipartUploads", prefix, err)
		}
		for _, u := range page.Uploads {
			uploads = append(uploads, Upload{u.Key, u.UploadID})
		}
		next := Upload{page.NextKeyMarker, page.NextUploadIDMarker}
		if !page.IsTruncated || next == marker {
			return uploads, nil
		}
		marker = next
	}
}

// AbortUploads aborts every unfinished upload to exactly this key, whoever began it.
func (c *Client) AbortUploads(ctx context.Context, key string) error {
	uploads, err := c.Uploads(ctx, key)
	for _, u := range uploads {
		if err == nil && u.Key == key {
			err = c.Abort(ctx, u)
		}
	}
	return err
}
