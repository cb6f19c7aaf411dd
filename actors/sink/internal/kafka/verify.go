package kafka

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// verifier is the sink that api.Env.VerifyOnly asks for. It has no producer.
type verifier struct{ kafkaclient.Verifier }

func newVerifier(route *kafkaRoute, c *clientprops.Client) *verifier {
	access := kafkaclient.Access{Options: c.Options, Write: true, AutoCreate: true}
	if route.escapes == nil {
		access.Topics = []string{route.topic}
	}
	return &verifier{kafkaclient.Verifier{Access: access}}
}

func (*verifier) Deliver(context.Context, *api.Batch) error { return errors.ErrUnsupported }
func (*verifier) Close() error                              { return nil }
