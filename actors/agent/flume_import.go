package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/flumelog"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// ImportOptions say what ImportFlume does.
type ImportOptions struct {
	Channel string // empty: every file and spillable channel
	Dir     string // of the store, which is created for the first event
	Store   persistence.Options
	DryRun  bool
	// AcceptLoss skips the damaged parts of Flume's files.
	AcceptLoss bool
	// Progress is told how many bytes of a step are done, of an estimated total. It may be nil.
	Progress func(step string, done, total int64)
}

// ImportResult is what ImportFlume did with one channel, or would do.
type ImportResult struct {
	Channel  string   `json:"channel"`
	DataDirs []string `json:"dataDirs"`
	Events   int      `json:"events"`          // added by this run
	Bytes    int64    `json:"bytes"`           // of their bodies and headers
	Earlier  int      `json:"alreadyImported"` // still in Flume's files, and added by an earlier run
	Damaged  int      `json:"damaged"`         // places that AcceptLoss has skipped
	Notes    []string `json:"notes"`
}

// ErrFlumeDamaged is wrapped when Flume's files are damaged.
var ErrFlumeDamaged = errors.New("damaged Flume channel")

// ImportFlume appends the events in Flume's files to the channels of a, each event once
// however often it runs or is killed. Neither Flume nor the agent may run. With an error it
// returns the results of the channels that are done.
func ImportFlume(ctx context.Context, a *topologies.Agent, o ImportOptions) (results []ImportResult, err error) {
	if a, err = OpenIdentities(o.Dir, nil).byName(a); err != nil {
		return nil, err
	}
	channels, err := channelsToImport(a, o.Channel)
	if err != nil {
		return nil, err
	}
	if o.Progress == nil {
		o.Progress = func(string, int64, int64) {}
	}
	im := &importer{ImportOptions: o, agent: a.Name, identity: a.Identity}
	if storedir.Exists(o.Dir) {
		if err := im.openStore(); err != nil {
			return nil, err
		}
	}
	defer func() {
		if im.store != nil {
			err = errors.Join(err, im.store.Close())
		}
	}()
	for _, c := range channels {
		result, err := im.run(ctx, c)
		if _, damaged := errors.AsType[*flumelog.DamageError](err); damaged {
			err = fmt.Errorf("%w: %w\nFlume's files are unchanged. Restore them from a copy, or pass --accept-loss to import the events that can be read", ErrFlumeDamaged, err)
		}
		if err != nil {
			return results, fmt.Errorf("channel %s: %w", c.Name, err)
		}
		results = append(results, result)
	}
	return results, nil
}

func channelsToImport(a *topologies.Agent, only string) (channels []*topologies.Component, err error) {
	var names []string
	owner := map[string]string{} // of each directory
	for i := range a.Channels {
		c := &a.Channels[i]
		files, ok := flumeFiles(c)
		if !ok {
			continue
		}
		if names = append(names, c.Name); only != "" && c.Name != only {
			continue
		}
		channels = append(channels, c)
		if fingerprint, _ := files.Fingerprint(); fingerprint == "" { // run reports an error
			continue
		}
		for _, dir := range files.DataDirs {
			if other := owner[dir]; other != "" && other != c.Name {
				return nil, fmt.Errorf("channels %s and %s both name %s, and Flume has run only one of them: choose it with --channel", other, c.Name, dir)
			}
			owner[dir] = c.Name
		}
	}
	switch {
	case len(names) == 0:
		return nil, fmt.Errorf("agent %s has no file or spillable memory channel; Flume keeps no other on disk", a.Name)
	case len(channels) == 0:
		return nil, fmt.Errorf("agent %s has no file channel %q; it has %s", a.Name, only, strings.Join(names, ", "))
	}
	return channels, nil
}

type importer struct {
	ImportOptions
	agent    string
	identity topologies.Identity
	store    *persistence.Store // nil while there is none
}

func (im *importer) openStore() (err error) {
	if im.store != nil {
		return nil
	}
	im.store, err = persistence.Open(im.Dir, im.Store)
	if errors.Is(err, persistence.ErrInUse) {
		return fmt.Errorf("%w; stop sluice first", err)
	}
	if err != nil {
		return err
	}
	return BeginIdentities(im.Dir, im.store)
}

// positionKey belongs to the agent, so that a renamed channel does not get the events again.
func (im *importer) positionKey(log string) []byte {
	return persistence.CheckpointKey(im.identity.StateOr(im.agent), "", "", "flume-import/"+log)
}

func (im *importer) position(log string) (value []byte, err error) {
	if im.store != nil {
		value, _, err = im.store.Get(im.positionKey(log))
	}
	return value, err
}

