package validate_test

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/peers"
)

func TestMain(m *testing.M) {
	peers.Isolate()
	m.Run()
}
