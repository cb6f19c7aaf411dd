// Package fetcher copies the records of the mirror partitions that this node leads. It is the work
// of the actor link-fetcher, and keeps nothing but those logs and its recorded findings.
package fetcher

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

const (
	routesEvery = 30 * time.Second
	// loopsPerBroker lets one fetch travel while another is fsynced.
	loopsPerBroker = 3
	// followEvery paces a loop that has caught up, so that it does not fsync each batch alone.
	followEvery = 25 * time.Millisecond
)

// Fetcher copies the partitions of one version of a link that this node leads.
type Fetcher struct {
	*session.Node
	link      linkmeta.Link
	run       *supervise.Run
	followers atomic.Pointer[[]*follower]
	stale     atomic.Bool // the source's leaders may have moved
	copied    atomic.Int64

	Throttle cluster.ThrottleFunc
}

// New returns a fetcher that does nothing before Run.
func New(n *session.Node, l linkmeta.Link, run *supervise.Run) *Fetcher {
	return &Fetcher{Node: n, link: l, run: run, Throttle: cluster.NewThrottle(l.Throttle)}
}

// Run copies until ctx ends.
func (f *Fetcher) Run(ctx context.Context) {
	f.run.Start(func() { f.watch(ctx) })
	f.reconcile(ctx)
}

// Progress returns that of each partition.
func (f *Fetcher) Progress() map[partition.MirrorRef]session.Progress {
	known := map[partition.MirrorRef]session.Progress{}
	for _, p := range f.all() {
		known[p.MirrorRef] = p.progress()
	}
	return known
}

// Stats returns the bytes that were fetched, and the offsets that are left.
func (f *Fetcher) Stats() (bytes, lag int64) {
	for _, p := range f.all() {
		lag += max(p.progress().SourceEnd-int64(p.HighWatermark()), 0)
	}
	return f.copied.Load(), lag
}

// loopID names a fetch loop.
type loopID struct{ broker, n int32 }

func loopOf(f *follower, to *cluster.Route) loopID {
	return loopID{to.Leader, (f.ID().Index + int32(f.TopicID()[0])) % loopsPerBroker}
}

func (f *Fetcher) all() []*follower {
	if list := f.followers.Load(); list != nil {
		return *list
	}
	return nil
}

// reconcile follows the leaders on both sides until ctx ends.
func (f *Fetcher) reconcile(ctx context.Context) {
	var source *cluster.Cluster
	defer func() {
		if source != nil {
			source.Close()
		}
	}()
	loops := map[loopID]bool{}
	var routed time.Time
	for ; f.run.Proceed() && ctx.Err() == nil; backoff.Sleep(ctx, cluster.PollEvery) {
		added := f.adopt(ctx)
		if age := time.Since(routed); len(f.all()) == 0 || !added && age < routesEvery && (age < time.Second || !f.stale.Swap(false)) {
			continue
		}
		var topics map[string]cluster.Topic
		var err error
		if source == nil {
			source, err = cluster.ConnectSource(f.link)
		}
		if err == nil {
			topics, _, err = source.Topics(ctx)
		}
		routed = time.Now()
		view := f.View()
		for _, p := range f.all() {
			to, problem := routeIn(view.Mirrors[p.ID().Topic], topics, p.ID().Index)
			if p.route.Store(to); to == nil {
				p.setProblem(cmp.Or(finding.AtSource("list topics", err), problem))
				f.stale.Store(true)
			} else if id := loopOf(p, to); !loops[id] {
				loops[id] = true
				f.run.Start(func() { f.loop(ctx, source.Dial, id) })
			}
		}
	}
}

