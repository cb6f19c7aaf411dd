package kafka

import (
	"maps"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// Quotas hold clients to what AlterClientQuotas says that they may use of a node.
// As in Kafka a client that has used more is answered at once, told to leave the
// node alone for throttle_time_ms, and not read from for so long (KIP-219): it is
// the same whether it listens. What may be used at once is what a client may use
// in ten seconds, which is what Kafka's windows come to.
//
//   - producer_byte_rate counts Produce requests, consumer_byte_rate the records of
//     Fetch and ShareFetch.
//   - request_percentage counts the time that a request keeps a goroutine of the
//     node busy: 100 is one processor. Requests that change the cluster are not
//     counted; they wait for others.
//   - controller_mutation_rate counts partitions made and deleted. Who has none left
//     is refused (THROTTLING_QUOTA_EXCEEDED), or served and told to wait where the
//     request is of a version from before that (KIP-599), or has topics made by
//     asking for them.
//   - connection_creation_rate counts the connections of an address; one too many is
//     closed at once (KIP-612).
//
// It is for all goroutines, and for all servers of a node.
type Quotas struct {
	mu    sync.Mutex
	of    *controller.Image // whose quotas are known
	known map[quotaKey]*account
	// account is by those who share it, known by each client; nil: it has no quota.
	account map[quotaKey]*account

	admission admission
}

// quotaKey is a quota with the client it is looked up for, or with those who share
// it.
type quotaKey struct{ quota, user, client string }

// account is what was used under one quota and is not yet worked off.
type account struct {
	perSecond float64
	used      float64
	at        time.Time
}

const (
	producerRate   = "producer_byte_rate"
	consumerRate   = "consumer_byte_rate"
	requestPercent = "request_percentage"
	mutationRate   = "controller_mutation_rate"
	connectionRate = "connection_creation_rate"

	quotaWindow = 10 * time.Second
	// requestThrottleMax is the longest pause for time that was used.
	requestThrottleMax = time.Second
	accountsMax        = 10_000
)

// NewQuotas are those of a node of which nothing was used yet.
func NewQuotas() *Quotas {
	return &Quotas{known: map[quotaKey]*account{}, account: map[quotaKey]*account{}}
}

// charge notes that c has used amount under a quota at now, and returns for how
// long it should use nothing.
func (q *Quotas) charge(image *controller.Image, quota string, c *client, amount float64, now time.Time) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.find(image, quota, c, now)
	if a == nil {
		return 0
	}
	a.used = a.left(now) + amount
	a.at = now
	return max(0, seconds((a.used-a.atOnce())/a.perSecond))
}

// spend is charge for what is refused where nothing is left to c; then it is not
// charged.
func (q *Quotas) spend(image *controller.Image, quota string, c *client, amount float64, now time.Time) bool {
	if q.charge(image, quota, c, 0, now) > 0 {
		return false
	}
	q.charge(image, quota, c, amount, now)
	return true
}

// atOnce is what a client may use at once under a quota; false: there is none.
func (q *Quotas) atOnce(image *controller.Image, quota string, c *client) (float64, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if a := q.find(image, quota, c, time.Now()); a != nil {
		return a.atOnce(), true
	}
	return 0, false
}

func (a *account) atOnce() float64 { return a.perSecond * quotaWindow.Seconds() }

// left is what is not worked off at now.
func (a *account) left(now time.Time) float64 {
	return max(0, a.used-a.perSecond*now.Sub(a.at).Seconds())
}

func seconds(s float64) time.Duration {
	return time.Duration(min(s, math.MaxInt32/1000) * float64(time.Second))
}

// find is the account that a client uses a quota by; nil: it has none.
func (q *Quotas) find(image *controller.Image, quota string, c *client, now time.Time) *account {
	if q.of != image || len(q.known) >= accountsMax {
		q.of = image
		clear(q.known)
	}
	key := quotaKey{quota, strings.TrimPrefix(c.principal, "User:"), c.id}
	if quota == connectionRate {
		key.client = c.host
	}
	a, ok := q.known[key]
	if ok {
		return a
	}
	value, by, bound := image.Quota(quota, key.user, key.client)
	if quota == connectionRate {
		by = controller.Sharers{Client: c.host}
		value, bound = image.AddressQuota(quota, c.host)
	}
	if bound {
		a = q.shared(quotaKey{quota, by.User, by.Client}, now)
		a.used, a.at = a.left(now), now
		if a.perSecond = value; quota == requestPercent {
			a.perSecond /= 100
		}
	}
	q.known[key] = a
	return a
}

// shared is the account of all clients that a quota holds together.
func (q *Quotas) shared(by quotaKey, now time.Time) *account {
	a := q.account[by]
	if a != nil {
		return a
	}
	if len(q.account) >= accountsMax {
		maps.DeleteFunc(q.account, func(_ quotaKey, other *account) bool { return other.left(now) == 0 })
		if len(q.account) >= accountsMax { // a flood of names: that is a matter of other limits
			clear(q.account)
		}
		clear(q.known) // some of them may be gone
	}
	a = &account{at: now}
	q.account[by] = a
	return a
}
