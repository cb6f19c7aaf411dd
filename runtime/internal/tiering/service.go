// Package tiering runs tiered storage on a node: it uploads the partitions that the node leads and,
// on the controller, keeps the catalog and purges deleted topics. It also restores a cluster from the store.
// Package tiered has the format and the steps for one partition.
package tiering

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Options are what a Service needs of its node.
type Options struct {
	tiered.Options
	// Interval is how far the store may fall behind records and group offsets.
	Interval time.Duration
	// ScrubInterval and ScrubRate are as in scrub.Options; an interval of 0: no scrub.
	ScrubInterval time.Duration
	ScrubRate     int64
	// UploadBytes bounds the memory of uploads.
	UploadBytes int64
	Disk        *persistence.Store
	Tree        *supervise.Tree
	// Broker returns nil until the node has one.
	Broker func() *broker.Broker
	// Client connects to the node's own cluster.
	Client func(...kgo.Opt) (*kgo.Client, error)
	// Keys returns the operator's keys, or nil.
	Keys func() (*encryption.Keyring, error)
}

// env is what the parts of a Service share.
type env struct {
	Options
	tier *tiered.Tier
	// writable is the incarnation that this node may change, and verified the one whose catalog it has seen.
	writable, verified atomic.Uint64
}

func (e *env) controller() controller.Ref { return e.Broker().Controller() }

func (e *env) isController() bool { return e.controller().Image().Controller == e.Broker().Node() }

// Service is a node's tiered storage.
type Service struct {
	*env
	store    *watchedStore
	uploader atomic.Pointer[uploader]
	keeper   atomic.Pointer[keeper]
	scrubber atomic.Pointer[scrub.Scrubber]
	restore  restoreProgress
}

// New returns a Service that does nothing before Start.
func New(o Options) *Service {
	store := &watchedStore{Store: o.Store}
	o.Store = store
	return &Service{env: &env{Options: o, tier: tiered.New(o.Options)}, store: store}
}

// Tier is what partitions read through; nil for a nil Service.
func (s *Service) Tier() *tiered.Tier {
	if s == nil {
		return nil
	}
	return s.tier
}

// Start starts the actor "tier", once the broker has the cluster's metadata. It returns what stops it, or nil.
func (s *Service) Start() (stop func()) {
	if s == nil {
		return nil
	}
	actor := service.New("tier", s.run)
	if err := actor.Start(s.Tree, nil); err != nil {
		s.Log.Error("cannot start tiered storage", "err", err)
	}
	return func() {
		actor.Cancel()
		s.tier.Close()
		actor.Stop()
	}
}

func (s *Service) run(run *service.Run) {
	s.store.run.Store(run)
	u, k := newUploader(s.env, run), newKeeper(s.env, run)
	s.uploader.Store(u)
	s.keeper.Store(k)
	run.Start(func() { s.repeat(run, func() { k.pass(run.Ctx) }) })
	var configured *controller.Image
	s.repeat(run, func() {
		if image := s.controller().Image(); image != configured {
			configured = image
			s.tier.Configure(s.settings(image))
		}
		if configured.Enabled(controller.FeatureTiering) {
			u.pass()
		}
	})
}

// repeat calls pass until the run ends.
func (s *Service) repeat(run *service.Run, pass func()) {
	tick := time.NewTicker(min(s.Interval/10, 500*time.Millisecond))
	defer tick.Stop()
	for run.Proceed() {
		pass()
		select {
		case <-tick.C:
		case <-run.Ctx.Done():
		}
	}
}

func (e *env) settings(image *controller.Image) tiered.Settings {
	b := e.Broker()
	self := controller.Resource{Kind: controller.BrokerResource, Name: strconv.Itoa(int(b.Node()))}
	number := func(name string) int64 {
		c, _ := configs.Broker.Find(name)
		n, _ := strconv.ParseInt(strings.TrimSpace(image.Values(self, c, b.Node(), b.Settings().Configs)[0].Text), 10, 64) // checked when it was set
		return n
	}
	millis := func(name string) time.Duration {
		return time.Duration(min(number(name), math.MaxInt32)) * time.Millisecond
	}
	return tiered.Settings{
		Incarnations: usable(stateOf(image).Incarnations),
		CopyRate:     number("remote.log.manager.copy.max.bytes.per.second"), FetchRate: number("remote.log.manager.fetch.max.bytes.per.second"),
		FetchWait: millis("remote.fetch.max.wait.ms"), LookupTimeout: millis("remote.list.offsets.request.timeout.ms"),
	}
}

// TierStatus is the state of a node's tiered storage. Counters begin with the process.
type TierStatus struct {
	Requests        int64 `json:"requests"`
	Errors          int64 `json:"errors"`
	UploadedBytes   int64 `json:"uploadedBytes"`
	DownloadedBytes int64 `json:"downloadedBytes"`
	CachedBytes     int64 `json:"cachedBytes"`
	// LagSeconds is the longest that a partition has had records to upload without uploading any.
	LagSeconds float64 `json:"lagSeconds"`
	// Failing counts the partitions, and the catalog, whose last change in the store has failed.
	Failing int `json:"failing"`
	// Unreadable says that objects are missing, or that a read has failed within the last minute.
	Unreadable bool     `json:"unreadable"`
	Warnings   []string `json:"warnings,omitempty"`
	// RestoreDone and RestoreTotal count the partitions of a restore that runs on this node.
	RestoreDone  int64 `json:"restoreDone,omitempty"`
	RestoreTotal int64 `json:"restoreTotal,omitempty"`
}

// Status is nil for a nil Service.
func (s *Service) Status() *TierStatus {
	if s == nil {
		return nil
	}
	t := s.tier
	status := &TierStatus{
		Requests: t.Requests.Load(), Errors: t.Errors.Load(), UploadedBytes: t.UploadedBytes.Load(), DownloadedBytes: t.DownloadedBytes.Load(),
		CachedBytes: t.CachedBytes(), RestoreDone: s.restore.done.Load(), RestoreTotal: s.restore.total.Load(),
	}
	if err := t.ReadFailure(); err != nil {
		status.Unreadable = true
		status.warn("cannot read %v", err)
	}
	if scrubber := s.scrubber.Load(); scrubber != nil {
		describeDamage(status, scrubber.Damaged())
	}
	if k := s.keeper.Load(); k != nil {
		k.describe(status)
		s.uploader.Load().describe(status)
	}
	return status
}

func (s *TierStatus) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

var retryBackoff = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// retry is the backoff of a step that is repeated. Other goroutines may only call err.
type retry struct {
	work     *supervise.Work // pending while the step fails
	failures int
	at       time.Time
	last     atomic.Pointer[error]
}

func (r *retry) due() bool { return r.at.IsZero() || time.Now().After(r.at) }

func (r *retry) err() error {
	if err := r.last.Load(); err != nil {
		return *err
	}
	return nil
}

// note records a result, and logs the first of a series of failures.
func (r *retry) note(ctx context.Context, err error, log *slog.Logger, what string) {
	switch {
	case err == nil:
		r.reset()
	case ctx.Err() == nil:
		r.work.Attempted(err)
		if r.last.Swap(&err) == nil {
			log.Warn("tiered storage fails; retrying", "step", what, "err", err)
		}
		r.at = time.Now().Add(retryBackoff.Delay(r.failures))
		r.failures++
	}
}

func (r *retry) reset() {
	r.failures, r.at = 0, time.Time{}
	r.last.Store(nil)
	r.work.Done()
}
