package consumer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/share"
)

// Poll is one Fetch request. The actor applies it to its session, and waits until
// there is enough to read or the time is up.
// From connection. Answered by Reply.
type Poll struct {
	ClientID string
	Request  *kmsg.FetchRequest
	Options  Options
	Handler  Handler
}

// Handler is the sender's side of a Poll. Its methods must not block.
type Handler interface {
	// Locate sets w.Ref or w.Err for p, and the name of a topic that was given by id.
	Locate(p *Part, w *Want)
	// Ready is called exactly once, also if the actor has stopped.
	Ready(*Reply)
}

// Reply says that a Poll can be read. Until Release, the partitions of its session
// belong to the receiver, and the session refuses further requests.
type Reply struct {
	Code      int16 // an error of the whole request: there is nothing to read
	SessionID int32
	Parts     []*Part
	Wants     []Want // one for each of Parts

	owner    Ref
	handler  Handler
	context  fetchContext
	fetch    Fetch
	read     traffic
	released bool
}

// Share is one ShareFetch or ShareAcknowledge request, for the share actor. That
// one keeps the share session; the consumer actor ends it with the connection.
// Request.Done is called exactly once.
// From connection. Not answered.
type Share struct {
	ClientID string
	Request  share.Request
}

// Drain ends the long polls, and keeps later requests from waiting.
// From connection. Not answered.
type Drain struct{}

// What the actor is told by partitions, timers and the receivers of its replies.
type (
	// changed says that a partition that a fetch waits for has changed.
	changed struct{ fetch *Fetch }
	// expired says that a fetch is to wait no longer.
	expired struct{ fetch *Fetch }
	// measured says whether the partitions hold the MinBytes of a fetch.
	measured struct {
		fetch    *Fetch
		enough   bool
		panicked error
	}
	// released gives the partitions of a reply back to their session.
	released struct{ reply *Reply }
	// shareAnswered says that the share actor has answered a request.
	shareAnswered struct {
		number uint64
		read   traffic
	}
	// evictionDue says that it is time to look for idle sessions.
	evictionDue struct{}
)

// event is changed, expired or measured.
type event interface{ apply() }
