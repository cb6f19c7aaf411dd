package controller

import (
	"crypto/sha256"
	"encoding/binary"
)

// A producer that moves to another cluster without a restart keeps its id. If a producer there had the
// same, one's batches could pass for duplicates of the other's. So clusters use different ranges.

// producerSpread keeps those of first generations below lineage.Generation.Micros.
const producerSpread = 900_000_000_000_000

func (m *machine) firstProducerID() int64 {
	if m.settings.MinProducerID == 0 {
		return 0
	}
	sum := sha256.Sum256([]byte(m.now().ClusterID))
	return m.settings.MinProducerID + int64(binary.BigEndian.Uint64(sum[:])%producerSpread)
}

// advanceProducers keeps the ids below next out of later blocks.
func (m *machine) advanceProducers(next int64) {
	countLegacyProducers(m, next)
	m.stage(change{Producers: &producersGiven{next}})
}
