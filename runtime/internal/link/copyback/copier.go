// Package copyback copies the committed records of promoted topics to their link's source, exactly
// once and without transactions, whose markers would shift the offsets there.
//
// The Copier writes as an idempotent producer whose id is stored, and whose sequence numbers follow
// from the offsets. So the source refuses what a stale copier repeats, and its log shows which records
// are copies. The type checkpoint has the invariant. It knows only the interfaces of log.go;
// copyBack joins it to a link for the continuous copy (Loop) and for a rollback (Preview, Drain).
package copyback

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// A paced copier that keeps up saves about saveRate bytes a second, at intervals within these bounds.
	saveRate                = 8 << 10
	saveEvery, saveEveryMax = 5 * time.Second, 30 * time.Second
	// saveMovedEvery is for positions that need no save. It bounds what a resume may have to read.
	saveMovedEvery = time.Minute
	// checkEvery saves round trips during a backlog, when each acknowledgement tells the source's end.
	checkEvery = 500 * time.Millisecond
	// scansAtOnce bounds the partitions that are scanned concurrently.
	scansAtOnce = 8
)

var errReplaced = errors.New("another copier has changed the checkpoint")

// Options are those of a Copier.
type Options struct {
	Local  Log
	Source Source
	Store  Store
	// Generation changes when this cluster is restored.
	Generation string
	// ReserveKeys returns the memory for a comparison of keys.
	ReserveKeys func() (bytes int, release func())
	// Force goes on after a DivergedError.
	Force bool
	// Paced lets records wait for some seconds rather than save checkpoints all the time.
	Paced bool
}

// Copier copies a set of partitions, of which each fails and retries alone. It belongs to one
// goroutine. Several copiers may work on the same partitions without harm.
type Copier struct {
	options    Options
	partitions []*partitionCopy
	byID       map[partition.ID]*partitionCopy
	rounds     int
	comparing  *comparison // may be nil

	nextCheck, nextSave, nextMovedSave time.Time
}

// New returns a copier without partitions.
func New(o Options) *Copier {
	return &Copier{options: o, nextMovedSave: time.Now().Add(saveMovedEvery)}
}

// Assign replaces the set of partitions.
func (c *Copier) Assign(partitions []Partition) {
	known := c.byID
	c.partitions, c.byID = nil, map[partition.ID]*partitionCopy{}
	for _, described := range partitions {
		p := known[described.ID]
		if p == nil || p.Partition != described {
			p = &partitionCopy{Partition: described, local: c.options.Local, source: c.options.Source}
		}
		c.partitions = append(c.partitions, p)
		c.byID[p.ID] = p
	}
}

// Progress returns the zero value for a partition that is not assigned.
func (c *Copier) Progress(id partition.ID) Progress {
	p := c.byID[id]
	if p == nil {
		return Progress{}
	}
	progress := p.progress()
	if c.isComparing(p) && p.resumed { // this attempt has not failed so far
		progress.Err = nil
	}
	return progress
}

// Progress returns the state of the copy when s was saved.
func (s Stored) Progress() Progress {
	var p partitionCopy
	if err := json.Unmarshal(s.Value, &p.checkpoint); err != nil {
		return Progress{Err: err}
	}
	return p.progress()
}

func (c *Copier) those(wanted func(*partitionCopy) bool) []*partitionCopy {
	return slices.DeleteFunc(slices.Clone(c.partitions), func(p *partitionCopy) bool { return !wanted(p) })
}

// Check finds where both logs of each partition end, and how far its copy is. It writes nothing.
func (c *Copier) Check(ctx context.Context) {
	due := c.those(func(p *partitionCopy) bool { return !time.Now().Before(p.retryAt) })
	var ids []partition.ID
	for _, p := range due {
		ids = append(ids, p.ID)
	}
	// In this order the source has no copy of a record beyond the local end.
	sourceEnds, sourceErr := c.options.Source.Ends(ctx, ids)
	asked := time.Now()
	localEnds, localErr := c.options.Local.Ends(ctx, ids)
	_ = task.Each(due, scansAtOnce, func(_ int, p *partitionCopy) error {
		sourceEnd, atSource := sourceEnds[p.ID]
		localEnd, here := localEnds[p.ID]
		if here {
			p.end = localEnd
		}
		if !atSource || !here {
			p.fail(cmp.Or(sourceErr, localErr))
		} else if err := c.locate(ctx, p, sourceEnd); err != nil {
			p.fail(err)
		} else if p.position().Local >= p.end && !p.Suspect {
			p.caughtUp = asked
			p.succeed()
		} else if p.WatchOnly {
			p.succeed()
		}
		return nil
	})
}

func (c *Copier) locate(ctx context.Context, p *partitionCopy, sourceEnd int64) error {
	stored := c.options.Store.Load(p.ID)
	if p.resumed && p.version == stored.Version && p.position().Source == sourceEnd {
		return nil
	}
	if was, ok := errors.AsType[*DivergedError](p.err); ok && p.version == stored.Version && was.Copied < min(was.End, sourceEnd) {
		return &DivergedError{was.Copied, sourceEnd}
	}
	return p.resume(ctx, stored, sourceEnd, c.options)
}

