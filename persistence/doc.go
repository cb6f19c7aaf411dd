// Package persistence is a node's store: what must survive, and nothing else.
//
// Everything durable is a log of batches, with state that moves with it. Badger
// holds the head of each log, its index and all state; the bytes of large and of
// packed batches lie in value segments (persistence/segment). A Write is all or none,
// and is acknowledged (Done) when it is on disk: in the order of each log, by one
// committer that folds everything that waits into one fsync.
//
// Store is a front for components with one job each, which newStore connects:
//
//	writeQueue   queue.go      orders the writes of each log, and acknowledges them
//	syncPool     syncpool.go   runs the goroutines that write and fsync segments
//	committer    committer.go  group-commits to Badger
//	earlyAcks    early.go      acknowledges what a start would replay, and writes shared segments
//	unindexed    unindexed.go  keeps those writes until Badger has them
//	packer       packer.go     packs batches into runs
//	drainer      drain.go      empties the shared segments
//	pacer        pacer.go      delays their writers while the drainer is behind
//	kvStore      kv.go         opens and reads Badger
//	catalogue    catalogue.go  creates, finds and deletes logs
//	space        space.go      refuses writes before the volume is full
//	tender       tender.go     reclaims the space of trimmed and deleted logs
//	witness      witness.go    keeps the durability checkpoint beside Badger
//	snapshotter  snapshot.go   takes backups
//	dataDir      datadir.go    knows the directory and its small files
//	health       health.go     says whether the store is closed or has failed
//
// internal/logindex, internal/packing and internal/sharedlog state the invariants of runs,
// of packing and of shared segments.
// encrypt.go and encrypt_badger.go keep the data keys of an encrypted store.
// kvStore syncs the write-ahead log (wal.go) before readers see a transaction (versions.go).
//
// Others exist only for a while: recovery (open.go) during Open, inspector during
// Check, repair during Repair, and loader (recover.go) for all three.
//
// A write passes writeQueue, syncPool (unless its batches are stored in Badger) and
// committer. Locks nest in this order: tender.one, sharedlog's Deleting, editor.mu or catalogue.openMu,
// witness.mu, writeQueue.mu,
// space.mu, and last one of catalogue.mu, syncPool.mu and committer.mu.
//
// FORMAT.md describes every key and every byte.
package persistence
