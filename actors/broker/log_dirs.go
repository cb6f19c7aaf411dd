package broker

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	logDirsEvery        = time.Second
	cordonReportTimeout = 10 * time.Second
	maxPreferredDirs    = 10_000
)

// LogDirs carries out what operators ask of this node's disks: moves, cordons, drains and removals.
type LogDirs struct {
	env     *nodeEnv
	catalog *Catalog
	loop    *loop

	mu sync.Mutex // also held during a move, so that an earlier request never overrides a later one
	// preferred has the directories of replicas that are not here yet. As in Kafka, it is not stored.
	preferred map[partition.ID]string
}

// Paths returns the node's directories, the main one first.
func (d *LogDirs) Paths() (paths []string) {
	for _, disk := range d.env.Store.Disks() {
		paths = append(paths, disk.Dir)
	}
	return paths
}

// Drain is persistence.Store.DrainDisk.
func (d *LogDirs) Drain(dir string, drain bool) error { return d.env.Store.DrainDisk(dir, drain) }

// Remove is persistence.Store.RemoveDisk.
func (d *LogDirs) Remove(dir string) error { return d.env.Store.RemoveDisk(dir) }

// Replace is persistence.Store.ReplaceDisk.
func (d *LogDirs) Replace(dir string) error { return d.env.Store.ReplaceDisk(dir) }

// Move starts to move replicas to dir, in place of any earlier move. It returns an error of
// AlterReplicaLogDirs, or nil, for each. A replica that is not here goes to dir once it is.
func (d *LogDirs) Move(dir string, ids []partition.ID) []error {
	if err := d.checkDestination(dir); err != nil {
		return slices.Repeat([]error{err}, len(ids))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	errs := make([]error, len(ids))
	for i, id := range ids {
		log, err := d.findLog(id)
		if err == nil {
			err = d.moveLog(id, log, dir)
		} else {
			d.prefer(id, dir)
		}
		errs[i] = err
	}
	return errs
}

func (d *LogDirs) checkDestination(dir string) error {
	for _, disk := range d.env.Store.Disks() {
		switch {
		case disk.Dir != dir:
		case disk.Offline != "", disk.ReadOnly:
			return kerr.KafkaStorageError
		case disk.Cordoned, disk.Draining:
			return kerr.InvalidReplicaAssignment
		default:
			return nil
		}
	}
	return kerr.LogDirNotFound
}

func (d *LogDirs) findLog(id partition.ID) (*persistence.Log, error) {
	t, _ := d.catalog.described(id)
	if t == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	if log := d.env.Store.FindLog(partition.LogName(t.ID, id.Index)); log != nil {
		return log, nil
	}
	return nil, kerr.ReplicaNotAvailable
}

// moveLog logs the cause of a failure, for which Kafka's response has no field.
func (d *LogDirs) moveLog(id partition.ID, log *persistence.Log, dir string) error {
	delete(d.preferred, id)
	if err := d.env.Store.MoveLog(log, dir); err != nil {
		d.env.Log.Warn("cannot move a replica to another directory", "partition", id, "dir", dir, "err", err)
		return kerr.KafkaStorageError
	}
	return nil
}

func (d *LogDirs) prefer(id partition.ID, dir string) {
	if controller.CheckName(id.Topic) != nil {
		return
	}
	if len(d.preferred) >= maxPreferredDirs {
		clear(d.preferred) // kafka-reassign-partitions repeats the requests that still matter
	}
	d.preferred[id] = dir
}

func (d *LogDirs) moveArrivals() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, dir := range d.preferred {
		if log, err := d.findLog(id); err == nil {
			_ = d.moveLog(id, log, dir) // it has logged the error
		}
	}
}

// configure hands the store its broker configs. Placement calls it before it creates logs.
func (d *LogDirs) configure() {
	var cordoned []string
	if entries := d.cordonEntries(); len(entries) > 0 {
		cordoned = logdirs.Cordoned(entries, d.Paths())
	}
	d.env.Store.CordonDisks(cordoned)
	d.env.Store.SetMoveRate(moveRate(d.catalog.liveConfig("replica.alter.log.dirs.io.max.bytes.per.second")))
	d.loop.nudge()
}

// moveRate converts Kafka's throttle, in which 0 is the lowest rate, to the store's, in which it is none.
func moveRate(config string) int64 {
	bytes, err := strconv.ParseInt(strings.TrimSpace(config), 10, 64)
	if err != nil || bytes == math.MaxInt64 {
		return 0
	}
	return max(bytes, 1)
}

func (d *LogDirs) cordonEntries() []string {
	return configs.Members(d.catalog.liveConfig(logdirs.CordonConfig))
}

// allCordoned reports whether the cordon covers every directory that could take a replica.
func (d *LogDirs) allCordoned() bool {
	entries := d.cordonEntries()
	if len(entries) == 0 {
		return false
	}
	var usable []string
	for _, disk := range d.env.Store.Disks() {
		if disk.Offline == "" && !disk.ReadOnly && !disk.Draining {
			usable = append(usable, disk.Dir)
		}
	}
	return len(logdirs.Cordoned(entries, usable)) == len(usable)
}

func (d *LogDirs) run(r *supervise.Run) {
	ctx, failing := r.Ctx, false
	d.loop.every(ctx, logDirsEvery, func() {
		d.moveArrivals()
		limited, cancel := context.WithTimeout(ctx, cordonReportTimeout)
		defer cancel()
		err := d.catalog.Controller().ReportCordon(limited, d.allCordoned())
		if err != nil && !failing && ctx.Err() == nil {
			d.env.Log.Warn("cannot tell the controller whether all log directories are cordoned; retrying", "err", err)
		}
		failing = err != nil
	})
}

// LogDir is one of the node's directories with what it holds.
type LogDir struct {
	persistence.DiskInfo
	Replicas []LogDirReplica // by topic and partition
}

// LogDirReplica is the part of a replica in one directory.
type LogDirReplica struct {
	logdirs.Share
	ID      partition.ID
	Offline bool // because of this disk or another
}

// Describe returns the directories, the main one first, with the wanted replicas; nil wants all.
// It waits for no data disk.
func (d *LogDirs) Describe(wanted func(partition.ID) bool) (dirs []LogDir) {
	byDir := map[string][]LogDirReplica{}
	for _, t := range d.catalog.image().Topics() {
		for index := range t.Partitions {
			id := partition.ID{Topic: t.Name, Index: int32(index)}
			if wanted != nil && !wanted(id) {
				continue
			}
			replica := d.locate(id)
			for dir, share := range replica.Shares() {
				byDir[dir] = append(byDir[dir], LogDirReplica{Share: share, ID: id, Offline: replica.Home == ""})
			}
		}
	}
	for _, disk := range d.env.Store.Disks() {
		dirs = append(dirs, LogDir{DiskInfo: disk, Replicas: byDir[disk.Dir]})
	}
	return dirs
}

// locate also finds the segments of a replica that does not run: they still occupy their disk.
func (d *LogDirs) locate(id partition.ID) (replica logdirs.Replica) {
	log, err := d.findLog(id)
	if err != nil {
		return replica
	}
	at := log.Location()
	replica.Segments = at.Bytes
	if log.Offline() == nil {
		replica.Home, replica.Moving = at.Dir, at.Moving
	}
	if ref, err := d.catalog.Partition(id); err == nil {
		replica.Bytes, replica.Offsets = ref.DiskBytes(), int64(ref.LogEnd()-ref.LogStart())
	}
	return replica
}
