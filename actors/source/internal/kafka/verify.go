package kafka

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
)

// verifier makes the source an api.PartialVerifier.
type verifier struct {
	access             kafkaclient.Access
	checked, unchecked string
}

func (v *verifier) Verify(ctx context.Context) (err error) {
	v.checked, v.unchecked, err = v.access.Verify(ctx)
	return err
}

func (v *verifier) Verified() (checked, unchecked string) { return v.checked, v.unchecked }
