package node

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
)

// registryBuckets is enough for any number of actors, since each bucket is 32 maps with a lock each.
const registryBuckets = 32

// shrinkRegistry cuts the process registry of a new system from 1,024 buckets, which take 3 MiB of
// the heap while empty. Nothing else may use the system yet.
func shrinkRegistry(system *actor.ActorSystem) {
	registry := system.ProcessRegistry.LocalPIDs
	dropped := registry.LocalPIDs[registryBuckets:]
	registry.LocalPIDs = slices.Clone(registry.LocalPIDs[:registryBuckets])
	for _, bucket := range dropped {
		bucket.IterCb(func(id string, process any) { registry.GetBucket(id).Set(id, process) })
	}
}
