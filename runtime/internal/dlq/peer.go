package dlq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// PeerPath is where a node hands letters to the one that runs their sink. It is no route of the admin API.
const PeerPath = "/peer/dlq"

// PeerRequest has letters for a sink behind a topic channel. Without any it asks whether the node runs it.
type PeerRequest struct {
	Agent   string            `json:"agent"`
	Sink    string            `json:"sink"`
	Letters []json.RawMessage `json:"letters,omitempty"` // as lines of a queue
}

const (
	findTimeout = 3 * time.Second
	// deliverTimeout is less than one node waits for another's answer.
	deliverTimeout = 80 * time.Second
)

var errDeliverTimeout = fmt.Errorf("no commit within %s; sluice health shows whether the sink is failing or paused", deliverTimeout)

// ServePeer answers a PeerRequest.
func (s *Service) ServePeer(ctx context.Context, q PeerRequest) ([]deadletter.Outcome, error) {
	m := s.topicSink(q.Agent, q.Sink)
	if m == nil {
		return nil, notFound("node %s does not run sink %s of agent %s", s.node, q.Sink, q.Agent)
	}
	letters := make([]deadletter.Letter, len(q.Letters))
	for i, line := range q.Letters {
		letters[i] = deadletter.Decode(line)
	}
	return deliver(ctx, m, letters)
}

// topicSink is nil unless this node runs the sink, behind a topic channel.
func (s *Service) topicSink(agent, name string) *sink.Member {
	if owner, runs := s.agents(agent); runs {
		return owner.Components.TopicSink(name)
	}
	return nil
}

func deliver(ctx context.Context, to *sink.Member, letters []deadletter.Letter) ([]deadletter.Outcome, error) {
	if len(letters) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, deliverTimeout, errDeliverTimeout)
	defer cancel()
	return to.Redrive(ctx, letters)
}

// clusterSink is a sink behind a topic channel, on whichever node runs it at the time.
type clusterSink struct {
	service *Service
	peers   *peerhttp.Network
	name    deadletter.Name
}

var errNoSink = errors.New("no node that answers runs the sink")

// deliver only looks for the sink if there are no letters.
func (c clusterSink) deliver(ctx context.Context, letters []deadletter.Letter) ([]deadletter.Outcome, error) {
	if m := c.service.topicSink(c.name.Agent, c.name.Component); m != nil {
		return deliver(ctx, m, letters)
	}
	for _, reply := range peerhttp.AskAll[[]deadletter.Outcome](ctx, c.peers, findTimeout, c.request(nil)) {
		if reply.Err == nil {
			return peerhttp.Ask[[]deadletter.Outcome](ctx, c.peers, reply.Node, c.request(letters))
		}
	}
	return nil, errNoSink
}

func (c clusterSink) request(letters []deadletter.Letter) peerhttp.Request {
	q := PeerRequest{Agent: c.name.Agent, Sink: c.name.Component}
	for i := range letters {
		q.Letters = append(q.Letters, letters[i].Line())
	}
	body, _ := json.Marshal(q) // lines are JSON
	return peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath, Body: body}
}
