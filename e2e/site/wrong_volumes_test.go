package site

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
)

// singleTopic has one replica, so no other node knows its offsets. The standby leaves it out.
const singleTopic = "scratch-single"

// startWithoutVolumes starts a node before its volumes are mounted, and then gives them back, as
// docs/operate/node-failures.md says. The other workloads check its replicated partitions.
func (o *operator) startWithoutVolumes() {
	n := o.victim()
	o.note("start %s without its volumes, and then with them", n.Name())
	o.cluster.must("kafka-topics", "--create", "--topic", singleTopic, "--replica-assignment", fmt.Sprint(n.Number))
	o.writeSingle("before", 0)

	pick(o.rnd, n.stop, n.kill)()
	o.must("all nodes know what has no leader", awaitLeaderless(o.ctx, o.cluster, singleTopic+"-0"))
	for _, dir := range n.disks() {
		o.must("unmount a volume", os.Rename(dir, dir+".unmounted"))
	}
	o.cluster.start(o.current, n)
	meanwhile := o.writeSingle("meanwhile", 1)
	o.must("a node on empty directories serves", o.services.await(patience, false))
	if o.layout.tier {
		o.awaitRestorePointAfter(time.Now())
	}

	pick(o.rnd, n.stop, n.kill)()
	o.must("empty the mount points", n.emptyDisks())
	for _, dir := range n.disks() {
		o.must("mount a volume", os.Rename(dir+".unmounted", dir))
	}
	o.cluster.start(o.current, n)
	o.writeSingle("after", meanwhile+1)

	records, err := readTopic(o.ctx, o.cluster, singleTopic)
	if len(records) == 0 || string(records[0].Value) != "before" {
		err = errors.Join(err, fmt.Errorf("its %d records do not begin with the one from before", len(records)))
	}
	o.must("the right volumes have their records", err)
	if o.layout.tier {
		o.keepReplicasRecords()
	}
	o.cluster.must("topic", "delete", singleTopic, "--yes")
}

// keepReplicasRecords gives up the record that only the tier has, as docs/operate/recover.md says.
// The tier must have kept that one, and none of another topic.
func (o *operator) keepReplicasRecords() {
	o.must("the tier keeps what was written meanwhile", eventually(o.ctx, func(context.Context) error {
		var offer admin.TierTakenOver
		o.cluster.mustDecode(&offer, "restore", "--take-over-tier", "--dry-run")
		// The others are topics that were deleted meanwhile.
		lacked := slices.DeleteFunc(offer.Unused, func(text string) bool { return !strings.HasPrefix(text, "records of ") })
		if len(lacked) != 1 || !strings.HasPrefix(lacked[0], "records of "+singleTopic+" ") {
			return fmt.Errorf("a take-over would delete %q", lacked)
		}
		return nil
	}))
	o.cluster.must("restore", "--take-over-tier", "--accept-loss", "--yes")
}

// writeSingle returns the offset of a new record, which must be at least unused.
func (o *operator) writeSingle(value string, unused int64) int64 {
	ctx, disconnect := context.WithCancel(o.ctx)
	defer disconnect()
	r := &kgo.Record{Topic: singleTopic, Value: []byte(value)}
	o.must("write to a single-replica partition", produce(ctx, o.cluster.connect(ctx), r))
	if r.Offset < unused {
		o.must("no offset names two things", fmt.Errorf("%q has the offset %d, want at least %d", value, r.Offset, unused))
	}
	return r.Offset
}
