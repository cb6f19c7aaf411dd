package sink

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// recordID is what the copies of a dead letter have in common, also after an edit.
type recordID struct {
	partition string // see topicreader.Session.PartitionID
	offset    int64
}

// unknownPartition has hashes for offsets.
const unknownPartition = "unknown"

// String is the Record of a letter.
func (r recordID) String() string { return r.partition + "/" + strconv.FormatInt(r.offset, 10) }

// recordIDs identifies letters. Those of earlier releases have only their topic's name, which
// may be that of a deleted topic if the channel has read other partitions than it does now.
func recordIDs(letters []deadletter.Letter, partitions map[string]topicreader.Partition, others bool) []recordID {
	byName := map[string]string{}
	if !others {
		for id, p := range partitions {
			byName[fmt.Sprint(p.Topic, "/", p.Number)] = id
		}
	}
	ids := make([]recordID, len(letters))
	for i := range letters {
		ids[i] = recordIDOf(&letters[i], byName)
	}
	return ids
}

func recordIDOf(l *deadletter.Letter, partitions map[string]string) recordID {
	if at := strings.LastIndexByte(l.Record, '/'); at > 0 {
		if offset, err := strconv.ParseUint(l.Record[at+1:], 10, 62); err == nil {
			return recordID{l.Record[:at], int64(offset)}
		}
	}
	name, identity := l.Headers["topic"]+"/"+l.Headers["partition"], l.ID
	if offset, err := strconv.ParseUint(l.Headers["offset"], 10, 62); err == nil && l.Headers["partition"] != "" {
		if id, ok := partitions[name]; ok {
			return recordID{id, int64(offset)}
		}
		identity = fmt.Sprintf("%q %d %q %q", name, offset, l.Header("timestamp"), l.Header("key"))
	}
	sum := sha256.Sum256([]byte(identity))
	return recordID{unknownPartition, int64(binary.BigEndian.Uint64(sum[:]) >> 2)}
}
