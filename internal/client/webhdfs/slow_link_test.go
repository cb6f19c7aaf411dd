package webhdfs

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnUploadOutlastsTheTimeoutOnASlowLinkButNotOnADeadOne(t *testing.T) {
	tier.Slow(t)
	link := stalltest.NewProxy(t, serve(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }), 200<<10)
	c := clientOf(t, "webhdfs", time.Second, serve(t, func(w http.ResponseWriter, r *http.Request) { redirect(w, r, link.Addr) }))
	if err := c.Append(t.Context(), "/f", make([]byte, 400<<10)); err != nil {
		t.Fatalf("slow link: %v", err)
	}
	link.Frozen.Store(true)
	if err := c.Append(t.Context(), "/f", make([]byte, 400<<10)); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("dead link: got %v, want a timeout", err)
	}
}
