package kafka

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Connecting bounds the connections of clients. Servers that share Quotas share
// the node-wide bounds. Clients inside the process are not counted.
type Connecting struct {
	Connections  int // max.connections: on all listeners together
	PerIP        int // max.connections.per.ip
	CreationRate int // max.connection.creation.rate: per second on all listeners; the rest wait

	// LimitLoopback applies PerIP to loopback addresses too.
	LimitLoopback bool
	// PerIPOverrides is max.connections.per.ip.overrides: "host:count,...".
	PerIPOverrides string
	// ListenerConnections and ListenerCreationRate bound this listener alone; 0 is no bound.
	ListenerConnections, ListenerCreationRate int
}

// admission counts the connections of all listeners of a node.
type admission struct {
	mu        sync.Mutex
	bounds    Connecting
	overrides map[string]int // by IP address
	total     int
	perHost   map[string]int
	pace      pacer
}

// resolveTimeout bounds the DNS lookup of one host in PerIPOverrides.
const resolveTimeout = 10 * time.Second

// set changes the bounds for future connections. It does not block: overrides by
// host name apply once they are resolved.
func (a *admission) set(to Connecting, log *slog.Logger) {
	a.mu.Lock()
	defer a.mu.Unlock()
	changed := to.PerIPOverrides != a.bounds.PerIPOverrides
	a.bounds = to
	if !changed {
		return
	}
	a.overrides = map[string]int{}
	counts, _ := configs.HostCounts(to.PerIPOverrides) // validated when it was set
	for host, count := range counts {
		if ip, err := netip.ParseAddr(host); err == nil {
			a.overrides[ip.Unmap().String()] = count
		} else {
			into := a.overrides
			task.Go(task.Logged(log, "host lookup"), func() { a.resolve(host, count, into, log) })
		}
	}
}

func (a *admission) resolve(host string, count int, into map[string]int, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		log.Warn("ignoring a host in max.connections.per.ip.overrides", "host", host, "err", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, ip := range ips {
		into[ip.Unmap().String()] = count
	}
}

// enter counts a connection from host, or names the config that forbids it.
func (a *admission) enter(host string) (limit string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.total >= a.bounds.Connections {
		return "max.connections"
	}
	if most, ok := a.overrides[host]; ok {
		if a.perHost[host] >= most {
			return "max.connections.per.ip.overrides"
		}
	} else if a.perHost[host] >= a.bounds.PerIP && (a.bounds.LimitLoopback || !isLoopback(host)) {
		return "max.connections.per.ip"
	}
	if a.perHost == nil {
		a.perHost = map[string]int{}
	}
	a.total++
	a.perHost[host]++
	return ""
}

func (a *admission) leave(host string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.total--
	if a.perHost[host]--; a.perHost[host] <= 0 {
		delete(a.perHost, host)
	}
}

// delay is how long a connection that arrives now waits for the node-wide rate.
func (a *admission) delay(now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pace.delay(now, max(a.bounds.CreationRate, 1))
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}

// pacer spaces events out to a rate, after a burst of one second's worth.
type pacer struct{ limiter *rate.Limiter }

// delay books an event and returns how long it must wait. A rate of 0 is no bound.
func (p *pacer) delay(now time.Time, perSecond int) time.Duration {
	if perSecond <= 0 {
		return 0
	}
	if p.limiter == nil || p.limiter.Burst() != perSecond {
		p.limiter = rate.NewLimiter(rate.Limit(perSecond), perSecond)
	}
	return p.limiter.ReserveN(now, 1).DelayFrom(now)
}

const descriptorLimit = "open files: raise the hard limit (ulimit -Hn, or LimitNOFILE in the systemd unit)"

// usesReservedDescriptor reports whether socket has one of the last file
// descriptors of the process. Those are kept for the store, where a failed open
// stops the node; the admin API may take half of them. The kernel hands out the
// lowest free number, so a high number means that all below it are in use.
func usesReservedDescriptor(socket net.Conn) bool {
	conn, ok := socket.(syscall.Conn)
	if !ok {
		return false
	}
	var limit syscall.Rlimit
	raw, err := conn.SyscallConn()
	if err != nil || syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return false
	}
	reserved := false
	_ = raw.Control(func(fd uintptr) { // a closed socket fails at its first read
		reserved = uint64(fd) >= clientDescriptors(uint64(limit.Cur))
	})
	return reserved
}

// clientDescriptors is how many of a process's file descriptors are not reserved.
func clientDescriptors(all uint64) uint64 { return all - min(all/4, 6144) }
