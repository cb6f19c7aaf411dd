package site

import (
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"
)

// undoTrim restores backup files from before a trim that newer records have followed. It uses the
// topic that no standby copies, as a mirror keeps its source's trim.
func (d *disasters) undoTrim(end ending) {
	c := d.cluster
	write := func(value string) {
		ctx, cancel := d.deadline()
		defer cancel()
		d.must("write a record", produce(ctx, c.connect(ctx), &kgo.Record{Topic: "scratch", Value: []byte(value)}))
	}
	forget := func() {
		maps.DeleteFunc(d.known.logs, func(id logID, _ partitionLog) bool { return id.topic == "scratch" })
	}
	d.replaceDisksAfter(end, d.restoreFile, func() {
		_, _ = c.run(d.ctx, "topic", "delete", "scratch", "--yes") // there may be none yet
		d.must("create a topic", createTopic(d.ctx, c, "scratch", 1, forever))
		write("trimmed")
		d.backUp()
		c.must("topic", "trim", "scratch", "--before", "end", "--yes")
		write("newer")
		forget()
		d.work()
		forget()
	})
	records, err := readTopic(d.ctx, c, "scratch")
	var values []string
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	d.must("a backup undoes a trim", errors.Join(err, sameSequence("scratch", values, []string{"trimmed", "newer"})))
}
