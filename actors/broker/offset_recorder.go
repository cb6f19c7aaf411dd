package broker

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	recordEvery = time.Second
	// recordStep is by how many offsets the record may lag. The rest of the gap is for those that are
	// given out while it cannot be written.
	recordStep = lineage.WideGapMin / 4
	// recordedMax is the widest gap that a partition makes.
	recordedMax = 1 << 46
)

// nodeOffsets is the value of a node's object in the metadata.
type nodeOffsets struct {
	Reached record.Offset `json:"reached"`
}

// offsetRecorder keeps in the metadata how far the node's single-replica partitions have come. Nothing
// else outside a data directory knows that, and a start on another one must continue beyond it.
type offsetRecorder struct {
	loop      *loop
	env       *nodeEnv
	catalog   *Catalog
	registrar *Registrar
	passed    task.Broadcast

	mu sync.Mutex // guards the rest
	// wanted is the highest offset that a partition is about to reach, and refused the highest that it was denied.
	wanted, refused record.Offset
}

// run is an incarnation of broker/offset-recorder.
func (r *offsetRecorder) run(in *supervise.Run) {
	r.loop.every(in.Ctx, recordEvery, func() {
		if err := r.pass(in.Ctx); err != nil {
			r.env.Log.Debug("cannot record the highest offset of the single-replica partitions; retrying", "err", err)
		}
		r.passed.Wake()
	})
}

func (r *offsetRecorder) pass(ctx context.Context) error {
	image := r.catalog.image()
	coverage := r.coverage(image)
	if coverage.lone || !coverage.informed {
		return nil
	}
	var high record.Offset
	r.catalog.Partitions(func(ref partition.Ref) {
		if hw := ref.HighWatermark(); hw > high && r.catalog.alone(ref.ID()) {
			high = hw
		}
	})
	reached, change := r.recorded(image)
	r.mu.Lock()
	high = min(max(high, r.wanted), recordedMax)
	r.mu.Unlock()
	if high < reached+recordStep {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	change.Value, _ = json.Marshal(nodeOffsets{high}) // it has only a number
	return r.catalog.Controller().AlterObjects(ctx, change)
}

// recorded also returns a change that fails if image is outdated, so that the record never falls.
func (r *offsetRecorder) recorded(image *controller.Image) (record.Offset, controller.ObjectChange) {
	name := strconv.Itoa(int(r.env.Node()))
	o, exists := image.Object(inventory.Node, name)
	if !exists {
		o.Version = controller.ObjectAbsent
	}
	var value nodeOffsets
	_ = json.Unmarshal(o.Value, &value) // there may be none
	return value.Reached, controller.ObjectChange{Kind: inventory.Node, Name: name, IfVersion: o.Version}
}

func (r *offsetRecorder) coverage(image *controller.Image) offsetCoverage {
	reached, _ := r.recorded(image)
	return offsetCoverage{lone: len(image.Brokers) == 1, informed: r.registrar.informed(image), reached: reached}
}

// want has an offset recorded at once.
func (r *offsetRecorder) want(offset record.Offset) {
	r.mu.Lock()
	r.wanted = max(r.wanted, offset)
	r.mu.Unlock()
	r.loop.nudge()
}

// Reserve is for partition.Env. It waits only while a controller is known.
func (r *offsetRecorder) Reserve(ctx context.Context, end record.Offset) (limit record.Offset, err error) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	ask := sync.OnceFunc(func() { r.want(end) })
	_ = r.passed.Until(ctx, func() bool { // err says what is missing
		image := r.catalog.image()
		limit, err = r.coverage(image).limit(end)
		if err != nil {
			ask()
		}
		return err == nil || image.Controller <= 0
	})
	if err != nil {
		r.mu.Lock()
		r.refused = max(r.refused, end)
		r.mu.Unlock()
	}
	return limit, err
}

// warnings has at most one.
func (r *offsetRecorder) warnings() []string {
	r.mu.Lock()
	refused := r.refused
	r.mu.Unlock()
	if refused == 0 {
		return nil
	}
	return r.coverage(r.catalog.image()).warnings(refused)
}

// partitionOffsets is the recorder as one partition uses it.
type partitionOffsets struct {
	*offsetRecorder
	id        partition.ID
	topic     controller.TopicID
	resumesAt atomic.Int64 // the last result of Unused
}

// Unused is for partition.Env.
func (p *partitionOffsets) Unused(own record.Offset, restored bool) record.Offset {
	image := p.catalog.image()
	var reached record.Offset
	if p.catalog.alone(p.id) && !isMirror(image, p.topic) { // a mirror has its source's offsets
		reached, _ = p.recorded(image)
	}
	unused := p.registrar.superseded.absence().unused(own, reached, restored)
	p.resumesAt.Store(int64(unused))
	return unused
}

// skipped has the offset at which the partition continues recorded at once, since the next start may come soon.
func (p *partitionOffsets) skipped() {
	if p.catalog.alone(p.id) {
		p.want(record.Offset(p.resumesAt.Load()))
	}
}

// offsetCoverage decides which offsets the single-replica partitions of a node may give out: only those
// that no earlier data directory has used, and that a later one will skip.
type offsetCoverage struct {
	lone     bool          // the cluster has no other node, so its metadata goes with the directory
	informed bool          // see registrar.informed
	reached  record.Offset // as recorded
}

// offsetRefusal is retriable. Callers take it for a lack of replicas.
type offsetRefusal string

const (
	errUninformed offsetRefusal = "no controller has confirmed that the node runs on its latest data directory"
	errUnrecorded offsetRefusal = "the node cannot report its highest offset to a controller"
)

func (e offsetRefusal) Error() string { return string(e) }
func (offsetRefusal) Unwrap() error   { return partition.ErrTooFew }

// limit is up to where a partition whose log is to end at end may go before it asks again.
func (c offsetCoverage) limit(end record.Offset) (record.Offset, error) {
	switch {
	case !c.lone && !c.informed:
		return 0, errUninformed
	case c.lone, c.reached+recordStep > recordedMax:
		return end + recordStep, nil // the first can change
	case end > c.reached+lineage.WideGapMin:
		return 0, errUnrecorded
	}
	return c.reached + lineage.WideGapMin, nil
}

// warnings takes the highest offset that a partition was denied; 0: none.
func (c offsetCoverage) warnings(refused record.Offset) []string {
	if _, err := c.limit(refused); refused > 0 && err != nil {
		return []string{"single-replica partitions refuse records, because " + err.Error() +
			". Bring back a majority of the controllers; see docs/operate/node-failures.md#partitions-with-one-replica"}
	}
	return nil
}
