package group

import "github.com/twmb/franz-go/pkg/kerr"

// A member's epoch grows with every rebalance, also with one that leaves its partitions
// alone. So a commit with an earlier epoch is accepted for the partitions that the member
// has had without a break since that epoch (KIP-1251).

// assignmentEpochs are a member's partitions by the member epoch at which it got them. It
// leaves out those of the current epoch, so a record without the field has none.
// Like a partitionSet it never changes once it is made.
type assignmentEpochs map[int32]partitionSet

// keeping returns the epochs of kept for a member that goes from one epoch to another.
func (e assignmentEpochs) keeping(kept partitionSet, from, to int32) assignmentEpochs {
	next := assignmentEpochs{}
	for epoch, set := range e {
		if set = set.both(kept); len(set) > 0 {
			next[epoch], kept = set, kept.minus(set)
		}
	}
	if from = max(from, joining); len(kept) > 0 && from != to {
		next[from] = next[from].plus(kept)
	}
	return next
}

// ownedAt reports whether m has had a partition, or has not given it up, ever since epoch.
func (m *consumerMember) ownedAt(epoch int32, id TopicID, partition int32) bool {
	if !m.Assigned.has(id, partition) && !m.Revoking.has(id, partition) {
		return false
	}
	for since, set := range m.Since {
		if since <= epoch && set.has(id, partition) {
			return true
		}
	}
	return false
}

// mayCommit says why m may not commit with the epoch of from. As in Kafka, one
// partition that it may not commit refuses the whole request.
func (m *consumerMember) mayCommit(from committer) int16 {
	stale := kerr.StaleMemberEpoch.Code
	if m.Classic != nil {
		stale = kerr.IllegalGeneration.Code
	}
	switch {
	case from.generation == m.Epoch:
		return 0
	case from.generation > m.Epoch:
		return stale
	}
	for id, partition := range from.partitions {
		if !m.ownedAt(from.generation, id, partition) {
			return stale
		}
	}
	return 0
}
