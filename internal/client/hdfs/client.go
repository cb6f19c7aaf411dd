// Package hdfs is a client for HDFS's own protocols: Hadoop RPC to the NameNodes, and
// the data transfer protocol to the DataNodes. It has what the hdfs sink and the
// spooldir source need. Paths are absolute.
//
// Field numbers are those of Hadoop's ClientNamenodeProtocol.proto, hdfs.proto and
// datatransfer.proto. Start reading at [Writer]; namenode.go has retries and failover.
package hdfs

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
)

// Client is one user's session with one name service. It is safe for concurrent use.
// Connections are opened on demand, and an idle client runs no goroutine.
type Client struct {
	cfg  Config
	name string // holds the leases

	alive context.Context // ends with Close
	stop  context.CancelFunc

	namenodes *namenodes
	excluded  exclusions
	lease     lease
	buffers   buffers

	reportFailed atomic.Pointer[time.Time] // see Writer.report
	dataKey      atomic.Pointer[dataKey]
}

// holderPrefix starts the lease holder name of every Client.
const holderPrefix = "DFSClient_sluice_"

// New returns a client. It opens no connection.
func New(cfg Config) *Client {
	if cfg.Security == nil {
		cfg.Security = new(hadoopsasl.Client)
	}
	c := &Client{cfg: cfg, name: holderPrefix + rand.Text()[:16]}
	c.alive, c.stop = context.WithCancel(context.Background())
	c.namenodes = newNameNodes(&c.cfg)
	c.lease.renew = c.renewLease
	return c
}

// Close releases the connections. Files that are still open stay as after a crash.
func (c *Client) Close() {
	c.stop()
	for _, w := range c.lease.writers() {
		w.Abort()
	}
	c.namenodes.close()
	c.cfg.Security.Close()
}

// cancelGrace is how long a change may go on after its caller has cancelled it. With a
// healthy cluster it completes, so a shutdown does not leave a file to recovery.
const cancelGrace = 2 * time.Second

// graceful returns a context that ends cancelGrace after ctx, or with the client.
func (c *Client) graceful(ctx context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(c.alive)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(cancelGrace, cancel) })
	return later, func() { stop(); cancel() }
}

// pauseReports spares the other files the wait for a NameNode that has missed a report.
func (c *Client) pauseReports() { c.reportFailed.Store(new(time.Now())) }

func (c *Client) reportsPaused() bool {
	failed := c.reportFailed.Load()
	return failed != nil && time.Since(*failed) < reportEvery
}
