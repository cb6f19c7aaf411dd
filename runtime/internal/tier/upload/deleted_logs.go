package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// A deletion does not wait for the store. Each node keeps the topic's logs, reports in the tombstone
// where they end, uploads what the store lacks, and only then deletes them.

const (
	// replicasWait is how long an upload waits for the reports of all replicas.
	replicasWait = 3 * time.Second
	// fullDiskWait is how long a full disk keeps a log that is not uploaded.
	fullDiskWait = 10 * time.Second
)

// deletedLog is a log with the tombstone of its topic, which may be zero.
type deletedLog struct {
	broker.DeletedLog
	topic   *controller.DeletedTopic
	version int64
}

func (l deletedLog) stopped() partition.StoppedLog {
	return partition.Stopped(l.Log, partition.ID{Topic: l.topic.Name, Index: l.Index}, l.Topic)
}

// deletedLogs returns this node's by topic, and apart from them those that are not to be uploaded.
func (u *Uploader) deletedLogs() (wanted map[controller.TopicID][]deletedLog, unwanted []broker.DeletedLog) {
	all := map[controller.TopicID][]broker.DeletedLog{}
	for _, l := range u.DeletedLogs().List() {
		all[l.Topic] = append(all[l.Topic], l)
	}
	v := u.Cluster.View() // not older than the logs' tombstones
	wanted = map[controller.TopicID][]deletedLog{}
	for id, logs := range all {
		d, version := v.DeletedTopic(id)
		if v.Paused() || d.UploadIn != v.Lineage.Current().ID || time.Since(time.UnixMilli(d.At)) >= u.Cluster.Grace(v) {
			unwanted = append(unwanted, logs...)
			continue
		}
		for _, l := range logs {
			wanted[id] = append(wanted[id], deletedLog{l, &d, version})
		}
	}
	return wanted, unwanted
}

// ReleasePass reports the logs, and deletes those that must go without an upload. It does not use the store, which may hang.
func (u *Uploader) ReleasePass(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, peer.ReportTimeout)
	defer cancel()
	wanted, unwanted := u.deletedLogs()
	for _, logs := range wanted {
		_ = u.reportLogs(ctx, logs) // the next pass repeats it
		if u.Disk.Writable() == nil || time.Since(logs[0].Since) < fullDiskWait {
			continue
		}
		u.Log.Warn("the disk is full; dropping the logs of a deleted topic before they are uploaded", "topic", logs[0].topic.Name)
		for _, l := range logs {
			unwanted = append(unwanted, l.DeletedLog)
		}
	}
	for _, l := range unwanted {
		if err := u.DeletedLogs().Release(l); err != nil {
			u.Log.Warn("cannot delete the log of a deleted topic; retrying", "log", l.Log.Name(), "err", err)
		}
	}
}

// reportLogs adds the logs of one topic to its tombstone.
func (u *Uploader) reportLogs(ctx context.Context, logs []deletedLog) error {
	d, changed := logs[0].topic, false
	for _, l := range logs {
		own := u.reportOf(l)
		if covers(d.Logs[l.Index], own) {
			continue
		}
		if last, err := l.stopped().LastRecords(); err == nil {
			own.End = last.End
		}
		d.Logs[l.Index], changed = merged(d.Logs[l.Index], own), true
	}
	if !changed {
		return nil
	}
	return u.Cluster.Controller().AlterObjects(ctx, metadata.PutTombstone(*d, logs[0].version))
}

// reportOf reads no batch, so its End is only an upper bound.
func (u *Uploader) reportOf(l deletedLog) controller.DeletedPartition {
	own := controller.DeletedPartition{Term: l.Log.LastEntry().Term, Start: l.Log.Start(), End: l.Log.Next(), Next: l.Log.Next()}
	if why, err := l.Log.Unclean(); why == "" && err == nil {
		own.Nodes = []int32{u.Cluster.Node()}
	}
	return l.withHead(own)
}

// withHead corrects what the local log alone says. One that is being refilled had ended further on.
func (l deletedLog) withHead(own controller.DeletedPartition) controller.DeletedPartition {
	switch head, err := l.Head(); {
	case err != nil || head.Refilling:
		own.Nodes, own.Start = nil, 0
	case l.topic.Tiered() && !head.Empty():
		own.Start = head.Start
	}
	return own
}

