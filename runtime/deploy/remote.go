package deploy

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

// Remote supplies the files of a definition from a server. It must be safe for concurrent use.
type Remote interface {
	// Read returns the files as they are now, within a time limit of its own.
	Read(ctx context.Context) ([]File, error)
	// Watch calls changed when the files may have changed, until ctx ends. One
	// that can only be polled returns at once.
	Watch(ctx context.Context, changed func())
	// Deployed tells which files run.
	Deployed(files []File)
}

// remotes returns the running definitions that have a Remote.
func (d *Deployments) remotes() (defs []Definition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.running {
		if r.def.Remote != nil {
			defs = append(defs, r.def)
		}
	}
	return defs
}

// RemoteFiles returns the files that run of the definition called name, if it has a Remote.
// It waits for a deployment in progress.
func (d *Deployments) RemoteFiles(name string) []File {
	d.changing.Lock()
	defer d.changing.Unlock()
	if r, _ := d.get(name); r.def.Remote != nil {
		return r.def.Files
	}
	return nil
}

// followRemotes follows the remote definitions of what runs now, until ctx ends or stop is called.
func (d *Deployments) followRemotes(ctx context.Context, every time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	keep := func(follow func()) {
		all.Go(func() { task.Retry(ctx.Done(), task.Logged(d.log, "remote configuration watcher"), follow) })
	}
	for _, def := range d.remotes() {
		changed := make(chan struct{}, 1)
		keep(func() {
			def.Remote.Watch(ctx, func() { task.Notify(changed) })
		})
		keep(func() { d.followRemote(ctx, def, changed, every) })
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// followRemote deploys each new form of def once. While the server is down, what runs goes on.
func (d *Deployments) followRemote(ctx context.Context, def Definition, changed <-chan struct{}, every time.Duration) {
	poll := time.NewTicker(every)
	defer poll.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-poll.C:
		}
		files, err := def.Remote.Read(ctx)
		if r, runs := d.get(def.Name); ctx.Err() != nil || !runs || r.def.Remote == nil {
			return // stopped, undeployed, or replaced over the API
		}
		switch {
		case err != nil && !failing:
			d.log.Warn("cannot read the configuration; the previous version is still running", "topology", def.Name, "every", every, "err", err)
		case err == nil && failing:
			d.log.Info("the configuration can be read again", "topology", def.Name)
		}
		if failing = err != nil; !failing && !slices.Equal(files, def.Files) {
			d.log.Info("configuration changed", "topology", def.Name)
			def.Files = files
			_, _, _ = d.Deploy(context.WithoutCancel(ctx), def, FromFiles) // its error is kept beside the topology
		}
	}
}

// reloadRemote is Reload for a definition with a Remote.
func (d *Deployments) reloadRemote(ctx context.Context, def Definition) (plan topologies.Plan, err error) {
	if def.Files, err = def.Remote.Read(ctx); err != nil {
		d.log.Warn("cannot read the configuration; the previous version is still running", "topology", def.Name, "err", err)
		return plan, err
	}
	plan, _, err = d.Deploy(ctx, def, FromFiles)
	return plan, err
}
