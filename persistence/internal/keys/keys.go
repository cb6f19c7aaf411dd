// Package keys makes every key of the store. persistence/FORMAT.md lists them.
package keys

import (
	"encoding/binary"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	spaceStore   = 0x00
	SpaceLog     = 0x10
	spaceNode    = 0x20
	spaceChannel = 0x30
	SpaceSource  = 0x40
	SpaceSink    = 0x50
)

var (
	PrefixSequence = []byte{spaceStore, 's'}
	PrefixLogs     = []byte{spaceStore, 'g'}
	Garbage        = []byte{spaceStore, 'd'}
	Flush          = []byte{spaceStore, 'z'}
)

func AppendSequence(b []byte, seq uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, PrefixSequence...), seq)
}

func Registry(gid uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{spaceStore, 'g'}, gid)
}

func AppendLog(b []byte, gid uint32, what byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(b, SpaceLog), gid), what)
}

func Log(gid uint32, what byte) []byte { return AppendLog(nil, gid, what) }

// AppendEntry uses the last offset of the batch: one seek finds the batch
// that holds an offset.
func AppendEntry(b []byte, gid uint32, last record.Offset) []byte {
	return binary.BigEndian.AppendUint64(AppendLog(b, gid, Batches), uint64(last))
}

// AppendRecordless appends the key of a raft entry without records.
func AppendRecordless(b []byte, gid uint32, index uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendLog(b, gid, Recordless), index)
}

func Entry(gid uint32, last record.Offset) []byte { return AppendEntry(nil, gid, last) }

// OffsetGap says that no records lie from base on, up to the offset in its value.
func OffsetGap(gid uint32, base record.Offset) []byte {
	return binary.BigEndian.AppendUint64(Log(gid, OffsetGaps), uint64(base))
}

// AppendName appends s with its length, so that no name is the beginning of another.
func AppendName(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// Node implements persistence.NodeKey.
func Node(what string) []byte { return append([]byte{spaceNode}, what...) }

// Checkpoint implements persistence.CheckpointKey.
func Checkpoint(agent, source, channel, stream string) []byte {
	b := AppendName(AppendName(AppendName([]byte{SpaceSource}, agent), source), channel)
	return append(b, stream...)
}

// Sink implements persistence.SinkKey.
func Sink(agent, sink, what string) []byte {
	return append(AppendName(AppendName([]byte{SpaceSink}, agent), sink), what...)
}

// Channel implements persistence.ChannelKey.
func Channel(agent, channel, what string) []byte {
	return append(AppendName(AppendName([]byte{spaceChannel}, agent), channel), what...)
}

// Families of keys of every log, for Log.
const (
	Batches    = 'o' // index values, by their last offset
	Compacted  = 'w' // those of a generation
	Recordless = 'n' // raft entries without records, by index
	OffsetGaps = 'v' // offset gaps
	Start      = 'f' // the log start offset
	Position   = 'p' // up to where Badger knows the log's frames
)

// Families of keys of a raft log, besides its entries.
const (
	HardState = 'h' // raft's term, vote and commit
	ConfState = 'c' // raft's members
	Mark      = 'm' // the entry before the first one kept
	Snapshot  = 's' // of a partition: its producers, transactions and epochs
	Times     = 't' // of a partition: its index of times
	Repair    = 'q' // what its last repair has lost
)

// Unchecked follows ConfState, in the key of a mark: the tier's store may have records that
// the log has lost. Once the log is to be refilled from there, the value is its start offset.
const Unchecked = 'r'

// LogPrefixBytes is the length of what all keys of one log begin with.
const LogPrefixBytes = 5

// Cursor has the offset below which the log is packed. A lower value is always safe.
func Cursor(gid uint32) []byte { return Log(gid, 'k') }

// Generation is where the log says which generation counts.
func Generation(gid uint32) []byte { return Log(gid, 'r') }

// Home names the disk that gets the log's new segments.
func Home(gid uint32) []byte { return Log(gid, 'x') }

// IsHome reports whether k is a log's Home.
func IsHome(k []byte) bool { return len(k) == 6 && k[0] == SpaceLog && k[5] == 'x' }

// Unsynced says that the log went offline with records that it had acknowledged before their fsync.
func Unsynced(gid uint32) []byte { return Log(gid, 'y') }

// Unfinished is there while a generation is being written, and names it.
func Unfinished(gid uint32) []byte { return Log(gid, 'u') }

// GenerationPrefix is that of the entries of a generation.
func GenerationPrefix(gid, number uint32) []byte {
	return binary.BigEndian.AppendUint32(Log(gid, Compacted), number)
}

// Unclean holds why a replica may lack what it has acknowledged.
func Unclean(gid uint32) []byte { return append(Log(gid, ConfState), 'u') }

// Accepted says that an operator has accepted what a repair gave up.
func Accepted(gid uint32) []byte { return append(Log(gid, ConfState), 'a') }

// Gap holds the offset gap of a restored replica, for as long as it is unclean.
func Gap(gid uint32) []byte { return append(Log(gid, ConfState), 'o') }

// Repairing exists from a repair's first transaction to its last. Meanwhile the store does not
// open, and only another repair goes on. The value is 1 once the logs' state is restored.
func Repairing() []byte { return Node("repairing") }

// Repaired implements persistence.RepairedKey.
func Repaired() []byte { return Node("repaired") }

// UncheckedTransactions implements persistence.UncheckedTransactionsKey.
func UncheckedTransactions() []byte { return Node("repaired/transactions") }

// Copied implements persistence.CopiedKey.
func Copied() []byte { return Node("copied") }

var (
	Restored = Node("restored")
	// Adopting holds the term jump until AdoptLogs has run.
	Adopting = Node("restored/adopting")
)

func AppendOffset(b []byte, o record.Offset) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(o))
}

// OffsetOf is the offset at the end of a key.
func OffsetOf(key []byte) record.Offset {
	return record.Offset(binary.BigEndian.Uint64(key[len(key)-8:]))
}

// IsRecordless says that k is the key of an entry without records.
func IsRecordless(k []byte) bool { return k[5] == Recordless }

// IsCompacted says that k is the key of a generation's index value.
func IsCompacted(k []byte) bool { return k[5] == Compacted }

// IsIndex reports whether k is that of an index value.
func IsIndex(k []byte) bool {
	return len(k) >= 14 && k[0] == SpaceLog && (k[5] == Batches || IsCompacted(k) || IsRecordless(k))
}

// IsSinkFile reports whether key is the record of a file that a sink is writing.
func IsSinkFile(key []byte) bool {
	if len(key) == 0 || key[0] != SpaceSink {
		return false
	}
	m := binread.New(key[1:])
	_, _ = m.VarBytes(), m.VarBytes() // agent and sink
	return !m.Failed() && strings.HasPrefix(string(m.Rest()), "file/")
}
