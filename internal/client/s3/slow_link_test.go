package s3

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnUploadOutlastsTheTimeoutOnASlowLinkAndIsNotSilent(t *testing.T) {
	tier.Slow(t)
	link := stalltest.NewProxy(t, strings.TrimPrefix(s3test.Start(t).URL, "http://"), 50<<10)
	config, err := serverKeys.configure(t, "http://"+link.Addr)
	must(t, err)
	config.Timeout = 2 * time.Second
	c, err := New(config)
	must(t, err)
	defer c.Close()
	done := make(chan error, 1)
	go func() { done <- c.Put(t.Context(), "k", "", body(strings.Repeat("x", 350<<10))) }()
	for uploading := false; ; {
		select {
		case <-time.After(100 * time.Millisecond):
			uploading = uploading || c.Uploading()
		case err := <-done:
			must(t, err)
			if conns := link.Conns.Load(); conns != 1 || !uploading {
				t.Errorf("%d connections, seen uploading: %t; want 1 and true", conns, uploading)
			}
			return
		}
	}
}
