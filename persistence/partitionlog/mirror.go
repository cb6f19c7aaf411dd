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
func (s *State) ForgetProducers(at record.Offset) { s.forgetAt(at, false) }

// ForgetClients is ForgetProducers, but keeps the sinks of edge hosts. Their ids are unique among
// clusters, and after a failover they ask which of their last batches have arrived.
func (s *State) ForgetClients(at record.Offset) { s.forgetAt(at, true) }

// hostProducerIDMin is the least id of an edge host's sink.
const hostProducerIDMin = feederBit | 1<<61

func (s *State) forgetAt(at record.Offset, keepHosts bool) {
	if s.behind != nil {
		s.behind.forgetAt(at, keepHosts)
	}
	if s.next > at {
		return
	}
	kept := map[int64]*producer{}
	for id, p := range s.producers { // batches of Kafka sinks are never packed
		if keepHosts && id >= hostProducerIDMin && p.txnFirst < 0 {
			kept[id] = p
		}
	}
	s.producers, s.packed, s.packable = kept, packedProducers{}, 0
	s.firstOpen, s.lastOpen = nil, nil
}
