package fleet

import (
	"context"
	"errors"
	"hash/crc32"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// A node admits its share of the fleet within admitFleetIn, and at least minAdmitRate hosts a second.
	admitFleetIn = 30 * time.Second
	minAdmitRate = 25
	maxAdmitWait = HandshakeTimeout * 2 / 3
	maxLogins    = 64 // TLS handshakes and hellos at a time
	// stalledAfter is when an unfinished handshake gives its slot to the next.
	stalledAfter = 5 * time.Second
)

var errBusy = errors.New("the node is busy with other hosts")

// admission queues new connections, so that a reconnecting fleet leaves CPU for producers.
// A host that waits costs nothing, while one that times out and retries costs another handshake.
type admission struct {
	// lanes, chosen by IP address, take turns, so that one busy address keeps no other out.
	lanes  [64]task.Semaphore
	pace   *rate.Limiter
	logins task.Semaphore
}

func newAdmission() *admission {
	a := &admission{pace: rate.NewLimiter(minAdmitRate, minAdmitRate), logins: make(task.Semaphore, maxLogins)}
	for i := range a.lanes {
		a.lanes[i] = make(task.Semaphore, 1)
	}
	return a
}

// wait returns when a handshake may go on. It then has a slot until the context handshake ends.
func (a *admission) wait(ctx, handshake context.Context, ip string, hostsPerNode int) error {
	ctx, cancel := context.WithTimeout(ctx, maxAdmitWait)
	defer cancel()
	lane := a.lanes[crc32.ChecksumIEEE([]byte(ip))%uint32(len(a.lanes))]
	if lane.Acquire(ctx) != nil {
		return errBusy
	}
	defer lane.Release()
	a.pace.SetLimit(rate.Limit(max(minAdmitRate, float64(hostsPerNode)/admitFleetIn.Seconds())))
	if a.pace.Wait(ctx) != nil || a.logins.Acquire(ctx) != nil {
		return errBusy
	}
	held, end := context.WithTimeout(handshake, stalledAfter)
	context.AfterFunc(held, task.Guard(task.Logged(nil, "fleet handshake"), func() {
		end()
		a.logins.Release()
	}))
	return nil
}
