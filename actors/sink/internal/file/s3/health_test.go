package s3

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAStoreIsHealthyWhilePingsWaitBehindAnUpload(t *testing.T) {
	tier.Full(t)
	const rate, size, timeout = 50 << 10, 4 << 20, requestSilence + pingSilence // problem answers every pingSilence
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	s3test.Isolate(t, "http://"+stalltest.NewProxy(t, server.Listener.Addr().String(), rate).Addr)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	config, err := s3.Configure(&url.URL{Scheme: "s3a", Host: s3test.Bucket}, nil, timeout)
	if err != nil {
		t.Fatal(err)
	}
	client, err := s3.New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var all sync.WaitGroup
	defer all.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h := &storeHealth{client: client, pinged: make(chan struct{})}
	all.Go(func() { h.watch(ctx) })
	all.Go(func() {
		_ = client.Put(ctx, "k", "", io.NewSectionReader(bytes.NewReader(make([]byte, size)), 0, size))
	})

	for pinged := false; !pinged; {
		if err := h.problem(ctx); err != nil {
			t.Fatalf("with a ping that is late: %v, want no problem", err)
		}
		select {
		case <-h.pinged:
			pinged = true
		case <-time.After(10 * time.Millisecond):
		}
	}
	if err := h.ready(ctx); err != nil {
		t.Errorf("after the ping has timed out: %v, want no problem", err)
	}
}
