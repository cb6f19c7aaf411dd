// Package balance carries out sluice cluster balance: it measures the nodes, has package planner
// choose the moves, and starts them a few at a time.
//
// A balance is a job in the cluster's metadata, which the node that is the controller advances. So it
// outlives the command and the controller. Its throttle is stored with it and ends with it.
package balance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Env connects a Service to its node.
type Env struct {
	// Broker fails while the node starts, and if it has none.
	Broker func() (*broker.Broker, error)
	Store  *persistence.Store
	Peers  *peerhttp.Network
	Log    *slog.Logger
}

// Service is a node's part in balancing. It is safe for concurrent use. A nil Service
// answers with ErrUnsupported.
type Service struct {
	env     Env
	history *history
}

// New returns a service. The caller runs its loops, Sample and Run.
func New(env Env) *Service { return &Service{env: env, history: newHistory(time.Now())} }

func (s *Service) broker() (*broker.Broker, error) {
	if s == nil {
		return nil, fmt.Errorf("%w: this node does not measure them", ErrUnsupported)
	}
	return s.env.Broker()
}

// prepare checks a request, and returns a broker with current metadata.
func (s *Service) prepare(ctx context.Context, options admin.BalanceOptions) (*broker.Broker, error) {
	b, err := s.broker()
	if err := cmp.Or(checkOptions(options), err); err != nil {
		return nil, err
	}
	if err := b.Catalog.Controller().CatchUp(ctx); err != nil {
		return nil, err
	}
	return b, nil
}

// Plan changes nothing.
func (s *Service) Plan(ctx context.Context, options admin.BalanceOptions) (admin.BalancePlan, error) {
	b, err := s.prepare(ctx, options)
	if err != nil {
		return admin.BalancePlan{}, err
	}
	p, err := s.plan(ctx, b, optionsOr(options, defaults).TolerancePercent)
	return p.BalancePlan, err
}

// Start begins a balance, or gives the running one these options.
func (s *Service) Start(ctx context.Context, options admin.BalanceOptions) (started admin.BalanceStarted, err error) {
	b, err := s.prepare(ctx, options)
	if err != nil {
		return started, err
	}
	err = update(ctx, b, func(j *job, v view) (bool, error) {
		if j.Cancelling {
			return false, fmt.Errorf("%w: the last balance is being cancelled; try again in a moment", ErrRefused)
		}
		if j.State == admin.BalanceRunning {
			j.rejoin(options, v)
			started = admin.BalanceStarted{Status: j.status(v)}
			return true, nil
		}
		*j = job{BalanceProgress: admin.BalanceProgress{Number: j.Number + 1, State: admin.BalanceRunning, Started: time.Now().UTC(), Options: optionsOr(options, defaults)}}
		p, err := s.plan(ctx, b, j.Options.TolerancePercent)
		if err != nil {
			return false, err
		}
		j.adopt(p)
		started = admin.BalanceStarted{Plan: &p.BalancePlan, Status: j.status(v)}
		return j.State == admin.BalanceRunning || j.Number > 1, nil // a first balance with nothing to move leaves no record
	})
	return started, err
}

// Status describes the running or last balance.
func (s *Service) Status() (admin.BalanceStatus, error) {
	b, err := s.broker()
	if err != nil {
		return admin.BalanceStatus{}, err
	}
	j, err := loadJob(b.Catalog.Controller().Image())
	if err != nil {
		return admin.BalanceStatus{}, err
	}
	return j.status(newView(b, b.Catalog.Controller().Image())), nil
}

// Cancel has a running balance take back its moves in progress, and end. It returns the status before that.
func (s *Service) Cancel(ctx context.Context) (admin.BalanceStatus, error) {
	return s.changeRunning(ctx, func(j *job) { j.Cancelling, j.Reason = true, "an operator has cancelled it" })
}

// UseClusterThrottle ends the throttle that a running balance has of its own.
func (s *Service) UseClusterThrottle(ctx context.Context) error {
	if s == nil {
		return nil
	}
	_, err := s.changeRunning(ctx, func(j *job) { j.Options.ThrottleBytesPerSecond = nil })
	return err
}

func (s *Service) changeRunning(ctx context.Context, change func(*job)) (before admin.BalanceStatus, err error) {
	b, err := s.broker()
	if err != nil {
		return before, err
	}
	err = update(ctx, b, func(j *job, v view) (bool, error) {
		before = j.status(v)
		change(j)
		return j.State == admin.BalanceRunning, nil
	})
	return before, err
}

// update changes the stored job, and starts over if another writer came first.
func update(ctx context.Context, b *broker.Broker, change func(*job, view) (save bool, err error)) error {
	for {
		if err := b.Catalog.Controller().CatchUp(ctx); err != nil {
			return err
		}
		image := b.Catalog.Controller().Image()
		j, err := loadJob(image)
		if err != nil {
			return err
		}
		if save, err := change(j, newView(b, image)); err != nil || !save {
			return err
		}
		if err := saveJob(ctx, b.Catalog.Controller(), image, j); !errors.Is(err, controller.ErrObjectChanged) {
			return err
		}
	}
}

var (
	// ErrRefused is an invalid request.
	ErrRefused = errors.New("cannot balance")
	// ErrUnsupported says that the node measures no load.
	ErrUnsupported = errors.New("cannot balance bytes and traffic")
)

func checkOptions(o admin.BalanceOptions) error {
	switch {
	case o.TolerancePercent < 0 || o.TolerancePercent > admin.BalanceTolerancePercentMax:
		return fmt.Errorf("%w: tolerancePercent is %d; want 1 to %d", ErrRefused, o.TolerancePercent, admin.BalanceTolerancePercentMax)
	case o.MaxMoves < 0 || o.MaxMoves > admin.BalanceMaxMovesMax:
		return fmt.Errorf("%w: maxMoves is %d; want 1 to %d", ErrRefused, o.MaxMoves, admin.BalanceMaxMovesMax)
	case o.ThrottleBytesPerSecond != nil && *o.ThrottleBytesPerSecond < 0:
		return fmt.Errorf("%w: throttleBytesPerSecond is negative; want a rate, or 0 for no limit", ErrRefused)
	}
	return nil
}

var defaults = admin.BalanceOptions{TolerancePercent: admin.BalanceTolerancePercent, MaxMoves: admin.BalanceMaxMoves}

// optionsOr fills in what o leaves out.
func optionsOr(o, other admin.BalanceOptions) admin.BalanceOptions {
	return admin.BalanceOptions{
		TolerancePercent:       cmp.Or(o.TolerancePercent, other.TolerancePercent),
		MaxMoves:               cmp.Or(o.MaxMoves, other.MaxMoves),
		ThrottleBytesPerSecond: cmp.Or(o.ThrottleBytesPerSecond, other.ThrottleBytesPerSecond),
	}
}
