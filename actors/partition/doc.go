// Package partition is the actor that keeps one partition of a topic: it gives
// batches their offsets, checks the sequences of their producers in the same
// step, and says when they are committed.
//
// Batches do not go through its mailbox but lie in an inbox, which
// survives a restart of the actor; all that waits there goes to the disk
// together. Nobody who reads asks the actor: offsets are numbers that it
// publishes, and bytes come from the log.
//
// This package is the API (Ref, TierLog, MirrorRef), the Actor with its background work, and the
// core, which takes an append from its proposal to its answer and stores snapshots of the state.
// The rest are components that state their invariants, in the packages below internal and in
// actors/internal/producers. wiring.go connects them.
//
// These outlive a restart of the actor, and other goroutines use them:
//
//	producers.Table     sequences, transactions, epochs   its Mu
//	tierstate.State     the tier's Head, and the holds    atomics
//	recovery.Repairer   damaged batches                   a lock for each log
//	recovery.Peers      requests between replicas         its own lock
//	recovery.Refiller   a failed disk                     atomics
//
// These belong to one core. They go by its view.View, and have no goroutine or clock:
//
//	producers.Checker   whether a batch is appended
//	reads.Confirmer     reads that a majority has to confirm
//	retention.Trims     moves of the local log start
//	tierstate.Heads     proposals of a Head, eviction, and when a hold applies
//	mirror.Leader       what a copied log accepts, and the end of the copy
//	members.Tracker     who is in sync
//	members.Reassigner  changes of the members and the leader
//	members.Throttler   what followers that catch up are sent
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package partition
