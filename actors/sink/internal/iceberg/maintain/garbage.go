package maintain

import (
	"context"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// maxCandidates bounds a set to about 10 MB. A later sweep finds those of the sink's files that did not fit.
	maxCandidates = 50_000
	// maxDeleteTime is how long deletions may hold up the next commit.
	maxDeleteTime = 5 * time.Second
	deleteWorkers = 8
	deleteBatch   = 256
)

// garbage is what a Cleaner knows of one table.
type garbage struct {
	uuid    string
	unknown *expiry // its outcome is unknown; nothing is deleted meanwhile
	waiting candidates
	doomed  []string // the locations that are only left to be deleted

	nextSweep, nextWalk time.Time
}

// candidates are files that may be garbage, by their names without a directory. A snapshot that has a file of that
// name needs it, so no other spelling of a scheme, a host or a mount point can make a live file look dead.
type candidates map[string]candidate

type candidate struct {
	location string
	since    time.Time
}

// add makes a file's grace begin again, if it is known.
func (c candidates) add(location string, now time.Time) {
	if _, known := c[path.Base(location)]; known || len(c) < maxCandidates {
		location = strings.Clone(location)
		c[path.Base(location)] = candidate{location, now}
	}
}

// dropNeeded leaves the candidates that may be deleted from t, unless it fails.
func (c candidates) dropNeeded(ctx context.Context, t *catalog.Table) error {
	var pinned strings.Builder
	for name, value := range t.Properties {
		if strings.HasPrefix(name, "sluice.") {
			pinned.WriteString(value + "\n")
		}
	}
	maps.DeleteFunc(c, func(name string, file candidate) bool {
		return !storage.Within(file.location, t.Location) || strings.Contains(pinned.String(), name)
	})
	if len(c) == 0 {
		return nil
	}
	return snapshot.Needed(ctx, t, func(location string) { delete(c, path.Base(location)) })
}

// sweep looks for the sink's own files that no snapshot has.
func (c *Cleaner) sweep(ctx context.Context, t *catalog.Table, now time.Time) error {
	if now.Before(c.nextSweep) {
		return nil
	}
	first := c.nextSweep.IsZero()
	c.nextSweep = now.Add(period.TableGrace.Duration())
	before := c.settledBefore(t, now)
	found := candidates{}
	keepOrphans := func() error {
		if err := found.dropNeeded(ctx, t); err != nil {
			return err
		}
		for _, file := range found {
			if _, known := c.waiting[path.Base(file.location)]; !known {
				c.waiting.add(file.location, now)
			}
		}
		clear(found)
		return nil
	}
	for _, dir := range []string{t.Location + "/data", t.Location + "/metadata"} {
		err := t.Files.List(ctx, dir, func(name string) error {
			created, own := c.Namer.Time(name)
			if !own {
				created, own = storage.TempTime(name)
			}
			if own && created.Before(before) {
				found.add(dir+"/"+name, now)
			}
			if len(found) == maxCandidates {
				return keepOrphans()
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := keepOrphans(); err != nil {
		return err
	}
	// Otherwise the next comes early: what the last run of the sink has left was too young, or not all have fitted.
	if !first && len(c.waiting) < maxCandidates {
		c.nextSweep = now.Add(period.TableSweep.Duration())
	}
	period.TableSweep.Fired()
	return nil
}

// settledBefore returns a time before which no file can belong to a commit that may still arrive: such a commit
// would conflict with the sink's newest snapshot. Other writers' snapshots do not count, since their clocks may be ahead.
func (c *Cleaner) settledBefore(t *catalog.Table, now time.Time) time.Time {
	limit := now.Add(-period.TableGrace.Duration())
	for s := range t.Ancestors(t.Head()) {
		if created, own := c.Namer.Time(s.ManifestList); own {
			return time.UnixMilli(min(created.UnixMilli(), limit.UnixMilli()))
		}
	}
	return time.Time{}
}

// condemn decides on the candidates whose grace is over. It reads every manifest, and so runs once in a grace.
func (c *Cleaner) condemn(ctx context.Context, t *catalog.Table, now time.Time) (*catalog.Table, error) {
	if now.Before(c.nextWalk) || len(c.doomed) > 0 {
		return t, nil
	}
	grace := period.TableGrace.Duration()
	isRipe := func(_ string, file candidate) bool { return now.Sub(file.since) >= grace }
	ripe, oldest := candidates{}, now
	for name, file := range c.waiting {
		if isRipe(name, file) {
			ripe[name] = file
		} else if file.since.Before(oldest) {
			oldest = file.since
		}
	}
	if len(ripe) == 0 {
		c.nextWalk = oldest.Add(grace)
		return t, nil
	}
	c.nextWalk = now.Add(grace)
	t, err := c.reload(ctx, t)
	if err != nil || !collectable(t) {
		return t, err
	}
	if err := ripe.dropNeeded(ctx, t); err != nil {
		return t, err
	}
	maps.DeleteFunc(c.waiting, isRipe)
	for _, file := range ripe {
		c.doomed = append(c.doomed, file.location)
	}
	period.TableGrace.FiredIf(len(ripe) > 0)
	return t, nil
}

// delete gives up a batch that fails, since one file may fail forever. A sweep finds the sink's own again.
func (c *Cleaner) delete(ctx context.Context, t *catalog.Table) error {
	for began := time.Now(); len(c.doomed) > 0 && time.Since(began) < maxDeleteTime; {
		batch := c.doomed[:min(len(c.doomed), deleteBatch)]
		c.doomed = c.doomed[len(batch):]
		if err := task.All(batch, deleteWorkers, func(location string) error { return t.Files.Delete(ctx, location) }); err != nil {
			return err
		}
		c.Log.Debug("files deleted", "table", t.Name, "count", len(batch))
	}
	return nil
}