// moreUpToDate compares two logs as a Raft election does.
func moreUpToDate(a, b controller.DeletedPartition) bool {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Next, b.Next)) > 0
}

// covers reports whether one replica's report adds nothing to those of all.
func covers(all, own controller.DeletedPartition) bool {
	return !moreUpToDate(own, all) && (own.Nodes == nil || slices.Contains(all.Nodes, own.Nodes[0]))
}

func merged(all, own controller.DeletedPartition) controller.DeletedPartition {
	if moreUpToDate(own, all) {
		all.Term, all.End, all.Next = own.Term, own.End, own.Next
	}
	all.Start = max(all.Start, own.Start)
	all.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all.Nodes, own.Nodes))))
	return all
}

// uploadTerm decides on a replica's log, which waits unless ready. It is uploaded in the term that is
// returned, or not at all if that is 0. A minority goes on only if no node is down that may know better.
func uploadTerm(d *controller.DeletedTopic, index int32, own controller.DeletedPartition, waited time.Duration, nodeDown bool) (term uint32, ready bool) {
	all := d.Logs[index]
	enough := len(all.Nodes) >= int(d.Replicas) || waited >= replicasWait && (d.EndKnown(index) || !nodeDown)
	switch {
	case !enough || !covers(all, own):
		return 0, false
	case own.Term < all.Term: // a later leader may have replaced its last entries
		return 0, true
	case own.Next < all.Next: // in case the longest log is dropped
		return uint32(all.Term) + 1, true
	}
	return uint32(all.Term) + 2, true // above a shorter log's upload, and the last leader's
}

// DeletedPass uploads the logs, and deletes them.
func (u *Uploader) DeletedPass(ctx context.Context) {
	wanted, _ := u.deletedLogs()
	if len(wanted) == 0 {
		u.deletions.Reset()
		return
	}
	v := u.Cluster.View()
	if !u.deletions.Due() || !v.State.Published || !u.Guard.Verified(v) {
		return
	}
	var all []deletedLog
	for _, logs := range wanted {
		all = append(all, logs...)
	}
	nodeDown := slices.ContainsFunc(v.Brokers, func(b controller.Broker) bool { return b.State == controller.Fenced })
	err := task.Each(all, parallelPartitions, func(_ int, l deletedLog) error {
		term, ready := uploadTerm(l.topic, l.Index, u.reportOf(l), time.Since(l.Since), nodeDown)
		if !ready {
			return nil
		}
		if head, _ := l.Head(); term > 0 && !head.Refilling { // that has only a part of the backup
			if err := u.uploadDeleted(ctx, v, l, term); err != nil && !errors.Is(err, tierstore.ErrForked) {
				return fmt.Errorf("%s-%d: %w", l.topic.Name, l.Index, err)
			}
		}
		return u.DeletedLogs().Release(l.DeletedLog)
	})
	u.deletions.Note(ctx, err, u.Log, "upload deleted topics")
}

func (u *Uploader) uploadDeleted(ctx context.Context, v *metadata.View, l deletedLog, term uint32) error {
	log, from := l.stopped(), l.Log.Start()
	if err := u.Catalogs.Check(ctx, v.State.Current().ID); err != nil { // an unmounted volume takes uploads too
		return err
	}
	if l.topic.Tiered() {
		found, err := u.Tier.Find(ctx, log.Partition(), catalog.IDsOf(v.State.Incarnations))
		if err != nil {
			return err
		}
		from = max(from, found.Next)
	}
	limit := min(max(u.UploadBytes/parallelPartitions, tierstore.MinObjectBytes), tierstore.MaxObjectBytes)
	if err := u.memory.Acquire(ctx, limit); err != nil {
		return err
	}
	defer u.memory.Release(limit)
	key := backupKey{generation: l.topic.UploadIn, created: l.topic.Logs[l.Index].Created, tiered: l.topic.Tiered()}
	return u.Tier.ExtendBackupIn(ctx, term, log.Partition(), key.identity(), log, from, l.Log.Next(), limit)
}

// AwaitDeletedLogs lets a node that stops upload them. What is left stays on its disk for the next start.
func (u *Uploader) AwaitDeletedLogs(ctx context.Context) error {
	return backoff.Retry(ctx, retry.For(2*replicasWait), func() error {
		if len(u.DeletedLogs().List()) > 0 {
			return errors.New("a deleted topic is not uploaded")
		}
		return nil
	})
}
