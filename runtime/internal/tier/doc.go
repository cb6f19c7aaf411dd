// Package tier runs tiered storage and the continuous backup on a node.
//
// The tier has three layers, each of which uses only those before it:
//
//	internal/tierstore   the files in the store: objects and manifests, and how they are read, written and merged
//	actors/partition  what a partition's Raft group agrees on, its head; it reads through the first layer
//	this package      when each step runs, and all that concerns the whole cluster
//
// This package is the Service: its wiring (wiring.go), the steps of a node's stop (drain.go) and the
// scrub. Each job is a package below it:
//
//	upload   on each leader     uploads, trims, sweeps and merges a partition's tier and its backup
//	backup   on the controller  writes the catalog, makes restore points, and purges deleted topics
//	restore  on both            brings back a cluster, a deleted topic or a lost partition
//	guard    on every node      decides whether this copy of the cluster may change the store
//
// They are built on these:
//
//	catalog   the files in the store that describe a cluster
//	metadata  the tier's objects in the cluster's metadata
//	peer      the requests between nodes
//	tierapi   the operator's requests, and the reports
//	watched   whether the store answers this node
//	retry     backoff and waits
//
// The other jobs use the guard, and upload uses restore for a partition that has lost records.
// Otherwise they meet only in the metadata and through peer.
//
// docs/internals/tiering.md and recovery.md have the design, and persistence/FORMAT.md the bytes.
package tier
