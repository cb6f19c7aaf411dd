package kafka

import (
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
)

// throttler charges requests and connections to the node's Quotas.
type throttler struct {
	quotas  *Quotas
	catalog *broker.Catalog
}

// bounded is the metadata if it has quotas for clients, else nil.
func (t *throttler) bounded() *controller.Image {
	if t.catalog == nil {
		return nil
	}
	if image := t.catalog.Controller().Image(); image.HasQuotas() {
		return image
	}
	return nil
}

// fetchMax is how many bytes of records c may get at once, up to limit.
func (t *throttler) fetchMax(c *client, limit int) int {
	if image := t.bounded(); image != nil {
		if n, ok := t.quotas.atOnce(image, consumerRate, c); ok {
			return int(min(n, float64(limit)))
		}
	}
	return limit
}

// use is what a request has used besides the time of its handler.
type use struct {
	quota string // producerRate or consumerRate; "": no records
	bytes int64
	time  time.Duration // for its answer
}

// used is what resp is to the quotas of whoever gets it.
func used(resp kmsg.Response) (u use) {
	if records, ok := resp.(*kmsg.ShareFetchResponse); ok {
		u.quota = consumerRate
		for i := range records.Topics {
			for j := range records.Topics[i].Partitions {
				u.bytes += int64(len(records.Topics[i].Partitions[j].Records))
			}
		}
	}
	return u
}

// throttle charges the client of r before it is answered. It returns what the
// client is told, and has it left alone for so long.
func (t *throttler) throttle(r *request, u use) (millis int32) {
	image := t.bounded()
	if image == nil {
		return 0
	}
	now, pause := time.Now(), time.Duration(0)
	if r.owes {
		pause = t.quotas.charge(image, mutationRate, &r.client, 0, now)
	}
	if u.quota != "" {
		pause = t.quotas.charge(image, u.quota, &r.client, float64(u.bytes), now)
	}
	if busy := r.busy(now) + u.time; busy > 0 {
		pause = max(pause, min(requestThrottleMax, t.quotas.charge(image, requestPercent, &r.client, busy.Seconds(), now)))
	}
	if pause == 0 {
		return 0
	}
	pause = (pause + time.Millisecond - 1).Truncate(time.Millisecond)
	r.conn.mute(now.Add(pause))
	return int32(pause.Milliseconds())
}

// mutates charges the client of r for partitions that it wants to be made or
// deleted. Requests from the version strict on are refused where it has none left;
// Kafka serves the last one whole, however many it has.
func (t *throttler) mutates(r *request, partitions int, strict int16) error {
	image := t.bounded()
	if image == nil {
		return nil
	}
	if r.version < strict {
		r.owes = true
		t.quotas.charge(image, mutationRate, &r.client, float64(partitions), time.Now())
	} else if !t.quotas.spend(image, mutationRate, &r.client, float64(partitions), time.Now()) {
		r.owes = true
		return &controller.Refusal{Code: kerr.ThrottlingQuotaExceeded, Why: "partition creations and deletions exceed the controller_mutation_rate quota; retry after the throttle time"}
	}
	return nil
}

// spared takes back what mutates has charged for something that did not happen.
func (t *throttler) spared(r *request, partitions int) {
	if image := t.bounded(); image != nil {
		t.quotas.charge(image, mutationRate, &r.client, -float64(partitions), time.Now())
	}
}

// tooFast says that a connection from host is more than its quota allows.
func (t *throttler) tooFast(host string) bool {
	image := t.bounded()
	return image != nil && !t.quotas.spend(image, connectionRate, &client{host: host}, 1, time.Now())
}

// busy is how long the handler of r has worked, or works until now.
func (r *request) busy(now time.Time) time.Duration {
	switch worked := r.worked.Load(); {
	case r.began.IsZero():
		return 0
	case worked > 0:
		return time.Duration(worked)
	}
	return now.Sub(r.began)
}

// mute has nothing be read from the client before a time.
func (c *conn) mute(until time.Time) {
	c.mu.Lock()
	if until.After(c.muted) {
		c.muted = until
	}
	c.mu.Unlock()
}

// rest waits while the client is to be left alone.
func (c *conn) rest() error {
	for {
		c.mu.Lock()
		left := time.Until(c.muted)
		c.mu.Unlock()
		if left <= 0 {
			return nil
		}
		select {
		case <-time.After(left):
		case <-c.gone:
			return net.ErrClosed
		case <-c.server.stopping:
			return errDrained
		}
	}
}
