package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"strings"
)

// Verify makes each request of the sink. Those that would create an object are made so that
// the store rejects them last, for their checksum: no notification fires, and nothing has to
// be deleted.
func (b *backend) Verify(ctx context.Context) error {
	key := b.store.prefix + ".sluice-verify-" + rand.Text()
	b.caveats = nil
	if err := b.optional(b.client.Ping(ctx, b.store.prefix), "no s3:ListBucket"); err != nil {
		return err
	}
	if _, err := b.client.Stat(ctx, key); !errors.Is(err, fs.ErrNotExist) {
		if err := b.optional(err, "no HEAD, so names get a random part"); err != nil {
			return err
		}
	}
	_, err := b.client.Uploads(ctx, key)
	if err := b.optional(err, "no s3:ListBucketMultipartUploads, so uploads need a lifecycle rule"); err != nil {
		return err
	}
	created, err := b.client.TryPut(ctx, key)
	if b.removeProbe(ctx, key, created); err != nil {
		return err
	}
	if err := b.verifyMultipart(ctx, key+"-parts"); err != nil {
		return err
	}
	if !b.client.ConditionalWrites() {
		b.caveats = append(b.caveats, "no conditional writes (If-None-Match), so names get a random part")
	}
	return nil
}

func (b *backend) verifyMultipart(ctx context.Context, key string) error {
	u, err := b.client.CreateUpload(ctx, key, "")
	if err != nil {
		return err
	}
	var created bool
	if _, err = b.client.UploadPart(ctx, u, 1, io.NewSectionReader(strings.NewReader("\n"), 0, 1)); err == nil {
		created, err = b.client.TryComplete(ctx, u)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortWait)
	defer cancel()
	b.removeProbe(ctx, key, created)
	return errors.Join(err, b.optional(b.client.Abort(ctx, u), "no s3:AbortMultipartUpload, so uploads need a lifecycle rule"))
}

// optional notes a denied request that the sink can do without.
func (b *backend) optional(err error, caveat string) error {
	if errors.Is(err, fs.ErrPermission) {
		b.caveats = append(b.caveats, caveat)
		return nil
	}
	return err
}

func (b *backend) removeProbe(ctx context.Context, key string, created bool) {
	if created && b.client.Delete(ctx, key) != nil {
		b.caveats = append(b.caveats, "the S3 store ignores checksums, and the test object "+key+" could not be deleted")
	}
}

// Verified implements api.PartialVerifier.
func (b *backend) Verified() (checked, unchecked string) {
	return strings.Join(append([]string{"reachable, authenticated, writable"}, b.caveats...), "; "), ""
}
