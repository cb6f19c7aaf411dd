// Package s3 is the client for S3-compatible stores: settings from fs.s3a.* and the AWS
// variables and files, and the few requests that sinks and sources need. No write
// replaces an object. Keys have no leading slash.
package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"sync"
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
	core, err := minio.NewCore(c.Endpoint.Host, &minio.Options{
		Creds: credentials.New(namedProvider{c.credentials, c.CredentialSource}), Secure: c.Endpoint.Scheme == "https",
		Transport: wrapped, Region: c.Region, BucketLookup: c.lookup, MaxRetries: requestAttempts,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %s: %w", c.Endpoint, err)
	}
	core.SetS3EnableDualstack(false) // as Hadoop and the AWS tools do
	return &Client{c, core, transport}, nil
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
	options := c.createOptions(owner)
	options.DisableContentSha256 = true // the signed Content-MD5 covers the body
	c.forbidOverwrite(&options)
	_, err = c.core.PutObject(ctx, c.Bucket, key, io.NewSectionReader(body, 0, body.Size()), body.Size(), sum, "", options)
	return c.wrap("PutObject", key, err)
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

func (c *Client) forbidOverwrite(options *minio.PutObjectOptions) {
	if c.Conditional {
		options.SetMatchETagExcept("*")
	}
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
