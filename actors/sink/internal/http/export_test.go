package http

import (
	"net/http"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// AnswerWith answers whatever an http sink posts, without a network.
func AnswerWith(s api.Sink, status int) { s.(*httpSink).client.Transport = answering(status) }

type answering int

func (status answering) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: int(status), Body: http.NoBody}, nil
}
