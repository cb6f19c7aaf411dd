package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Registrar has the cluster know of this node. mu guards the fields below it.
// known never exceeds version, and the loop registers the node until they are equal.
type Registrar struct {
	loop          *loop
	env           *nodeEnv
	catalog       *Catalog
	leaders       *Leaders
	placementWake bell
	copyWaits     bool // see guardCopiedMetadata
	branch        brancher
	superseded    supersession

	founders atomic.Pointer[[]int32] // set by foundersOf, before the loop starts
	// stale: the store is an old copy of what it once was; nothing in it counts
	// before a leader has brought it up.
	stale atomic.Bool
	// lives is an offset of the metadata behind which this life of the node has
	// begun; 0: not known yet. Only placement uses it.
	lives record.Offset

	mu          sync.Mutex
	endpoints   Endpoints
	version     int       // of what is to be told
	known       int       // of what has been told
	since       int       // what was told before counts for nothing
	old         time.Time // see outdatedAt
	unsupported error     // why the cluster does not take this release; no retry changes that
	told        task.Broadcast
}

// broker is this node as the metadata has it.
func (r *Registrar) broker() controller.Broker {
	r.mu.Lock()
	defer r.mu.Unlock()
	is := controller.Broker{
		Node: r.env.Settings.Node, Name: r.env.Name, Rack: r.env.Settings.Rack,
		Host: r.endpoints.Host, Port: r.endpoints.Port, Listeners: r.endpoints.Listeners,
		Store: r.env.StoreID, Incarnation: r.env.Incarnation, ControllerOnly: r.env.Settings.ControllerOnly, Zero: r.env.Settings.Zero,
	}
	if r.env.Settings.NoListener {
		is.Listeners = controller.NoListeners
	}
	if r.env.Sequence != nil {
		is.Sequence = r.env.Store.OpenedAt() // an old copy would soon have reached what it once was
	}
	return is
}

// renew has the node registered once more.
func (r *Registrar) renew() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.version++
}

// pending is the version to be told, and whether the cluster lacks it.
func (r *Registrar) pending() (version int, pending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.version, r.version != r.known
}

var registerBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 2 * time.Second}

// keepRegistered is an incarnation of broker/registration: it registers the node, and
// again with each change. In between it follows the cluster version.
func (r *Registrar) keepRegistered(in *supervise.Run) {
	ctx := in.Ctx
	if r.registered() {
		r.announceRegistered() // the last incarnation may not have got to it
	}
	defer r.catalog.Controller().Watch(func(*controller.Image) { r.loop.nudge() })()
	var noted release.Number
	failures, warned := 0, false
	for r.loop.proceed(ctx) {
		version, pending := r.pending()
		if !pending {
			if image := r.catalog.image(); image.Version() > noted && r.current(image) {
				noted = image.Version()
				r.noteClusterVersion(noted)
			}
			_ = task.Wait(ctx, r.loop.wake)
			continue
		}
		stale, err := r.register(in)
		r.noteRefusal(err)
		if stale {
			r.stale.Store(true)
		}
		if control := r.catalog.Controller(); err == nil {
			_, err = control.PutItems(ctx, r.branch.dueFloors(control.Image()))
		}
		if errors.Is(err, kerr.UnsupportedVersion) {
			r.mu.Lock()
			r.unsupported = err
			r.mu.Unlock()
			r.told.Wake()
		}
		if err != nil {
			r.env.Log.Debug("broker registration failed; retrying", "err", err, "retry_in", registerBackoff.Delay(failures))
			if !warned && r.forsaken() {
				warned = true
				r.env.Log.Error(r.Obstacle())
			}
			_ = registerBackoff.Wait(ctx, failures) // the loop checks ctx
			failures++
			continue
		}
		failures = 0
		if err := r.branch.clear(); err != nil {
			r.env.Log.Warn("cannot record that the restore is complete; the next start may begin a generation", "err", err)
		}
		r.mu.Lock()
		r.known, r.unsupported = version, nil
		r.mu.Unlock()
		r.announceRegistered()
	}
}

// noteRefusal passes on the result of an attempt to join or register, unless no controller has answered.
func (r *Registrar) noteRefusal(err error) {
	if r.env.Refused == nil {
		return
	}
	unanswered := []error{
		controller.ErrNoController, controller.ErrNotController, controller.ErrOutcomeUnknown, ask.ErrGone, context.Canceled, context.DeadlineExceeded,
	}
	if slices.ContainsFunc(unanswered, func(known error) bool { return errors.Is(err, known) }) {
		err = nil
	}
	r.env.Refused(err)
}