// adopt updates the followers, and reports whether there are new ones.
func (f *Fetcher) adopt(ctx context.Context) (added bool) {
	known := map[partition.MirrorRef]*follower{}
	for _, p := range f.all() {
		known[p.MirrorRef] = p
	}
	var list []*follower
	for _, ref := range f.Leading(f.View().Of(f.link.Name, linkapi.Mirroring)) {
		if known[ref] == nil {
			known[ref], added = &follower{MirrorRef: ref, of: f}, true
		}
		list = append(list, known[ref])
	}
	if added {
		// An earlier leader may have stopped the copy, and this node's metadata may not say so yet.
		if f.Control().CatchUp(ctx) != nil {
			return false
		}
		view := f.View()
		list = slices.DeleteFunc(list, func(p *follower) bool { return view.Mirrors[p.ID().Topic].State != linkapi.Mirroring })
	}
	f.followers.Store(&list)
	return added
}

// loop fetches from one broker over a connection of its own.
func (f *Fetcher) loop(ctx context.Context, dial cluster.Dialer, id loopID) {
	source, err := cluster.Connect(dial, f.link.Cluster)
	if err != nil {
		panic(err) // these options have made a client before
	}
	defer source.Close()
	buffer := f.Memory.Open()
	defer buffer.Close()
	_, _, _ = source.Topics(ctx) // learns the brokers past a silent one; a fetch reports any error
	for turn := 0; f.run.Proceed() && ctx.Err() == nil; {
		began := time.Now()
		claimed, positions := f.claim(ctx, id, turn)
		if len(claimed) == 0 {
			backoff.Sleep(ctx, cluster.PollEvery)
			continue
		}
		served, behind := f.round(ctx, source, buffer, claimed, positions)
		for _, p := range claimed {
			p.claimed.Unlock()
		}
		if turn += served; !behind {
			backoff.Sleep(ctx, followEvery-time.Since(began))
		}
	}
}

// claim locks the followers of a loop that are due. They take turns to be first, since a response
// is filled from the front.
func (f *Fetcher) claim(ctx context.Context, id loopID, turn int) (claimed []*follower, positions []cluster.Position) {
	own := slices.DeleteFunc(slices.Clone(f.all()), func(p *follower) bool {
		to := p.route.Load()
		return to == nil || loopOf(p, to) != id
	})
	for i := 0; i < len(own) && len(claimed) < cluster.RequestPartitions; i++ {
		p := own[(i+turn)%len(own)]
		if !p.claimed.TryLock() {
			continue
		}
		if to := p.route.Load(); to != nil && to.Leader == id.broker && time.Now().After(p.retryAt) {
			at, err := p.position(ctx, *to)
			if err == nil {
				claimed, positions = append(claimed, p), append(positions, at)
				continue
			}
			p.fail(err)
		}
		p.claimed.Unlock()
	}
	return claimed, positions
}

// round fetches once and appends the result. It returns how many followers have had their turn.
func (f *Fetcher) round(ctx context.Context, source *cluster.Cluster, buffer *linkmem.Buffer, claimed []*follower, positions []cluster.Position) (served int, behind bool) {
	if buffer.Reserve(ctx) != nil {
		return 0, false
	}
	defer buffer.Release()
	limits := cluster.FetchLimits{Bytes: buffer.Limit(cluster.FetchBytes), Wait: cluster.FetchWait}
	if buffer.Oversized() {
		limits.Wait = 0
	}
	if rate := f.link.Throttle; rate > 0 {
		limits.Bytes = int32(min(int64(limits.Bytes), rate/loopsPerBroker))
	}
	fetching, done := f.whileLeading(ctx, positions[0].Leader, claimed)
	answers, err := source.Fetch(fetching, limits, positions...)
	done()
	if err != nil {
		buffer.Hold(0, 0) // so that a broker that is down reserves nothing
		f.stale.Store(true)
		for _, p := range claimed {
			p.fail(finding.AtSource("fetch", err))
		}
		return 0, false
	}
	size := 0
	for i, a := range answers {
		if a != nil && a.ErrorCode == 0 {
			claimed[i].sawEnd(a.HighWatermark)
			size += len(a.RecordBatches)
		}
	}
	buffer.Hold(size, size)
	f.copied.Add(int64(size))
	if f.Throttle(ctx, size); ctx.Err() != nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
	defer cancel()
	staleness := sync.OnceValues(func() (mirror.Staleness, error) { return f.staleness(ctx, source) })
	var appends task.Group
	var refused []*follower
	for i, p := range claimed {
		switch a := answers[i]; {
		case a == nil:
		case a.ErrorCode == kerr.OffsetOutOfRange.Code:
			refused = append(refused, p)
		case a.ErrorCode != 0:
			f.stale.Store(true)
			p.fail(finding.AtSource("fetch", kerr.ErrorForCode(a.ErrorCode)))
		default:
			appends.Start(func() {
				if err := p.take(ctx, source, staleness, positions[i], a); err != nil {
					p.fail(err)
				}
			})
		}
	}
	f.relocate(ctx, source, staleness, refused)
	appends.Wait()
	for i, a := range answers {
		if a != nil && claimed[i].needsRecords(claimed[i].HighWatermark(), a.HighWatermark) {
			if behind = size > 0; claimed[i].HighWatermark() == claimed[i].next && i > 0 {
				return i, behind
			}
		}
	}
	return len(claimed), behind
}

