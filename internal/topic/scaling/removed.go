package scaling

import "encoding/hex"

// A running client keeps its position in a partition that a shrink has removed. So a later partition
// of that number continues after the offsets of its predecessor, or of one that a recovery may have lost.

// RemovedEnds is the key of a JSON list of those end offsets, by partition. It is stored under RemovedName,
// and given to the partitions like a topic config.
const RemovedEnds = "scale.removed.ends"

// RemovedName names a topic's resource of the kind inventory.Lineage.
func RemovedName(topicID [16]byte) string { return "removed/" + hex.EncodeToString(topicID[:]) }
