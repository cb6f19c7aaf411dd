package broker

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestAWaitingNodeIsToldWhyTheControllerRefusesIt(t *testing.T) {
	var told error
	r := &Registrar{env: &nodeEnv{Env: Env{Refused: func(err error) { told = err }}}}
	for _, other := range []error{nil, controller.ErrNoController, controller.ErrNotController, context.DeadlineExceeded} {
		if r.noteRefusal(kerr.DuplicateBrokerRegistration); !errors.Is(told, kerr.DuplicateBrokerRegistration) {
			t.Fatalf("after a refusal the node is told %v", told)
		}
		if other != nil {
			other = fmt.Errorf("join the cluster: %w", other)
		}
		if r.noteRefusal(other); told != nil {
			t.Errorf("after %v the node is told of the refusal %v", other, told)
		}
	}
}
