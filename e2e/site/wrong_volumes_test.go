package site

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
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
	for _, dir := range n.disks() {
		o.must("unmount a volume", os.Rename(dir, dir+".unmounted"))
	}
	o.cluster.start(o.current, n)
	meanwhile := o.writeSingle("meanwhile", 1)
	o.must("a node on empty directories serves", o.services.await(patience, false))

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
	o.cluster.must("topic", "delete", singleTopic, "--yes")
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
