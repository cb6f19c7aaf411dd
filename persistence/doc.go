// Package persistence is a node's store: what must survive, and nothing else.
//
// Everything durable is a log of batches, with state that moves with it. Badger
// holds the head of each log, its index and all state; the bytes of large and of
// packed batches lie in value segments (persistence/segment). A Write is all or none,
// and is acknowledged (Done) when it is on disk: in the order of each log, by one
// committer that folds everything that waits into one fsync.
//
// This package is the API, the wiring (wiring.go, open.go), the catalogue of logs, and the
// write path. That knows the rest of the store through writeEnv and the parts of each Log:
//
//	writeQueue   queue.go      orders the writes of each log, and acknowledges them
//	syncPool     syncpool.go   runs the goroutines that write and fsync the segments of one disk
//	committer    committer.go  group-commits to Badger
//	earlyAcks    early.go      acknowledges what a start would replay, and writes shared segments
//	unindexed    unindexed.go  keeps those writes until Badger has them
//	pacer        pacer.go      delays their writers while the drainer is behind
//
// A write passes writeQueue, syncPool (unless its batches are stored in Badger) and committer.
// All else is a package below internal, and writes through writes.Queue;
// docs/internals/architecture.md lists them.
//
// A Log is made of parts, each of which states its invariants:
//
//	appendQueue     writes in flight          writeQueue.mu
//	bundleList      writes that Badger lacks  its own lock
//	index.Log       bounds and entries        the locks of its Memory, Editor and Cuts
//	packer.Log      what waits for packing    atomics, and the index's Editor
//	compaction.Log  the running compaction    one at a time
//	reclaim.Log     what waits to be freed    the reclaimer's pass
//
// Locks nest in this order:
//
//  1. a Snapshot, a drain, a purge or the mover's pass
//  2. the reclaimer's pass, then sharedlog's Deleting
//  3. index.Editor or catalogue.openMu
//  4. durability.Writer, the purger's count or index.Cuts
//  5. writeQueue.mu
//  6. space.Gate or bundleList
//  7. index.Memory, unflushedSet, or the mu of the catalogue, syncPool, committer, packer, reclaimer or disks.Set
//
// The first three are held while waiting for a commit, so the committer must never take them.
//
// FORMAT.md describes every key and every byte.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package persistence