// stalenessFunc asks the source at most once in a round, and only if a follower cannot decide by itself.
type stalenessFunc func() (mirror.Staleness, error)

func (f *Fetcher) staleness(ctx context.Context, source *cluster.Cluster) (mirror.Staleness, error) {
	followed := linkmeta.FindSource(f.View().Image, f.link.Name)
	if len(followed.Lineage) == 0 {
		return mirror.Staleness{}, nil
	}
	e, err := source.Export(ctx, linkmeta.ExportRequest{Brief: true, Since: followed.Progress})
	return mirror.StalenessOf(followed, e), cmp.Or(finding.AtSource("describe the cluster", err), mirror.Unusable(e))
}

// relocate finds out why the source has refused the followers' offsets.
func (f *Fetcher) relocate(ctx context.Context, source *cluster.Cluster, staleness stalenessFunc, refused []*follower) {
	var ids []partition.ID
	for _, p := range refused {
		ids = append(ids, p.ID())
	}
	starts, startErr := source.List(ctx, cluster.LogStart, ids)
	ends, endErr := source.List(ctx, cluster.HighWatermark, ids)
	for _, p := range refused {
		p.checked = time.Time{}
		err := finding.AtSource("list offsets", cmp.Or(startErr, endErr))
		if err == nil {
			err = p.outOfRange(ctx, staleness, starts[p.ID()], ends[p.ID()])
		}
		if err != nil {
			p.fail(err)
		}
	}
}

// Release lets the followers do what a checkpoint allows.
func (f *Fetcher) Release(ctx context.Context, list []session.Release) error {
	followers := map[partition.ID]*follower{}
	for _, p := range f.all() {
		followers[p.ID()] = p
	}
	return cmp.Or(cluster.Concurrently(list, func(r session.Release) error {
		p := followers[r.ID]
		if p == nil {
			return nil
		}
		p.released.Store(r.End)
		return p.FollowStart(ctx, record.Offset(r.Start))
	})...)
}

// whileLeading returns the context for a fetch from a broker. While that is not answered, it has
// the source's leaders looked up, and ends once another broker leads one of the partitions.
func (f *Fetcher) whileLeading(ctx context.Context, broker int32, claimed []*follower) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	moved := func(p *follower) bool {
		to := p.route.Load()
		return to != nil && to.Leader != broker
	}
	var watching task.Group
	watching.Start(func() {
		defer cancel()
		backoff.Sleep(ctx, cluster.SuspectAfter)
		for ctx.Err() == nil && !slices.ContainsFunc(claimed, moved) {
			f.stale.Store(true)
			backoff.Sleep(ctx, cluster.SuspectAfter/2)
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

func routeIn(m mirror.Topic, topics map[string]cluster.Topic, index int32) (*cluster.Route, error) {
	if !m.OwnID {
		m.Partitions = int(index) + 1 // after a scale-down, those that are left go on
	}
	if err := m.CheckIn(topics); err != nil {
		return nil, err
	}
	if routes := topics[m.Topic].Routes; int(index) < len(routes) && routes[index].Leader >= 0 {
		return &routes[index], nil
	}
	return nil, errors.New("the partition has no leader at the source")
}
