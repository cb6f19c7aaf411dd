package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/s3"
)

// How long the result of a ping holds. Requests cost money, and status is polled.
const (
	successHolds = 10 * time.Second
	failureHolds = time.Second
)

// storeHealth remembers whether the store answered its last ping.
type storeHealth struct {
	client *s3.Client
	prefix string

	mu      sync.Mutex
	pinged  time.Time
	lastErr error
}

// ready pings only a store that has not answered yet or has failed.
func (h *storeHealth) ready(ctx context.Context) error {
	h.mu.Lock()
	good := !h.pinged.IsZero() && h.lastErr == nil
	h.mu.Unlock()
	if good {
		return nil
	}
	return errors.Join(h.check(ctx), ctx.Err())
}

// check pings unless the last result still holds. It finds nothing once ctx has ended.
func (h *storeHealth) check(ctx context.Context) error {
	h.mu.Lock()
	age, err := time.Since(h.pinged), h.lastErr
	h.mu.Unlock()
	if age < failureHolds || err == nil && age < successHolds {
		return err
	}
	if err = h.client.Ping(ctx, h.prefix); ctx.Err() != nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pinged, h.lastErr = time.Now(), err
	return err
}

// Verify uses every permission that the sink needs. It aborts its upload, so no object
// appears, no notification fires, and nothing has to be deleted.
func (b *backend) Verify(ctx context.Context) error {
	key := b.store.prefix + ".sluice-verify-" + rand.Text()
	if err := b.client.Ping(ctx, b.store.prefix); err != nil {
		return err
	}
	if _, err := b.client.Stat(ctx, key); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := b.client.Uploads(ctx, key); err != nil {
		return err
	}
	u, err := b.client.CreateUpload(ctx, key, "")
	if err != nil {
		return err
	}
	_, err = b.client.UploadPart(ctx, u, 1, io.NewSectionReader(strings.NewReader("\n"), 0, 1))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortWait)
	defer cancel()
	return errors.Join(err, b.client.AbortUploads(ctx, key))
}
