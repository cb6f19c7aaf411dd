package partitionlog

import "github.com/sluicehq/sluice/persistence/record"

// rewindEpochs drops the epochs above that of b. A mirrored batch has its source's epoch, which is
// below the local ones, and consumers validate their positions against the source's epochs.
func (s *State) rewindEpochs(b record.Batch) {
	for b.LeaderEpoch() >= 0 && s.LastEpoch() > b.LeaderEpoch() && !b.Blank() {
		s.epochs = s.epochs[:len(s.epochs)-1]
	}
}

// LastEpoch is the newest of Epochs, or -1.
func (s *State) LastEpoch() int32 {
	if len(s.epochs) == 0 {
		return -1
	}
	return s.epochs[len(s.epochs)-1].Epoch
}

// ForgetProducers drops all producers with their open transactions, as of the log end offset at.
// A state that is past at has done so already.
func (s *State) ForgetProducers(at record.Offset) {
	if s.behind != nil {
		s.behind.ForgetProducers(at)
	}
	if s.next <= at {
		s.producers, s.packed, s.packable = map[int64]*producer{}, packedProducers{}, 0
		s.firstOpen, s.lastOpen = nil, nil
	}
}
