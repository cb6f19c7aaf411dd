package sink

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/persistence/deadletter"
)

// recordID is what the copies of a dead letter have in common, and letters of different records never.
type recordID struct {
	partition string // see topicreader.Session.PartitionID
	offset    int64
}

// unknownPartition has hashes for offsets.
const unknownPartition = "unknown"

// pollSeparator stands between the poll and the recordID in the Record of a letter.
const pollSeparator = ":"

func (r recordID) String() string { return r.partition + "/" + strconv.FormatInt(r.offset, 10) }

func recordIDs(letters []deadletter.Letter, hasPoll func(string) bool) []recordID {
	ids := make([]recordID, len(letters))
	for i := range letters {
		ids[i] = recordIDOf(&letters[i], hasPoll)
	}
	return ids
}

// recordIDOf goes by the content of a letter whose poll a rollback has undone, or whose optional
// Record is missing. Its headers alone could name a record of a deleted topic, or of another cluster.
func recordIDOf(l *deadletter.Letter, hasPoll func(string) bool) recordID {
	poll, id, _ := strings.Cut(l.Record, pollSeparator)
	if at := strings.LastIndexByte(id, '/'); at > 0 && hasPoll(poll) {
		if offset, err := strconv.ParseUint(id[at+1:], 10, 62); err == nil {
			return recordID{id[:at], int64(offset)}
		}
	}
	identity := []byte(l.ID)
	if l.Headers["partition"] != "" && l.Headers["offset"] != "" {
		identity = fmt.Appendf(nil, "%q %q %q %q %q %s",
			l.Header("topic"), l.Header("partition"), l.Header("offset"), l.Header("timestamp"), l.Header("key"), l.Body)
	}
	sum := sha256.Sum256(identity)
	return recordID{unknownPartition, int64(binary.BigEndian.Uint64(sum[:]) >> 2)}
}
