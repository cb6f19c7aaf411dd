package broker

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// peerMax is how long another node may take to answer. Who has no answer asks
	// again; nothing is lost but time.
	peerMax = 5 * time.Second
	// askAgain is after what time a question may have got lost, or its answer: the
	// way between nodes does not carry what was on it when it broke. It is longer
	// than a coordinator lets a transaction wait for the one before.
	askAgain = 1200 * time.Millisecond
)

const peerPath = "broker/peer"

// peerOf is what answers on another node.
func peerOf(node int32) *actor.PID { return actor.NewPID(strconv.Itoa(int(node)), peerPath) }

// tellPeer sends m to the peer of another node and waits for nothing.
func (e *nodeEnv) tellPeer(node int32, m any) { e.under.system.Root.Send(peerOf(node), m) }

// askPeer asks the peer of another node, more than once if it has to: m must do no
// harm when it comes twice. It blocks.
func askPeer[A any](ctx context.Context, e *nodeEnv, node int32, m any) (A, error) {
	return askUntil[A](ctx, e, node, askAgain, func(a *ask.Asker, pid *actor.PID) { a.Send(pid, m) })
}

// askNode is askPeer, or asks local if node is this one.
func askNode[A any](ctx context.Context, e *nodeEnv, node int32, m any, local func(done func(A))) (A, error) {
	if node == e.Node() {
		return task.Reply(ctx, local)
	}
	return askPeer[A](ctx, e, node, m)
}

// askUntil takes the first answer to what send sends.
func askUntil[A any](ctx context.Context, e *nodeEnv, node int32, again time.Duration, send func(*ask.Asker, *actor.PID)) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	asker := ask.NewAsker(e.under.system)
	defer asker.Close()
	pid := peerOf(node)
	for {
		send(asker, pid)
		answer, err := ask.Answer[A](ctx, asker, again, pid)
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return answer, err
		}
	}
}
