package site

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// writePause is how long most writers wait between two records. The test is about age, not throughput.
const writePause = 500 * time.Millisecond

// orders is the checker's load on a topic: idempotent writers, and readers that watch for anything going back.
type orders struct {
	site    *site
	work    check.Workload
	load    *check.Load
	history *checker.History // once drained
}

func startOrders(s *site, topic string) *orders {
	o := &orders{site: s, work: check.Workload{
		Topic: topic, Partitions: partitions, Writers: 1, Timeout: patience, Seed: s.rnd.Uint64(), Options: s.cluster.clientOptions(),
	}}
	var err error
	o.load, err = check.StartLoad(s.ctx, o.work, writePause)
	s.must("start the load on "+topic, err)
	return o
}

func (o *orders) workload() workload {
	progress := func(ctx context.Context) error {
		since := time.Now()
		return reaches(ctx, "partitions that acknowledge", partitions, func() int64 { return int64(partitions - len(o.load.Silent(since))) })
	}
	return workload{name: o.work.Topic, probes: []*probe{{name: "records in " + o.work.Topic, try: progress}}, drain: o.drain, verify: o.verify}
}

func (o *orders) drain(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	o.history, err = o.load.Stop(ctx)
	if refused := o.load.Errors(); len(refused) > 0 {
		return errors.New(strings.Join(refused, "\n"))
	}
	return err
}

func (o *orders) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reads, err := check.Read(ctx, o.work)
	if err != nil {
		return err
	}
	report := checker.Judge(o.history, reads)
	totals.Records(report.Committed, report.Found["C1"])
	o.site.note("%s: %d records", o.work.Topic, report.Visible)
	if !report.OK() {
		return errors.New(report.String())
	}
	return nil
}

// startArchive is that load on a tiered topic, whose records soon leave the disks.
func startArchive(s *site) workload {
	w := startOrders(s, "archive").workload()
	w.probes = append(w.probes, probeUploads(s))
	verifyRecords := w.verify
	w.verify = func(ctx context.Context) error { return errors.Join(checkMerges(ctx, s), verifyRecords(ctx)) }
	return w
}

// probeUploads waits until the tier has more than the topic has now.
func probeUploads(s *site) *probe {
	admin := s.cluster.Admin()
	uploads := func(ctx context.Context) error {
		ends, err := admin.ListEndOffsets(ctx, "archive")
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		return eventually(ctx, func(ctx context.Context) error {
			uploaded, err := admin.ListLatestRemoteOffsets(ctx, "archive")
			for p, end := range ends["archive"] {
				if last := uploaded["archive"][p].Offset; last < end.Offset {
					return errors.Join(err, fmt.Errorf("archive/%d is uploaded up to %d of %d", p, last, end.Offset))
				}
			}
			return err
		})
	}
	return &probe{name: "uploads to the tier", try: uploads}
}
