package adminserver

import (
	"context"
	"log/slog"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// FakeNode is the part of a node that a test provides.
type FakeNode interface {
	Status() admin.Status
	Traffic(context.Context) nodestats.Traffic
	Actors
	Clustered
}

// NewFor returns a server of n as a cluster of one, without a broker, dead letters or faults.
func NewFor(n FakeNode, o Options) *Server {
	o.Reporter, o.Actors, o.Cluster = fakeReporter{FakeNode: n}, n, n
	o.Broker = func() *broker.Broker { return nil }
	alone := peerhttp.Options{Members: func() []peerhttp.Member {
		return []peerhttp.Member{{Name: n.Status().Node, Self: true, Up: true}}
	}}
	o.Peers = peerhttp.New(alone)
	o.Chaos = &faults.Cluster{Local: faults.NewNode(faults.NewRegistry("", slog.Default()), false), Peers: peerhttp.New(alone)}
	return New(o)
}

type fakeReporter struct {
	FakeNode
	problems []health.Problem
}

func (r fakeReporter) BriefStatus() admin.Status  { return r.Status() }
func (fakeReporter) Details() nodestats.Details   { return nodestats.Details{} }
func (r fakeReporter) Problems() []health.Problem { return r.problems }
