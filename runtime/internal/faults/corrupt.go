package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// commitWait is how long a follower gets to store a record, and to learn that it is committed.
const commitWait = callTimeout / 4

// Records finds and corrupts the records that one node stores.
type Records struct {
	Store   *persistence.Store
	Disk    *SlowDisk
	Replica func(partition.ID) (partition.Ref, error)
}

// Copy is what one node holds of a record.
type Copy struct {
	Replica bool `json:"replica"` // the node has a replica of the partition
	Leader  bool `json:"leader"`
	// Offset is the one asked for, or else that of the replica's newest committed record.
	Offset int64 `json:"offset"`
	// Problem says why the node has no intact copy, and is empty if it has one.
	Problem string `json:"problem,omitempty"`
}

// find verifies the node's copy of a record.
func (r *Records) find(want chaos.Record) (Copy, *persistence.Log) {
	ref, err := r.Replica(partition.ID{Topic: want.Topic, Index: want.Partition})
	var log *persistence.Log
	if err == nil {
		log = r.Store.FindLog(partition.LogName(ref.TopicID(), want.Partition))
	}
	if log == nil {
		return Copy{Problem: "it has no replica of that partition"}, nil
	}
	end := func() record.Offset { return min(ref.HighWatermark(), log.Next()) }
	offset := end() - 1
	if want.Offset != nil {
		offset = record.Offset(*want.Offset)
	}
	for until := time.Now().Add(commitWait); offset >= end() && time.Now().Before(until); {
		time.Sleep(10 * time.Millisecond)
	}
	c := Copy{Replica: true, Leader: ref.Leading(), Offset: int64(offset)}
	switch start, end := ref.LocalStart(), end(); {
	case start >= end:
		c.Problem = "its replica has no committed records"
	case offset < start || offset >= end:
		c.Problem = fmt.Sprintf("its replica has the committed offsets %d to %d", start, end-1)
	default:
		if _, _, err := log.Scrub(offset, offset+1, 1); err != nil {
			c.Problem = err.Error()
		}
	}
	return c, log
}

// Corrupt is the Injector of corrupt-record. Cluster has made sure of another copy.
func (r *Records) Corrupt(f chaos.Fault) (heal func(), err error) {
	if r.Disk.holdsWrites() {
		return nil, fmt.Errorf("%w: corrupt-record has to write, and a disk fault holds the node's writes up; inject it before that fault or after it", ErrConflict)
	}
	c, log := r.find(*f.Record)
	if c.Problem != "" {
		return nil, fmt.Errorf("%w: cannot corrupt %s: %s", ErrInvalid, f.Record, c.Problem)
	}
	return nil, log.Corrupt(record.Offset(c.Offset))
}

// aim fills in the node and the offset of a corrupt-record. Unless the fault accepts the loss,
// it refuses to leave the record without an intact copy on a node that answers.
func (c *Cluster) aim(ctx context.Context, as httpauth.Caller, f chaos.Fault) (chaos.Fault, error) {
	f, err := withNames(f, c.Peers)
	if err != nil {
		return f, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	want := *f.Record
	f.Record = &want
	find := func() []peerhttp.Reply[Copy] {
		return method[chaos.Record, Copy]{CopyPath, c.Local.Copy}.call(ctx, c.Peers, as, c.Peers.Members(), want)
	}
	copies := find()
	if !slices.ContainsFunc(copies, func(r peerhttp.Reply[Copy]) bool { return r.Value.Replica }) {
		return f, fmt.Errorf("%w: no node that answers has partition %d of topic %s; see sluice topic list", ErrInvalid, want.Partition, want.Topic)
	}
	if len(f.Nodes) == 0 {
		leader := slices.IndexFunc(copies, func(r peerhttp.Reply[Copy]) bool { return r.Value.Leader })
		if leader < 0 {
			return f, fmt.Errorf("%w: %s-%d has no leader now; name a node", ErrConflict, want.Topic, want.Partition)
		}
		f.Nodes = []string{copies[leader].Node.Name}
	}
	if want.Offset == nil {
		for _, r := range copies {
			if slices.Contains(f.Nodes, r.Node.Name) && r.Value.Offset >= 0 && r.Value.Replica && (want.Offset == nil || r.Value.Offset < *want.Offset) {
				want.Offset = &r.Value.Offset
			}
		}
		copies = find()
	}
	return f, checkCopies(f, copies)
}

func checkCopies(f chaos.Fault, copies []peerhttp.Reply[Copy]) error {
	var refusals []error
	survives := f.AcceptLoss
	for _, r := range copies {
		switch target := slices.Contains(f.Nodes, r.Node.Name); {
		case !target:
			survives = survives || r.Err == nil && r.Value.Problem == ""
		case r.Err != nil:
			refusals = append(refusals, r.Err)
		case r.Value.Problem != "":
			refusals = append(refusals, fmt.Errorf("%w: cannot corrupt %s on %s: %s", ErrInvalid, f.Record, r.Node.Name, r.Value.Problem))
		}
	}
	if len(refusals) == 0 && !survives {
		return fmt.Errorf("%w: no node but %s has an intact copy of %s, so its whole batch would be lost for good; add --accept-loss (acceptLoss) to destroy it",
			ErrConflict, strings.Join(f.Nodes, ", "), f.Record)
	}
	return errors.Join(refusals...)
}