// clusterVersionKey has the highest cluster version that the node has run under, in decimal; 0 before
// the first. The metadata cannot tell a rise from history: a start, or a new node, replays it.
var clusterVersionKey = persistence.NodeKey("cluster-version")

// noteClusterVersion logs a rise once for each store, because it cannot be undone.
func (r *Registrar) noteClusterVersion(version release.Number) {
	if r.env.Exchange == nil {
		return
	}
	was, err := storedClusterVersion(r.env.Store)
	if err == nil && was < version {
		if was > 0 {
			r.env.Log.Info("cluster version raised: a node with a lower release can no longer join", "from", was, "version", version)
		}
		err = r.env.Store.Do(&persistence.Write{Sets: []persistence.KV{encodeClusterVersion(version)}})
	}
	if err != nil {
		r.env.Log.Warn("cannot store the cluster version; the next start may log its rise", "err", err)
	}
}

func storedClusterVersion(store *persistence.Store) (release.Number, error) {
	text, found, err := store.Get(clusterVersionKey)
	if err != nil {
		return 0, err
	}
	if !found {
		return unstoredClusterVersion(store)
	}
	n, _ := strconv.Atoi(string(text)) // damage costs at most a line of the log
	return release.Number(n), nil
}

func encodeClusterVersion(version release.Number) persistence.KV {
	return persistence.KV{Key: clusterVersionKey, Value: []byte(strconv.Itoa(int(version)))}
}

func (r *Registrar) announceRegistered() {
	r.told.Wake()
	r.placementWake.ring() // partitions wait for it
	r.remember(r.catalog.image().Founders)
}

// registered says whether the cluster knows of this run of the node.
func (r *Registrar) registered() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known > 0 && r.known >= r.since
}

// outdated takes note that the store is an old copy. Whoever has registered the node
// may have been the node itself, alone.
func (r *Registrar) outdated() {
	r.stale.Store(true)
	r.mu.Lock()
	r.version++
	r.since, r.old = r.version, time.Now()
	r.mu.Unlock()
	r.loop.wake.ring()
}

// outdatedAt is since when the store is known to be an old copy; zero: it is none.
func (r *Registrar) outdatedAt() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.old
}

// AwaitCluster returns when the cluster knows of this node, in this run of it, or refuses its release.
func (r *Registrar) AwaitCluster(ctx context.Context) (refusal error) {
	want, _ := r.pending()
	if err := r.told.Until(ctx, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		refusal = r.unsupported
		return r.known >= want || refusal != nil
	}); err != nil {
		return fmt.Errorf("this node is not registered with the controller yet: %w", err)
	}
	return refusal
}

// RegisterListeners tells the cluster how clients reach this node (see controller.Broker), and
// returns when it knows. If ctx ends before that, the broker goes on trying.
func (r *Registrar) RegisterListeners(ctx context.Context, host string, port int32, listeners string) error {
	r.mu.Lock()
	r.endpoints = Endpoints{host, port, listeners}
	r.version++
	r.mu.Unlock()
	r.loop.nudge()
	return r.AwaitCluster(ctx)
}

// current says whether image has this run of the node. An earlier one may lack topics
// whose records are here: what a node has last heard is not always on its disk. One that
// is alone has read all there is.
func (r *Registrar) current(image *controller.Image) bool {
	me, known := image.Broker(r.env.Settings.Node)
	known = known && me.Store == r.env.StoreID && me.Incarnation >= r.env.Incarnation
	return r.registered() && (known || r.env.Exchange == nil)
}

// informed is current, once the node also knows what has run in its store's absence.
func (r *Registrar) informed(image *controller.Image) bool {
	return r.current(image) && r.superseded.noticed.Load()
}

// behind says that the node has acknowledged more than its store has.
func (r *Registrar) behind() bool { return r.stale.Load() || r.superseded.happened() }

// only says whether no other node has a replica of a partition, or is about to. An old
// copy of the metadata does not know that, and waits for the cluster to tell.
func (r *Registrar) only(id partition.ID) bool {
	if r.stale.Load() && (!r.registered() || !r.superseded.noticed.Load()) && !r.untold() {
		return false
	}
	_, p := r.catalog.described(id)
	return r.catalog.alone(id) && p != nil && len(p.Target) == 0
}
