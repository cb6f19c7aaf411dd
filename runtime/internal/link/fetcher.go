package link

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

const (
	reconcileEvery = 200 * time.Millisecond
	routesEvery    = 30 * time.Second
	// loopsPerBroker lets one fetch travel while another is fsynced.
	loopsPerBroker = 3
	fetchBytes     = 4 << 20
	fetchWait      = 500 * time.Millisecond
	// followEvery paces a loop that has caught up, so that it does not fsync each batch alone.
	followEvery = 25 * time.Millisecond
	// requestPartitions keeps a request below the size limit of a sluice source.
	requestPartitions = 1500
	requestTimeout    = 30 * time.Second
)

// fetcher copies the partitions of one version of a link that this node leads.
type fetcher struct {
	*Service
	link      linkmeta.Link
	run       *service.Run
	followers atomic.Pointer[[]*follower]
	stale     atomic.Bool // the source's leaders may have moved
	copied    atomic.Int64

	throttle throttleFunc
}

// loopID names a fetch loop.
type loopID struct{ broker, n int32 }

func loopOf(f *follower, to *route) loopID {
	return loopID{to.leader, (f.ID().Index + int32(f.TopicID()[0])) % loopsPerBroker}
}

func (f *fetcher) all() []*follower {
	if list := f.followers.Load(); list != nil {
		return *list
	}
	return nil
}

// reconcile follows the leaders on both sides until ctx ends.
func (f *fetcher) reconcile(ctx context.Context) {
	var source *cluster
	defer func() {
		if source != nil {
			source.close()
		}
	}()
	loops := map[loopID]bool{}
	var routed time.Time
	for ; f.run.Proceed() && ctx.Err() == nil; backoff.Sleep(ctx, reconcileEvery) {
		added := f.adopt(ctx)
		if age := time.Since(routed); len(f.all()) == 0 || !added && age < routesEvery && (age < time.Second || !f.stale.Swap(false)) {
			continue
		}
		var topics map[string]sourceTopic
		var err error
		if source == nil {
			source, err = connectSource(f.link)
		}
		if err == nil {
			topics, _, err = source.topics(ctx)
		}
		routed = time.Now()
		view := f.view()
		for _, p := range f.all() {
			to, problem := view.mirrors[p.ID().Topic].routeIn(topics, p.ID().Index)
			if p.route.Store(to); to == nil {
				p.setProblem(cmp.Or(atSource("list topics", err), problem))
				f.stale.Store(true)
			} else if id := loopOf(p, to); !loops[id] {
				loops[id] = true
				f.run.Start(func() { f.loop(ctx, source.dial, id) })
			}
		}
	}
}

// adopt updates the followers, and reports whether there are new ones.
func (f *fetcher) adopt(ctx context.Context) (added bool) {
	known := map[partition.MirrorRef]*follower{}
	for _, p := range f.all() {
		known[p.MirrorRef] = p
	}
	var list []*follower
	for _, ref := range f.leading(f.view().of(f.link.Name, linkapi.Mirroring)) {
		if known[ref] == nil {
			known[ref], added = &follower{MirrorRef: ref, of: f}, true
		}
		list = append(list, known[ref])
	}
	if added {
		// An earlier leader may have stopped the copy, and this node's metadata may not say so yet.
		if f.control().CatchUp(ctx) != nil {
			return false
		}
		view := f.view()
		list = slices.DeleteFunc(list, func(p *follower) bool { return view.mirrors[p.ID().Topic].State != linkapi.Mirroring })
	}
	f.followers.Store(&list)
	return added
}

