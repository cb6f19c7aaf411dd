package sink

import (
	"net/http"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
)

// Make makes a sink of a kind, for tests from outside.
func Make(kind string, s topologies.Settings, env Env) (Sink, error) {
	return makers[kind](s, env.API(), env.Topics)
}

// Replace lets tests be a sink of kind. It returns what undoes that.
func Replace(kind string, make api.Factory) (undo func()) {
	before := makers[kind]
	makers[kind] = plain(make)
	return func() { makers[kind] = before }
}

// AnswerWith answers whatever an http sink posts, without a network.
func AnswerWith(s Sink, status int) { s.(*httpSink).client.Transport = answering(status) }

type answering int

func (status answering) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: int(status), Body: http.NoBody}, nil
}
