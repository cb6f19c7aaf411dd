// Package s3 is the client for S3-compatible stores: settings from fs.s3a.* and the AWS
// variables and files, and the few requests that sinks and sources need. Only
// PutWithCRC and the writes that take an ETag replace an object. Keys have no leading slash.
package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// requestAttempts lets a single 500 or reset pass unnoticed. Callers back off beyond it.
const requestAttempts = 3

// ownerKey is the user metadata by which a writer recognizes its object after a crash
// or a lost response.
const ownerKey = "Sluice-Id"

// Client accesses one bucket. It is safe for concurrent use.
type Client struct {
	Config
	core      *minio.Core
	transport *http.Transport
	keys      *credentials.Credentials
	silence   *silenceWatch
	// unconditional is set once the store has rejected If-None-Match and accepted a write without it.
	unconditional atomic.Bool
}

// New returns a client. It opens no connection.
func New(c Config) (*Client, error) {
	transport, err := newTransport(c)
	if err != nil {
		return nil, err
	}
	var wrapped http.RoundTripper = transport
	if c.WrapTransport != nil {
		wrapped = c.WrapTransport(transport)
	}
	keys, silence := credentials.New(namedProvider{c.credentials, c.CredentialSource}), &silenceWatch{next: damageProbe{wrapped}}
	core, err := minio.NewCore(c.Endpoint.Host, &minio.Options{
		Creds: keys, Secure: c.Endpoint.Scheme == "https",
		Transport: silence, Region: c.Region, BucketLookup: c.lookup, MaxRetries: requestAttempts,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %s: %w", c.Endpoint, err)
	}
	core.SetS3EnableDualstack(false) // as Hadoop and the AWS tools do
	return &Client{Config: c, core: core, transport: transport, keys: keys, silence: silence}, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// namedProvider tells a failure to get keys from a failure of the store.
type namedProvider struct {
	credentials.Provider
	name string
}

type credentialsError struct{ error }

func (p namedProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := p.Provider.RetrieveWithCredContext(cc)
	if err != nil {
		err = credentialsError{fmt.Errorf("get credentials from %s: %v", p.name, err)}
	}
	return keys, err
}

// Object describes a stored object.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	ETag     string // changes when the content does
	Owner    string // as given to Put or CreateUpload; only Stat fills it in
}

// Stat describes an object. A missing bucket also gives fs.ErrNotExist, since a response
// to HEAD has no body.
func (c *Client) Stat(ctx context.Context, key string) (Object, error) {
	info, err := c.core.StatObject(ctx, c.Bucket, key, minio.StatObjectOptions{ServerSideEncryption: c.customerKey()})
	return Object{key, info.Size, info.LastModified, info.ETag, info.UserMetadata[ownerKey]}, c.wrap("GetObject", key, err)
}

// Put creates an object in one request. It fails with fs.ErrExist if the key is taken,
// also by an attempt of its own whose response was lost: Stat tells whose it is.
func (c *Client) Put(ctx context.Context, key, owner string, body *io.SectionReader) error {
	sum, err := contentMD5(body)
	if err != nil {
		return err
	}
	return c.put(ctx, key, owner, body, sum)
}

func (c *Client) put(ctx context.Context, key, owner string, body *io.SectionReader, sum string) error {
	options := c.createOptions(owner)
	options.DisableContentSha256 = true // the signed Content-MD5 covers the body
	return c.wrap("PutObject", key, c.withoutOverwrite(options, func(options minio.PutObjectOptions) error {
		_, err := c.core.PutObject(ctx, c.Bucket, key, io.NewSectionReader(body, 0, body.Size()), body.Size(), sum, "", options)
		return err
	}))
}

// TryPut makes the request of Put with a wrong checksum. A store that would accept the
// object then rejects it for that reason alone, so nothing is created. created is true
// if the store does not verify checksums.
func (c *Client) TryPut(ctx context.Context, key string) (created bool, err error) {
	err = c.put(ctx, key, "", io.NewSectionReader(strings.NewReader("\n"), 0, 1), base64.StdEncoding.EncodeToString(make([]byte, md5.Size)))
	if hasCode(err, "BadDigest", "InvalidDigest") {
		return false, nil
	}
	return err == nil, err
}

// Delete removes an object. A missing one is no error.
func (c *Client) Delete(ctx context.Context, key string) error {
	return c.wrap("DeleteObject", key, c.core.RemoveObject(ctx, c.Bucket, key, minio.RemoveObjectOptions{}))
}

func (c *Client) createOptions(owner string) minio.PutObjectOptions {
	metadata := map[string]string{}
	if owner != "" {
		metadata[ownerKey] = owner
	}
	if c.acl != "" {
		metadata["X-Amz-Acl"] = c.acl
	}
	return minio.PutObjectOptions{UserMetadata: metadata, ServerSideEncryption: c.encryption, StorageClass: c.storageClass}
}

// ConditionalWrites says whether writes carry If-None-Match.
func (c *Client) ConditionalWrites() bool { return c.Conditional && !c.unconditional.Load() }

// withoutOverwrite makes a write with If-None-Match, and again without if the store does
// not implement that.
func (c *Client) withoutOverwrite(options minio.PutObjectOptions, write func(minio.PutObjectOptions) error) error {
	if c.ConditionalWrites() {
		conditional := options
		conditional.SetMatchETagExcept("*")
		if err := write(conditional); !notImplemented(err) {
			return err
		}
	}
	err := write(options)
	if status := minio.ToErrorResponse(err).StatusCode; err == nil || status == http.StatusBadRequest && !notImplemented(err) {
		c.unconditional.Store(true) // else another header may be the cause
	}
	return err
}

// notImplemented also knows the stores that answer 400, or name the header in another error.
func notImplemented(err error) bool {
	r := minio.ToErrorResponse(err)
	return r.StatusCode == http.StatusNotImplemented || r.Code == "NotImplemented" ||
		r.StatusCode == http.StatusBadRequest && strings.Contains(strings.ToLower(r.Message), "if-none-match")
}

var hashBuffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// contentMD5 is the one checksum that every store verifies, and that Object Lock accepts.
func contentMD5(body *io.SectionReader) (string, error) {
	buffer := hashBuffers.Get().(*[64 << 10]byte)
	defer hashBuffers.Put(buffer)
	hash := md5.New()
	n, err := io.CopyBuffer(hash, io.NewSectionReader(body, 0, body.Size()), buffer[:])
	if err == nil && n < body.Size() {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return "", fmt.Errorf("read data to upload: %w", err)
	}
	return base64.StdEncoding.EncodeToString(hash.Sum(nil)), nil
}

// DeleteObjects removes up to 1,000 objects in one request, and returns the errors of single keys.
// A missing object is no error. errors.ErrUnsupported, for the request or for a key, says that
// Delete may work where this does not.
func (c *Client) DeleteObjects(ctx context.Context, keys []string) (failed map[string]error, err error) {
	objects := func(yield func(minio.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(minio.ObjectInfo{Key: key}) {
				return
			}
		}
	}
	results, err := c.core.RemoveObjectsWithIter(ctx, c.Bucket, objects, minio.RemoveObjectsOptions{})
	if err != nil {
		return nil, c.wrap("DeleteObject", "", err)
	}
	failed = make(map[string]error, len(keys))
	for _, key := range keys {
		failed[key] = errors.ErrUnsupported // unless the response names it
	}
	for result := range results {
		response := minio.ToErrorResponse(result.Err)
		switch {
		case result.Err == nil, response.StatusCode == 0 && response.Code == "NoSuchKey":
			delete(failed, result.ObjectName)
		case result.ObjectName == "": // the response cannot be parsed
		case response.StatusCode == 0 && response.Code != "":
			response.StatusCode = http.StatusOK
			failed[result.ObjectName] = c.wrap("DeleteObject", result.ObjectName, response)
		case rejectsRequest(response.StatusCode):
			return nil, errors.ErrUnsupported
		default:
			return nil, c.wrap("DeleteObject", result.ObjectName, result.Err)
		}
	}
	return failed, ctx.Err()
}

// rejectsRequest reports whether a store, proxy or policy may answer so to a request that it does not know.
func rejectsRequest(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusRequestEntityTooLarge, http.StatusNotImplemented:
		return true
	}
	return false
}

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
