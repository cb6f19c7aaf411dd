package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/configs"
)

// follower makes the broker look like the metadata. One goroutine does it, one
// image after another; images that come while it works are passed over for the
// newest.
type follower struct {
	*loop

	mu      sync.Mutex
	applied record.Offset // the epoch that the broker looks like
	waiting []chan struct{}
}

// retryAfter is after what time a partition is tried again that did not start.
const retryAfter = time.Second

// reconcile is an incarnation of broker/metadata-reconciler.
func (b *Broker) reconcile(in *incarnation) {
	r, ctx := &reconciler{Broker: b, in: in}, in.ctx
	var newest atomic.Pointer[controller.Image]
	defer b.Controller().Watch(func(i *controller.Image) {
		newest.Store(i)
		b.follow.nudge()
	})()
	again := time.NewTimer(0) // the first look, also when nothing has changed
	defer again.Stop()
	first, started := true, time.Now()
	for {
		select {
		case <-b.follow.wake:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		if !b.follow.proceed(ctx) {
			return
		}
		image := newest.Load()
		if wait := b.holdBack(image, started); wait > 0 {
			again.Reset(wait)
			continue
		}
		current := b.current(image)
		err := b.adoptRestored(image)
		if err == nil {
			err = b.recreatePartitionLogs(image)
		}
		if err == nil && current {
			err = b.held.reconcile(image)
		}
		if err == nil && r.last == nil {
			err = r.stopOrphans(ctx)
		}
		if err == nil {
			err = r.become(ctx, image, first && current)
			first = first && !current
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			b.env.Log.Error("cannot apply metadata to local partitions; retrying", "err", err, "retry_in", retryAfter)
			again.Reset(retryAfter)
		}
		b.follow.reached(image.Epoch)
		b.led()
	}
}

// aloneAfter is how long a node waits for its cluster before it starts what needs
// nobody else.
const aloneAfter = 5 * time.Second

// holdBack says for how long nothing is to be started: the cluster may know
// better what this node has to do, and whether its store is an old copy. A node
// whose cluster does not answer starts the partitions that are on it alone.
func (b *Broker) holdBack(image *controller.Image, since time.Time) time.Duration {
	if b.current(image) {
		return 0
	}
	if me, known := image.Broker(b.env.Settings.Node); !known || me.Store != b.env.StoreID || b.restored.Adopting || b.repaired.Load() || b.held.pending() {
		return aloneAfter // whose image is it?
	}
	return max(0, aloneAfter-time.Since(since))
}

// current says whether image has this run of the node. An earlier one may lack topics
// whose records are here: what a node has last heard is not always on its disk. One that
// is alone has read all there is.
func (b *Broker) current(image *controller.Image) bool {
	me, known := image.Broker(b.env.Settings.Node)
	known = known && me.Store == b.env.StoreID && me.Incarnation >= b.env.Incarnation
	return b.registrar.registered() && (known || b.env.Exchange == nil)
}

// reached wakes those who wait for the broker to look like some image.
func (f *follower) reached(epoch record.Offset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = epoch
	for _, w := range f.waiting {
		close(w)
	}
	f.waiting = nil
}

// await returns when the broker looks like an image of epoch or a later one.
func (f *follower) await(ctx context.Context, epoch record.Offset) error {
	for {
		f.mu.Lock()
		if f.applied >= epoch {
			f.mu.Unlock()
			return nil
		}
		w := make(chan struct{})
		f.waiting = append(f.waiting, w)
		f.mu.Unlock()
		select {
		case <-w:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// AwaitTopics returns when the partitions of these topics have a leader, on
// whichever node, and this node is as the metadata of now has it; or when ctx
// ends.
func (b *Broker) AwaitTopics(ctx context.Context, names ...string) error {
	return b.awaitTopics(ctx, names, nil)
}

// awaitTopics is AwaitTopics without the partitions that skip, if not nil, names.
func (b *Broker) awaitTopics(ctx context.Context, names []string, skip func(*controller.Image, *controller.Partition) bool) error {
	from := 0
	for {
		next := b.news.next()
		waits := b.waitsFor(&names, &from, skip)
		if waits == "" {
			return b.follow.await(ctx, b.image().Epoch)
		}
		select {
		case <-next:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", waits, ctx.Err())
		}
	}
}

// waitsFor is what is missing of topics, "" when nothing is. It moves names and from, an
// index in the first of them, past the partitions that have a leader.
func (b *Broker) waitsFor(names *[]string, from *int, skip func(*controller.Image, *controller.Partition) bool) string {
	image := b.image()
	for ; len(*names) > 0; *names, *from = (*names)[1:], 0 {
		t, ok := image.Topic((*names)[0])
		if !ok {
			return "topic " + (*names)[0]
		}
		for ; *from < len(t.Partitions); *from++ {
			id := partition.ID{Topic: t.Name, Index: int32(*from)}
			if _, _, ok := b.Leader(id); !ok && (skip == nil || !skip(image, &t.Partitions[*from])) {
				return "partition " + id.String()
			}
		}
	}
	return ""
}

// AwaitAll returns when every partition has a leader, or ctx ends.
func (b *Broker) AwaitAll(ctx context.Context) error {
	var names []string
	for _, t := range b.image().Topics() {
		names = append(names, t.Name)
	}
	return b.AwaitTopics(ctx, names...)
}

// become starts, changes and stops partitions until they are those of image.
// sweep also deletes the logs of topics that were deleted while the node was
// down.
func (b *reconciler) become(ctx context.Context, image *controller.Image, sweep bool) error {
	old := *b.topics.Load()
	next := make(map[string]*running, len(old))
	var failed error
	var gone []partition.Ref
	var leaving []partition.Ref
	same := b.last != nil && image.SameDefaults(b.last)
	logs := sync.OnceValue(func() map[string]bool { return b.logs() })
	for _, t := range image.Topics() {
		was := old[t.Name]
		if was != nil && was.topic.ID != t.ID {
			gone = append(gone, was.refs...)
			was = nil
		}
		is, left, err := b.topic(ctx, image, t, was, same, logs)
		leaving = append(leaving, left...)
		if err != nil && failed == nil {
			failed = err
		}
		next[t.Name] = is
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	for name, was := range old {
		if _, stays := next[name]; !stays {
			gone = append(gone, was.refs...)
		}
	}
	b.topics.Store(&next)
	b.last = image
	failed = cmp.Or(failed, b.groups.follow(ctx, image), b.txns.follow(ctx, image))
	if err := b.end(ctx, gone); err != nil && failed == nil {
		failed = err
	}
	if err := b.leave(ctx, leaving); err != nil && failed == nil {
		failed = err
	}
	if len(gone)+len(leaving) > 0 || sweep {
		b.leaders.forget(image)
	}
	if sweep {
		b.sweep(ctx, image)
	}
	return failed
}

// logs are the names of all logs in the store.
func (b *Broker) logs() map[string]bool {
	names := map[string]bool{}
	for _, name := range b.env.Store.Logs() {
		names[name] = true
	}
	return names
}

// topic is t with its partitions on this node; those that run already go on, and
// left are those that do not belong here any more.
func (b *reconciler) topic(ctx context.Context, image *controller.Image, t *controller.Topic, was *running, sameDefaults bool, logs func() map[string]bool) (is *running, left []partition.Ref, err error) {
	if was != nil && was.topic == t && was.whole && sameDefaults {
		return was, nil, nil
	}
	values := b.configs(image, t)
	config, err := partition.ParseConfig(values)
	if err != nil { // the controller has checked them
		return was, nil, fmt.Errorf("configs of topic %s: %w", t.Name, err)
	}
	is = &running{topic: t, whole: true, refs: make([]partition.Ref, len(t.Partitions)), configs: values}
	if was != nil {
		copy(is.refs, was.refs)
		for n, r := range is.refs {
			// An interrupted pass may have left other configs than was has.
			if r != (partition.Ref{}) && (b.last == nil || !maps.Equal(was.configs, values) || t.Retired(int32(n)) != was.topic.Retired(int32(n))) {
				config.Retired = t.Retired(int32(n))
				r.Configure(config)
			}
		}
		if len(was.refs) > len(is.refs) {
			left = append(left, was.refs[len(is.refs):]...)
		}
	}
	for n := range is.refs {
		belongs := b.belongs(&t.Partitions[n])
		switch runs := is.refs[n] != (partition.Ref{}); {
		case runs && !belongs:
			left = append(left, is.refs[n])
			is.refs[n] = partition.Ref{}
			continue
		case runs || !belongs:
			continue
		case b.held.blocks(place{t.ID, int32(n)}, &t.Partitions[n], logs), !b.current(image) && !b.alone(partition.ID{Topic: t.Name, Index: int32(n)}):
			is.whole = false // see holdBack
			continue
		}
		config.Retired = t.Retired(int32(n))
		ref, startErr := b.startPartition(image, t, int32(n), config, logs)
		if startErr != nil {
			err, is.whole = startErr, false
			continue
		}
		is.refs[n] = ref
		b.starts.after(ctx, ref, b.env.Exchange)
	}
	return is, left, err
}

// belongs says whether this node has a replica of p, or is about to.
func (b *Broker) belongs(p *controller.Partition) bool {
	return slices.Contains(p.Nodes(), b.env.Settings.Node)
}

func (b *Broker) startPartition(image *controller.Image, t *controller.Topic, index int32, config partition.Config, logs func() map[string]bool) (partition.Ref, error) {
	p := &t.Partitions[index]
	env := partition.Env{
		Store: b.env.Store, Tree: b.env.Tree, Log: b.env.Log, Node: uint64(b.env.Settings.Node),
		ID: partition.ID{Topic: t.Name, Index: index}, TopicID: t.ID, Config: config,
		Exchange: b.env.Exchange, Founders: raftIDs(p.Founders), Leads: b.leaders.leads, ISRChanged: b.leaders.touch,
		Disks: &b.disks, Throttle: b.throttle, Priority: priorityOf(t.Name), ProducerMemory: b.env.Memory.Producers,
	}
	// What this node has promised in another directory is lost with that one, and
	// what it promised before the partition moved away with the log. Two that came
	// back and have read as far as when they were voters would elect each other.
	me, _ := image.Broker(b.env.Settings.Node)
	lost := b.env.Exchange != nil && (me.Since > p.Created || p.Moved) && !logs()[partition.LogName(t.ID, index)]
	env.Unclean = lost || b.registrar.stale.Load() && b.registrar.had(image, b.env.Settings.Node, b.env.Incarnation, p.Created)
	if lost && b.only(env.ID) {
		b.env.Log.Error("the only replica of the partition was lost with this node's data directory; it starts empty", "partition", env.ID)
	}
	env.Only = func() bool { return b.only(env.ID) }
	id := env.ID
	env.Assigned = func() []uint64 {
		if _, p := b.described(id); p != nil {
			return raftIDs(p.Nodes())
		}
		return nil
	}
	return partition.Start(b.under, env)
}

// configs are all configs that a topic's partitions go by, with the defaults.
func (b *Broker) configs(image *controller.Image, t *controller.Topic) map[string]string {
	values := make(map[string]string, len(configs.Topic))
	effective := image.Effective(t, b.env.Settings.Node, b.env.Settings.Configs)
	for n := range configs.Topic {
		c := &configs.Topic[n]
		if c.Passive {
			continue
		}
		values[c.Name] = c.Default
		if v, ok := effective[c.Name]; ok {
			values[c.Name] = v
		}
	}
	b.addNodeConfigs(image, values)
	return values
}

// end stops partitions whose topic is deleted. Their logs are deleted behind its
// back: each takes a write of the store, and a topic of the same name, whose logs
// have other names, need not wait for them.
func (b *reconciler) end(ctx context.Context, refs []partition.Ref) error {
	refs = slices.DeleteFunc(refs, func(r partition.Ref) bool { return r == partition.Ref{} })
	for _, r := range refs {
		b.under.system.Root.Stop(r.PID())
	}
	var names []string
	for _, r := range refs {
		if err := b.env.Tree.AwaitGone(ctx, r.PID().Id); err != nil {
			return fmt.Errorf("delete partition %s: %w", r.ID(), err)
		}
		names = append(names, partition.LogName(r.TopicID(), r.ID().Index))
	}
	if len(names) > 0 {
		b.in.Start(func() { b.deleteLogs(ctx, names) })
	}
	return nil
}

// leave stops partitions that are on other nodes now, and deletes their logs.
// They may come back one day, so this is done before anything else is.
func (b *Broker) leave(ctx context.Context, refs []partition.Ref) error {
	refs = slices.DeleteFunc(refs, func(r partition.Ref) bool { return r == partition.Ref{} })
	for _, r := range refs {
		b.under.system.Root.Stop(r.PID())
	}
	for _, r := range refs {
		if err := b.env.Tree.AwaitGone(ctx, r.PID().Id); err != nil {
			return fmt.Errorf("remove reassigned replica of %s: %w", r.ID(), err)
		}
		if err := b.env.Store.DeleteLog(partition.LogName(r.TopicID(), r.ID().Index)); err != nil {
			return fmt.Errorf("remove reassigned replica of %s: %w", r.ID(), err)
		}
	}
	return nil
}

// deleteLogs deletes logs of topics that are gone. What it does not get to, the
// next start does.
func (b *Broker) deleteLogs(ctx context.Context, names []string) {
	for _, name := range names {
		if ctx.Err() != nil {
			return
		}
		if err := b.env.Store.DeleteLog(name); err != nil {
			b.env.Log.Warn("cannot delete the log of a deleted topic; the next start retries", "log", name, "err", err)
		}
	}
}

// sweep deletes the logs that do not belong here according to the metadata: of
// topics that are gone, and of partitions that have moved. The node was stopped
// before it had deleted them.
func (b *reconciler) sweep(ctx context.Context, image *controller.Image) {
	known := map[string]bool{partition.LogName(metadataTopicID, 0): true}
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			known[partition.LogName(t.ID, int32(n))] = b.belongs(&t.Partitions[n]) || b.held.holds(place{t.ID, int32(n)})
		}
	}
	var names, left []string
	for _, name := range b.env.Store.Logs() {
		switch belongs, known := known[name]; {
		case !strings.HasPrefix(name, "topic/") || belongs:
		case known: // it may come back, and is not to meet its deletion
			left = append(left, name)
		default:
			names = append(names, name)
		}
	}
	b.deleteLogs(ctx, left)
	if len(names) > 0 {
		b.in.Start(func() { b.deleteLogs(ctx, names) })
	}
}
