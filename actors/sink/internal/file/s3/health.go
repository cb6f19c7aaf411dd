package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/task"
)

// A frozen store shows within pingEvery plus pingSilence, or within requestSilence if it
// still answers pings. Neither ends the request: hdfs.callTimeout does.
const (
	pingEvery      = 10 * time.Second // requests cost money
	pingAfterError = time.Second
	pingSilence    = 7 * time.Second
	requestSilence = 15 * time.Second
)

// storeHealth pings the store in the background, so that asking for the result never waits.
type storeHealth struct {
	client   *s3.Client
	prefix   string
	pinged   chan struct{} // closed after the first ping
	writable atomic.Bool   // the store has accepted a write, or the start of one

	mu       sync.Mutex
	asked    time.Time // of the ping in flight
	lastErr  error
	noAccess error // the keys may not list, and were refused a write
}

func (h *storeHealth) watch(ctx context.Context) {
	for first := true; ctx.Err() == nil; first = false {
		h.mu.Lock()
		h.asked = time.Now()
		h.mu.Unlock()
		noAccess, err := h.ping(ctx)
		if ctx.Err() != nil {
			return
		}
		h.mu.Lock()
		if time.Since(h.asked) >= h.client.Timeout && h.client.Uploading() { // it waited behind the upload
			noAccess, err = h.noAccess, nil
		}
		h.asked, h.lastErr, h.noAccess = time.Time{}, err, noAccess
		h.mu.Unlock()
		if first {
			close(h.pinged)
		}
		wait := pingEvery
		if err != nil {
			wait = pingAfterError
		}
		backoff.Sleep(ctx, wait)
	}
}

// ping takes a denied listing for an answer, since keys may be allowed nothing but PutObject.
func (h *storeHealth) ping(ctx context.Context) (noAccess, err error) {
	if err = h.client.Ping(ctx, h.prefix); !errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	if h.writable.Load() {
		return nil, nil
	}
	if noAccess = probe(ctx, h.client, h.prefix+probeName); noAccess == nil {
		h.writable.Store(true)
	}
	return noAccess, nil
}

// ready is the result of the last ping, for which it waits at first. It does not count
// noAccess: a policy may allow only the directories that events choose.
func (h *storeHealth) ready(ctx context.Context) error {
	if err := task.Wait(ctx, h.pinged); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastErr
}

// problem is why the store is not healthy, or nil.
func (h *storeHealth) problem(ctx context.Context) error {
	first, cancel := context.WithTimeout(ctx, pingSilence)
	defer cancel()
	_ = h.ready(first) // read below
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return nil
	case h.lastErr != nil:
		return h.lastErr
	case h.client.Uploading(): // other requests wait behind it
		return nil
	case !h.asked.IsZero() && time.Since(h.asked) >= pingSilence, h.client.Silence() >= requestSilence:
		return fmt.Errorf("s3://%s at %s does not answer; check the S3 store and the network", h.client.Bucket, h.client.Endpoint.Host)
	case !h.writable.Load():
		return h.noAccess
	}
	return nil
}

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
