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

// FullNode is all that the server asks of a node; runtime/node implements it. Any other Node
// is served as a cluster of one, without a broker, dead letters, faults or throttling, except
// for the parts that it has. A new service is a field of Options, not a method here.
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
	// detailer is what the overview needs.
	detailer interface {
		brokerHost
		BriefStatus() Status
		Details() NodeDetails
	}
)

// nodeParts is what a FullNode has beyond Node. No field is nil.
type nodeParts struct {
	peerHost
	chaosHost
	chaosPolicy
	deadLetterHost
	brokerHost
	throttler
	details detailer
}

// partsOf takes from basicNode the parts that n lacks.
func partsOf(n Node, status func() Status) nodeParts {
	basic := basicNode{n, status}
	return nodeParts{
		partOr[peerHost](n, basic), partOr[chaosHost](n, basic), partOr[chaosPolicy](n, basic), partOr[deadLetterHost](n, basic),
		partOr[brokerHost](n, basic), partOr[throttler](n, basic), partOr[detailer](n, basic),
	}
}

func partOr[Part any](n Node, fallback Part) Part {
	if part, ok := n.(Part); ok {
		return part
	}
	return fallback
}

// basicNode is the fallback that FullNode describes.
type basicNode struct {
	Node
	status func() Status
}

func (basicNode) AllowsChaos() bool         { return false }
func (basicNode) DeadLetters() *dlq.Service { return nil }
func (basicNode) Broker() *broker.Broker    { return nil }
func (basicNode) Details() NodeDetails      { return NodeDetails{} }
func (n basicNode) BriefStatus() Status     { return n.status() }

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