// loop fetches from one broker over a connection of its own.
func (f *fetcher) loop(ctx context.Context, dial dialer, id loopID) {
	source, err := connect(dial, f.link.Cluster)
	if err != nil {
		panic(err) // these options have made a client before
	}
	defer source.close()
	buffer := f.Memory.Open()
	defer buffer.Close()
	_, _, _ = source.topics(ctx) // learns the brokers past a silent one; a fetch reports any error
	for turn := 0; f.run.Proceed() && ctx.Err() == nil; {
		began := time.Now()
		claimed, positions := f.claim(ctx, id, turn)
		if len(claimed) == 0 {
			backoff.Sleep(ctx, reconcileEvery)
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
func (f *fetcher) claim(ctx context.Context, id loopID, turn int) (claimed []*follower, positions []position) {
	own := slices.DeleteFunc(slices.Clone(f.all()), func(p *follower) bool {
		to := p.route.Load()
		return to == nil || loopOf(p, to) != id
	})
	for i := 0; i < len(own) && len(claimed) < requestPartitions; i++ {
		p := own[(i+turn)%len(own)]
		if !p.claimed.TryLock() {
			continue
		}
		if to := p.route.Load(); to != nil && to.leader == id.broker && time.Now().After(p.retryAt) {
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
func (f *fetcher) round(ctx context.Context, source *cluster, buffer *linkmem.Buffer, claimed []*follower, positions []position) (served int, behind bool) {
	if buffer.Reserve(ctx) != nil {
		return 0, false
	}
	defer buffer.Release()
	limits := fetchLimits{bytes: buffer.Limit(fetchBytes), wait: fetchWait}
	if buffer.Oversized() {
		limits.wait = 0
	}
	if rate := f.link.Throttle; rate > 0 {
		limits.bytes = int32(min(int64(limits.bytes), rate/loopsPerBroker))
	}
	fetching, done := f.whileLeading(ctx, positions[0].leader, claimed)
	answers, err := source.fetch(fetching, limits, positions...)
	done()
	if err != nil {
		buffer.Hold(0, 0) // so that a broker that is down reserves nothing
		f.stale.Store(true)
		for _, p := range claimed {
			p.fail(atSource("fetch", err))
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
	if f.throttle(ctx, size); ctx.Err() != nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	doubts := sync.OnceValues(func() (doubt, error) { return f.doubt(ctx, source) })
	var appends task.Group
	var refused []*follower
	for i, p := range claimed {
		switch a := answers[i]; {
		case a == nil:
		case a.ErrorCode == kerr.OffsetOutOfRange.Code:
			refused = append(refused, p)
		case a.ErrorCode != 0:
			f.stale.Store(true)
			p.fail(atSource("fetch", kerr.ErrorForCode(a.ErrorCode)))
		default:
			appends.Start(func() {
				if err := p.take(ctx, source, doubts, positions[i], a); err != nil {
					p.fail(err)
				}
			})
		}
	}
	f.relocate(ctx, source, doubts, refused)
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

// doubts asks the source at most once in a round, and only if a follower cannot decide by itself.
type doubts func() (doubt, error)

func (f *fetcher) doubt(ctx context.Context, source *cluster) (doubt, error) {
	followed := linkmeta.FindSource(f.view().Image, f.link.Name)
	if len(followed.Lineage) == 0 {
		return doubt{}, nil
	}
	e, err := source.export(ctx, linkmeta.ExportRequest{Brief: true, Since: followed.Progress})
	return doubtAbout(followed, e), cmp.Or(atSource("describe the cluster", err), unusable(e))
}

// relocate finds out why the source has refused the followers' offsets.
func (f *fetcher) relocate(ctx context.Context, source *cluster, doubts doubts, refused []*follower) {
	var ids []partition.ID
	for _, p := range refused {
		ids = append(ids, p.ID())
	}
	starts, startErr := source.list(ctx, logStart, ids)
	ends, endErr := source.list(ctx, highWatermark, ids)
	for _, p := range refused {
		p.checked = time.Time{}
		err := atSource("list offsets", cmp.Or(startErr, endErr))
		if err == nil {
			err = p.outOfRange(ctx, doubts, starts[p.ID()], ends[p.ID()])
		}
		if err != nil {
			p.fail(err)
		}
	}
}

// newThrottle returns a function that waits until the rate allows so many more bytes. 0 is no limit.
func newThrottle(bytesPerSecond int64) throttleFunc {
	if bytesPerSecond <= 0 {
		return func(context.Context, int) {}
	}
	burst := max(1, int(float64(bytesPerSecond)*reconcileEvery.Seconds()))
	limiter := rate.NewLimiter(rate.Limit(bytesPerSecond), burst)
	return func(ctx context.Context, bytes int) {
		var wait time.Duration
		for ; bytes > 0; bytes -= burst { // the limiter refuses more at once
			wait = limiter.ReserveN(time.Now(), min(bytes, burst)).Delay()
		}
		backoff.Sleep(ctx, wait)
	}
}

// release lets the followers do what a checkpoint allows.
func (f *fetcher) release(ctx context.Context, list []release) error {
	followers := map[partition.ID]*follower{}
	for _, p := range f.all() {
		followers[p.ID()] = p
	}
	return cmp.Or(concurrently(list, func(r release) error {
		p := followers[r.ID]
		if p == nil {
			return nil
		}
		p.released.Store(r.End)
		return p.FollowStart(ctx, record.Offset(r.Start))
	})...)
}
