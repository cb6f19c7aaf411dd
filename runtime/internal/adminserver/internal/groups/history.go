package groups

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/timeseries"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// historyGroupsMax bounds a node's history to 19 MB of samples.
const historyGroupsMax = 5000

// LagSample is a group's lag at one time.
type LagSample struct {
	Time    int64   `json:"time"`    // seconds since the epoch
	Records int64   `json:"records"` // summed over the partitions
	Seconds float64 `json:"seconds"` // the age of the oldest unread record
}

// sample is a LagSample in 16 bytes.
type sample struct {
	timeseries.Slot
	seconds float32
	records int64
}

// History holds, in memory, the last hour of lag of the groups that this node has coordinated.
// The zero value is empty. It is safe for concurrent use.
type History struct {
	mu     sync.Mutex
	series timeseries.Set[sample]
}

// Run records what measure returns, until ctx ends. It samples at multiples of timeseries.Interval,
// so that the series of two coordinators join up.
func (h *History) Run(ctx context.Context, measure func(context.Context) []broker.GroupLag) {
	for backoff.Sleep(ctx, time.Until(time.Now().Truncate(timeseries.Interval).Add(timeseries.Interval))) {
		now := time.Now()
		limited, cancel := context.WithTimeout(ctx, timeseries.Interval/2)
		h.record(now, measure(limited))
		cancel()
	}
}

func (h *History) record(now time.Time, lags []broker.GroupLag) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.series == nil {
		h.series = timeseries.Set[sample]{}
	}
	slot := timeseries.SlotOf(now)
	h.series.Expire(slot)
	for _, l := range lags {
		h.series.Add(l.Group, sample{slot, float32(age(now, l.Since)), l.Records})
	}
	h.series.Evict(historyGroupsMax)
}

// age is the seconds since a timestamp in ms. It is 0 for none, and for one in the future.
func age(now time.Time, since int64) float64 {
	if since <= 0 {
		return 0
	}
	return float64(max(0, now.UnixMilli()-since)) / 1000
}

// samples returns this node's part of a group's history, oldest first.
func (h *History) samples(group string) []LagSample {
	h.mu.Lock()
	defer h.mu.Unlock()
	samples := []LagSample{}
	for _, s := range h.series[group] {
		seconds := math.Round(float64(s.seconds)*1000) / 1000
		samples = append(samples, LagSample{s.Unix(), s.records, seconds})
	}
	return samples
}

// merge joins the parts of a group's history. Where an old and a new coordinator have both
// sampled, the lower lag counts: the old one may have missed commits.
func merge(parts ...[]LagSample) []LagSample {
	all := append([]LagSample{}, slices.Concat(parts...)...)
	slices.SortFunc(all, func(a, b LagSample) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Records, b.Records))
	})
	return slices.CompactFunc(all, func(a, b LagSample) bool { return a.Time == b.Time })
}

// LagHistory is a group's lag over the last hour.
type LagHistory struct {
	Now             int64       `json:"now"` // seconds since the epoch
	IntervalSeconds int         `json:"intervalSeconds"`
	WindowSeconds   int         `json:"windowSeconds"`
	Samples         []LagSample `json:"samples"`
	Unreachable     []string    `json:"unreachable,omitempty"`
}

// Local returns what this node has recorded of a group.
func (h *History) Local(group string) LagHistory {
	return LagHistory{
		Now: time.Now().Unix(), IntervalSeconds: int(timeseries.Interval.Seconds()), WindowSeconds: int(timeseries.Window.Seconds()),
		Samples: h.samples(group),
	}
}

// Gather joins what all nodes answer to path, the route of Local: any of them may have
// coordinated the group within the hour.
func (h *History) Gather(ctx context.Context, peers *peerhttp.Network, path, group string) LagHistory {
	all := h.Local(group)
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: path + "?" + url.Values{"name": {group}, "local": {"true"}}.Encode()}
	for _, reply := range peerhttp.AskAll[LagHistory](ctx, peers, askTimeout, request) {
		if reply.Err != nil {
			all.Unreachable = append(all.Unreachable, reply.Node.Name)
		}
		all.Samples = merge(all.Samples, reply.Value.Samples)
	}
	return all
}
