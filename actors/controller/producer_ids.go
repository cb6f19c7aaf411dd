package controller

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
)

// A producer that moves to another cluster without a restart keeps its id. If a producer there had the
// same, one's batches could pass for duplicates of the other's. So clusters use different ranges.

// producerSpread keeps those of first generations below lineage.Generation.Micros.
const producerSpread = 900_000_000_000_000

var legacyProducersResource = Resource{inventory.Lineage, "legacy-producers"}

// LegacyProducerIDs is how many ids this cluster has given out counting from 0, as Kafka and earlier
// releases do. It is 0 until the cluster has left that range.
func (i *Image) LegacyProducerIDs() int64 {
	count, _ := strconv.ParseInt(i.configs[legacyProducersResource]["count"], 10, 64) // there may be none
	return count
}

func (m *machine) firstProducerID() int64 {
	if m.settings.MinProducerID == 0 {
		return 0
	}
	sum := sha256.Sum256([]byte(m.now().ClusterID))
	return m.settings.MinProducerID + int64(binary.BigEndian.Uint64(sum[:])%producerSpread)
}

// advanceProducers keeps the ids below next out of later blocks.
func (m *machine) advanceProducers(next int64) {
	if given, least := m.now().producers, m.settings.MinProducerID; 0 < given && given < least && least <= next {
		m.stage(change{Configs: &configsSet{legacyProducersResource, map[string]string{"count": strconv.FormatInt(given, 10)}}})
	}
	m.stage(change{Producers: &producersGiven{next}})
}
