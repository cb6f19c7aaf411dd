package admin

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// FullNode is a Node with all the optional methods that [New] looks for; runtime/node implements it.
// Any other Node is served as a cluster of one, without a broker, dead letters, faults or throttling,
// except for the methods that it has. It gets no new ones.
type FullNode interface {
	Node
	peerHost
	chaosHost
	chaosPolicy
	deadLetterHost
	brokerHost
	throttler
	detailer
}

type (
	peerHost       interface{ Peers() *peerhttp.Network }
	chaosHost      interface{ Chaos() *faults.Cluster }
	chaosPolicy    interface{ AllowsChaos() bool }
	deadLetterHost interface{ DeadLetters() *dlq.Service } // nil: it keeps none
	brokerHost     interface{ Broker() *broker.Broker }    // nil while it has none
	throttler      interface {
		Throttle(context.Context, Throttle) error
	}
)

// New is [NewServer] for a program that has o.Node in one piece. It finds the parts by type
// assertions, so sluice itself does not use it.
func New(o Options) *Server {
	n, basic := o.Node, basicNode{o.Node}
	whole := completedNode{n, partOr[detailer](n, basic), partOr[throttler](n, basic)}
	return NewServer(Parts{
		whole, // Reporter
		func() []NodeProblem { return nil },
		n, // Actors
		partOr[chaosPolicy](n, basic).AllowsChaos,
		whole, // Cluster
		partOr[brokerHost](n, basic).Broker,
		partOr[deadLetterHost](n, basic).DeadLetters,
		partOr[peerHost](n, basic).Peers(),
		partOr[chaosHost](n, basic).Chaos(),
	}, o)
}

type completedNode struct {
	Node
	detailer
	throttler
}

func partOr[Part any](n Node, fallback Part) Part {
	if part, ok := n.(Part); ok {
		return part
	}
	return fallback
}

// basicNode is the fallback that FullNode describes.
type basicNode struct{ Node }

func (basicNode) AllowsChaos() bool         { return false }
func (basicNode) DeadLetters() *dlq.Service { return nil }
func (basicNode) Broker() *broker.Broker    { return nil }
func (basicNode) Details() NodeDetails      { return NodeDetails{} }
func (n basicNode) BriefStatus() Status     { return n.Status() }

func (basicNode) Throttle(context.Context, Throttle) error {
	return fmt.Errorf("%w: this node cannot throttle reassignments", ErrNotFound)
}

func (n basicNode) Peers() *peerhttp.Network {
	return peerhttp.New(peerhttp.Options{Members: func() []peerhttp.Member {
		return []peerhttp.Member{{Name: n.Status().Node, Self: true, Up: true}}
	}})
}

func (n basicNode) Chaos() *faults.Cluster {
	return &faults.Cluster{Local: faults.NewNode(faults.NewRegistry("", slog.Default()), false), Peers: n.Peers()}
}
