package kindtest_test

import (
	"bufio"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/persistence/record"
)

// collector is another agent's thrift source.
type collector struct {
	listener

	mu     sync.Mutex
	bodies []string
	status thriftrpc.Status
}

func newCollector(t *testing.T) *collector {
	c := new(collector)
	c.listen(t, c.serve)
	return c
}

func (c *collector) serve(conn net.Conn) {
	session := thriftrpc.NewSession(conn, bufio.NewReader(conn))
	for {
		batch := record.NewSlab(100)
		if _, err := session.Read(batch, 64<<20); err != nil {
			return
		}
		if err := session.Events(batch); err != nil {
			session.Refuse(err.Error())
			return
		}
		if err := session.Answer(c.take(batch)); err != nil {
			return
		}
	}
}

func (c *collector) take(batch *record.Slab) thriftrpc.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.status == thriftrpc.OK {
		for i := range batch.Len() {
			c.bodies = append(c.bodies, string(batch.Body(i)))
		}
	}
	return c.status
}

func TestThriftKeepsThePromisesOfASink(t *testing.T) {
	for _, protocol := range []string{"compact", "binary"} {
		t.Run(protocol, func(t *testing.T) {
			sinktest.Run(t, func(t *testing.T) sinktest.Target {
				c := newCollector(t)
				return sinktest.Target{
					New:     kindtest.Maker("thrift", c.settings("protocol", protocol)),
					Headers: map[string]string{"host": "h1"},
					Read: func(*testing.T) []string {
						c.mu.Lock()
						defer c.mu.Unlock()
						return slices.Clone(c.bodies)
					},
				}
			})
		})
	}
}

func TestAThriftSinkSaysWhatItWasAnswered(t *testing.T) {
	c := newCollector(t)
	c.status = thriftrpc.Failed
	s := makeSink(t, "thrift", c.settings(), api.Env{Counters: new(api.Counters)})
	defer s.Close()
	if err := kindtest.DeliverTo(t, s, "x"); err == nil || !strings.Contains(err.Error(), "answered FAILED") {
		t.Errorf("a full channel: %v", err)
	}
	if _, err := kindtest.Maker("thrift", c.settings("kerberos", "true"))(api.Env{}); err == nil || !strings.Contains(err.Error(), "server-principal") {
		t.Errorf("Kerberos: %v", err)
	}
}