// Round checks the partitions, and copies about readBytes. It returns the bytes that it
// has sent, and whether another round has work at once.
func (c *Copier) Round(ctx context.Context, readBytes int) (sent int, more bool) {
	if !time.Now().Before(c.nextCheck) {
		c.Check(ctx)
		c.nextCheck = time.Now().Add(checkEvery)
	}
	began := time.Now()
	maySave := !c.options.Paced || !began.Before(c.nextSave)
	behind := c.those(func(p *partitionCopy) bool { return isBehind(p) && !c.isComparing(p) && (maySave || !p.deferred) })
	if c.rounds++; len(behind) > 0 {
		first := c.rounds % len(behind) // the first ones may fill the answer
		behind = slices.Concat(behind[first:], behind[:first])
		var from []At
		for _, p := range behind {
			from = append(from, At{p.ID, p.position().Local})
		}
		for i, chunk := range c.options.Local.Read(ctx, from, readBytes, Committed) {
			behind[i].deferred = false
			behind[i].take(chunk, began, maySave)
		}
	}
	queued := slices.ContainsFunc(behind, hasQueue)
	sent = c.send(ctx, maySave)
	backlog := queued && slices.ContainsFunc(behind, func(p *partitionCopy) bool { return isBehind(p) && !p.deferred })
	if !backlog {
		c.nextCheck = time.Time{}
	}
	return sent, c.deleteMissedKeys(ctx) || backlog
}

func isBehind(p *partitionCopy) bool { return p.resumed && !p.WatchOnly && p.position().Local < p.end }

func hasQueue(p *partitionCopy) bool { return len(p.queue) > 0 }

// send saves the checkpoints that are due, and then empties the queues.
func (c *Copier) send(ctx context.Context, maySave bool) (sent int) {
	c.assignProducers(ctx)
	saveMoved := maySave && !time.Now().Before(c.nextMovedSave)
	if saveMoved {
		c.nextMovedSave = time.Now().Add(saveMovedEvery)
	}
	size := c.save(ctx, c.those(func(p *partitionCopy) bool {
		return p.mustSave && hasQueue(p) || p.wantsSave && maySave || p.moved && saveMoved
	}))
	if maySave && size > 0 { // the saves of one partition's backlog must not defer the others for ever
		c.nextSave = time.Now().Add(min(max(time.Duration(size)*time.Second/saveRate, saveEvery), saveEveryMax))
	}
	c.confirm(ctx)
	for queued := c.those(hasQueue); len(queued) > 0; queued = c.those(hasQueue) {
		batches := map[partition.ID]record.Batch{}
		for _, p := range queued {
			b := p.queue[0].batch
			if b == nil {
				p.dequeue()
				continue
			}
			stamp(b, p.Producer, p.Epoch, p.sequence(p.position().Source))
			batches[p.ID] = b
			sent += len(b)
		}
		for id, ack := range c.options.Source.Write(ctx, batches) {
			c.byID[id].acknowledge(ack)
		}
	}
	return sent
}

// assignProducers gives one new id to all that need one. So no partition gets an id a second time.
func (c *Copier) assignProducers(ctx context.Context) {
	lacking := c.those(func(p *partitionCopy) bool { return hasQueue(p) && p.Producer == noProducer })
	if len(lacking) == 0 {
		return
	}
	id, err := c.options.Source.NewProducer(ctx)
	for _, p := range lacking {
		if err != nil {
			p.fail(err)
		} else {
			p.Producer, p.mustSave = id, true
		}
	}
}

// confirm stops a stale copier. The source alone would not, once it has forgotten the producer.
func (c *Copier) confirm(ctx context.Context) {
	queued := c.those(hasQueue)
	if len(queued) == 0 {
		return
	}
	err := c.options.Store.Confirm(ctx)
	for _, p := range queued {
		if err != nil || c.options.Store.Load(p.ID).Version != p.version {
			p.fail(cmp.Or(err, errReplaced))
		}
	}
}

// Save stores the progress that a later copier would otherwise have to find out again.
func (c *Copier) Save(ctx context.Context) {
	c.save(ctx, c.those(func(p *partitionCopy) bool { return p.moved || p.wantsSave || p.mustSave && p.Late.Count > 0 }))
}

func (c *Copier) save(ctx context.Context, partitions []*partitionCopy) (size int) {
	if len(partitions) == 0 {
		return 0
	}
	changes := map[partition.ID]Stored{}
	for _, p := range partitions {
		value, _ := json.Marshal(p.checkpoint) // it has only numbers and a string
		changes[p.ID] = Stored{value, p.version}
		size += len(value)
	}
	err := c.options.Store.Save(ctx, changes)
	for _, p := range partitions {
		p.mustSave, p.wantsSave, p.moved = false, false, false
		if stored := c.options.Store.Load(p.ID); err == nil && bytes.Equal(stored.Value, changes[p.ID].Value) {
			p.version = stored.Version
		} else {
			p.fail(cmp.Or(err, errReplaced))
		}
	}
	return size
}
