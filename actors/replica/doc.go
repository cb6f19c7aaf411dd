// Package replica is one member of a raft group as a plain struct. Its owner,
// an actor, drives it: it has no goroutine and no clock. What must be written,
// sent and applied comes out of Turn; completions, messages and ticks go in.
//
// A group of one leads from Open on, needs no ticks and writes nothing but
// entries: when it begins it writes its term together with its first entry. It
// does without raft's machine until the group grows, see solo.
//
// A Member passes its inputs (replica.go, leadership.go) and raft's results (turn.go) to its components,
// which wiring.go connects. Each states its invariants; none has a lock or knows the Member:
//
//	raftNode        node.go        raft's machine, and the term, leader and indexes that it has told
//	writer          write.go       the writes that are on their way to the disk
//	membership      membership.go  changes of the members, also forced ones
//	reachability    contacts.go    which members can be reached
//	handshake       hello.go       the recovery handshake, and the votes of an unclean member
//	lossRecovery    loss.go        the report and the offset gap after an election that lost entries
//	leaderCheck     lineage.go     leaders whose log contradicts the member's
//	quiescence      quiet.go       when ticks stop, and who campaigns if the leader's node is gone
//	stall           unfit.go       a leader whose entries do not arrive
//	fitness         unfit.go       a member that should not lead
//	storage         catchup.go     what raft reads, and what a follower that lags is sent
//	sparseReceiver  sparse.go      a sparse append, until it is stored
//	solo            solo.go        the log of a group of one
//
// A node's Exchange carries the messages of all its members. It batches them for each peer (peer.go,
// wire.go), rations ticks and wake-ups (roster.go), and detects stale stores (lineage.go).
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package replica
