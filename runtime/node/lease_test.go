package node_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/runtime/node"
)

func TestAChangeOfAgentsIsCutShortWhenTheLeaseIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leased atomic.Bool
		leased.Store(true)
		ctx, cancel := node.While(t.Context(), nil, leased.Load)
		defer cancel()
		time.Sleep(time.Minute)
		if ctx.Err() != nil {
			t.Fatal("it ended with the lease still there")
		}
		leased.Store(false)
		time.Sleep(time.Second)
		if ctx.Err() == nil {
			t.Error("a second after the end of the lease it goes on")
		}
	})
}
