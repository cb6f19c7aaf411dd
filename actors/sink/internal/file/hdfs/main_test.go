//go:build long

package hdfs_test

import (
	"testing"

	"github.com/sluicehq/sluice/internal/testing/peers"
)

func TestMain(m *testing.M) {
	peers.Isolate()
	m.Run()
}
