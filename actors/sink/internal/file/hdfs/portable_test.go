//go:build long

package hdfs_test

import (
	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/internal/client/hdfs/hdfstest"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnotherNodeContinuesInRealHDFS(t *testing.T) {
	tier.Full(t)
	peer := peers.Start(t, "hdfs")
	cluster := hdfstest.Connect(t, peer, peer.Values)
	backendtest.FailOverAtEveryCall(t, func(t *testing.T) backendtest.Destination {
		s := newStore(t, cluster)
		d := s.destination()
		d.Unpublished = func(t *testing.T) (names []string) { // empty ones too
			hdfstest.Walk(t, s.client, s.dir, func(name string) {
				if strings.HasSuffix(name, ".tmp") {
					names = append(names, name)
				}
			})
			return names
		}
		return d
	})
}

func (b *crashable) Checkpoint(name string) checkpoint.Store {
	return b.Backend.(file.Checkpointer).Checkpoint(name)
}
