package kafka

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// verifier is the sink that api.Env.VerifyOnly asks for. It has no producer.
type verifier struct {
	access             kafkaclient.Access
	checked, unchecked string
}

func newVerifier(route *kafkaRoute, c *clientprops.Client) *verifier {
	v := &verifier{access: kafkaclient.Access{Options: c.Options, Write: true, AutoCreate: true}}
	if route.escapes == nil {
		v.access.Topics = []string{route.topic}
	}
	return v
}

func (v *verifier) Verify(ctx context.Context) (err error) {
	v.checked, v.unchecked, err = v.access.Verify(ctx)
	return err
}

func (v *verifier) Verified() (checked, unchecked string)   { return v.checked, v.unchecked }
func (*verifier) Deliver(context.Context, *api.Batch) error { return errors.ErrUnsupported }
func (*verifier) Close() error                              { return nil }
