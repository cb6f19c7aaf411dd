package clientprops

import (
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/client/stall"
)

// Progress returns a count that grows while records are on their way over a slow link. A
// timeout for a Write should count only the time in which it stays the same.
func (w *Writer) Progress() uint64 { return w.progress.count() }

// progress follows the connections of a Writer, as a hook of its clients.
type progress struct {
	uploads stall.Uploads

	mu      sync.Mutex
	writing uint64 // bytes of the Writes that have not returned
	sent    uint64 // the last count of uploads
	// spent is what was sent since a Write last returned. Beyond twice writing it is not
	// progress, but retries of records that a broker refuses.
	spent, total uint64
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (p *progress) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err == nil {
		p.uploads.Add(conn)
	}
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (p *progress) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) { p.uploads.Remove(conn) }

// begin counts records until end is called.
func (p *progress) begin(records []*kgo.Record) (end func()) {
	var bytes uint64
	for _, r := range records {
		bytes += uint64(size(r))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writing += bytes
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.writing -= bytes
		p.sent = p.uploads.Sent()
		p.spent = 0
	}
}

func (p *progress) count() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	sent := p.uploads.Sent()
	p.spent += sent - p.sent
	if p.spent <= 2*p.writing {
		p.total += sent - p.sent
	}
	p.sent = sent
	return p.total
}