func (im *importer) run(ctx context.Context, c *topologies.Component) (ImportResult, error) {
	files, _ := flumeFiles(c)
	r := ImportResult{Channel: c.Name, DataDirs: files.DataDirs, Notes: []string{}}
	unsure, err := files.CheckStopped()
	if errors.Is(err, flumelog.ErrRunning) {
		err = fmt.Errorf("%w; stop Flume first", err)
	}
	if err != nil {
		return r, err
	}
	if unsure != "" {
		r.note("%s exists: Flume was killed, or runs where this process cannot see it", unsure)
	}
	fingerprint, err := files.Fingerprint()
	if err != nil {
		return r, err
	}
	if fingerprint == "" {
		r.note("there is no log-N file in %s; if Flume has run, check dataDirs, and use Flume's user and working directory", strings.Join(files.DataDirs, ", "))
	}
	backlog, err := flumelog.Open(ctx, files, flumelog.Options{AcceptLoss: im.AcceptLoss, Progress: func(done, total int64) {
		im.Progress("replaying "+c.Name, done, total)
	}})
	if err != nil {
		return r, err
	}
	defer backlog.Close()
	if r.Earlier, err = backlog.Resume(im.position); err != nil {
		return r, err
	}
	if err := im.verify(ctx, backlog, &r); err != nil {
		return r, err
	}
	if now, err := files.Fingerprint(); err != nil || now != fingerprint {
		return r, errors.Join(errors.New("the files changed while they were read; stop Flume first"), err)
	}
	if err := im.load(ctx, c, backlog, &r); err != nil {
		return r, err
	}
	r.Notes, r.Damaged = slices.Insert(r.Notes, 0, backlog.Notes...), backlog.Damaged
	for _, damage := range backlog.Damage {
		r.note("skipped: %v", damage)
	}
	if im.DryRun || fingerprint == "" || files.Drained() {
		return r, nil
	}
	return r, im.writeReceipt(fingerprint, c.Name)
}

// verify reads every event, so that damage is found before the first is stored.
func (im *importer) verify(ctx context.Context, backlog *flumelog.Backlog, r *ImportResult) error {
	step, all := "verifying "+r.Channel, int64(backlog.Len())
	return backlog.Each(ctx, func(e *flumelog.Event) error {
		r.Bytes += int64(e.Size())
		if r.Events++; r.Events%1024 == 0 {
			im.Progress(step, r.Bytes, r.Bytes/int64(r.Events)*all)
		}
		return nil
	})
}

// load stores the backlog in the channel, whatever its capacity.
func (im *importer) load(ctx context.Context, c *topologies.Component, backlog *flumelog.Backlog, r *ImportResult) (err error) {
	if r.Events == 0 {
		return nil
	}
	env := &scope{name: im.agent, identity: im.identity, Env: Env{Log: slog.New(slog.DiscardHandler)}}
	if !im.DryRun {
		if err := im.openStore(); err != nil {
			return err
		}
		env.Store = im.store
	}
	spec := env.newChannelSpec(c.Name, c.Identity)
	if err := (&channelBuilder{env}).fill(c, spec); err != nil {
		return err
	}
	held := int64(r.Events)
	if !im.DryRun {
		if stored, err := im.appendAll(ctx, backlog, spec, r.Bytes); err != nil {
			return fmt.Errorf("stopped after %d of %d events; run the same command again to continue: %w", stored, r.Events, err)
		}
		if held, err = spec.Left(); err != nil {
			return err
		}
	}
	if held > int64(spec.Capacity) {
		r.note("%d events are above the channel's capacity of %d: all are kept, and sources wait until the sinks have made room", held, spec.Capacity)
	}
	return nil
}

// A batch ends at the first of these.
const (
	importBatchBytes  = 512 << 10
	importBatchEvents = 10_000
)

func (im *importer) appendAll(ctx context.Context, backlog *flumelog.Backlog, spec *channel.Spec, total int64) (stored int, err error) {
	var done, flushed int64
	batch := record.NewSlab(importBatchBytes)
	defer func() { batch.Release() }()
	flush := func() error {
		if err := im.write(spec, batch, backlog.Positions()); err != nil {
			return err
		}
		stored, flushed = stored+batch.Len(), done
		batch.Release()
		batch = record.NewSlab(importBatchBytes)
		im.Progress("importing "+spec.Name, done, total)
		return ctx.Err()
	}
	err = backlog.Each(ctx, func(e *flumelog.Event) error {
		batch.Append(e.Body)
		for _, h := range e.Headers {
			batch.SetHeader(batch.Len()-1, string(h.Key), h.Value)
		}
		backlog.Ack(e)
		if done += int64(e.Size()); done-flushed < importBatchBytes && batch.Len() < importBatchEvents {
			return nil
		}
		return flush()
	})
	if err == nil && batch.Len() > 0 {
		err = flush()
	}
	return stored, err
}

// write stores a batch and the positions after it in one transaction.
func (im *importer) write(spec *channel.Spec, batch *record.Slab, positions map[string][]byte) error {
	batch.SetTime(time.Now().UnixMilli())
	events, err := spec.Append(batch)
	if err != nil {
		return err
	}
	defer record.PutBuffer(events.Payload)
	w := &persistence.Write{Appends: []persistence.Append{events}, Strict: true}
	for log, value := range positions {
		w.Sets = append(w.Sets, persistence.KV{Key: im.positionKey(log), Value: value})
	}
	return im.store.Do(w)
}

// writeReceipt needs no fsync: a lost receipt only brings the warning back.
func (im *importer) writeReceipt(fingerprint, channel string) error {
	if err := im.openStore(); err != nil {
		return err
	}
	path := importReceipt(im.Dir, im.identity.StateOr(im.agent), fingerprint)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(channel+"\n"), 0o600)
}

func (r *ImportResult) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}
