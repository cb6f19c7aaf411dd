package hbase

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAPutOutlastsTheTimeoutOnASlowLink(t *testing.T) {
	tier.Slow(t)
	cluster, c := start(t)
	c.config.Timeout = time.Second
	region, err := c.locate(t.Context(), []byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	link := stalltest.NewProxy(t, region.server, 200<<10)
	region.server = link.Addr
	mustWrite(t, c, puts("a="+string(make([]byte, 400<<10))))
	if rows, conns := len(cluster.Rows()), link.Conns.Load(); rows != 1 || conns != 1 {
		t.Errorf("%d rows by %d slow connections, want 1 by 1", rows, conns)
	}
}
