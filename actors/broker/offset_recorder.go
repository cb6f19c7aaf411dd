package broker

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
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
	registrar *registrar

	mu sync.Mutex // guards skip
	// skip is the highest offset at which a partition is about to continue.
	skip record.Offset
}

// run is an incarnation of broker/offset-recorder.
func (r *offsetRecorder) run(in *service.Run) {
	r.loop.every(in.Ctx, recordEvery, func() {
		if err := r.pass(in.Ctx); err != nil {
			r.env.Log.Debug("cannot record the highest offset of the single-replica partitions; retrying", "err", err)
		}
	})
}

func (r *offsetRecorder) pass(ctx context.Context) error {
	image := r.catalog.image()
	if len(image.Brokers) < 2 || !r.registrar.informed(image) { // a lone node's metadata goes with its directory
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
	high = min(max(high, r.skip), recordedMax)
	r.mu.Unlock()
	if high < reached+recordStep {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	control := r.catalog.Controller()
	if !image.AnyEnabled() { // any feature shows that all nodes read objects
		if err := control.Enable(ctx, controller.FeatureRecovery); err != nil {
			return err
		}
	}
	change.Value, _ = json.Marshal(nodeOffsets{high}) // it has only a number
	return control.AlterObjects(ctx, change)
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

// unused is for partition.Env.
func (r *offsetRecorder) unused(id partition.ID, topic controller.TopicID, own record.Offset, restored bool) record.Offset {
	image := r.catalog.image()
	var reached record.Offset
	if r.catalog.alone(id) && !isMirror(image, topic) { // a mirror has its source's offsets
		reached, _ = r.recorded(image)
	}
	return r.registrar.superseded.absence().unused(own, reached, restored)
}

// skipped has the offset at which a partition continues recorded at once, since the next start may come soon.
func (r *offsetRecorder) skipped(id partition.ID, to record.Offset) {
	if !r.catalog.alone(id) {
		return
	}
	r.mu.Lock()
	r.skip = max(r.skip, to)
	r.mu.Unlock()
	r.loop.nudge()
}
