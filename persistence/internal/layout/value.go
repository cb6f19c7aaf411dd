package layout

import (
	"bytes"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
)

// KV is a key and its value.
type KV struct{ Key, Value []byte }

// Clone returns kv for use after the scan that found it.
func Clone(kv KV) KV { return KV{bytes.Clone(kv.Key), bytes.Clone(kv.Value)} }

// IndexValue is one key of an index with its summary. A single batch is summarized as a run of one.
type IndexValue struct {
	KV
	logindex.Run
}

// DecodeValue returns a value that points into k and v.
func DecodeValue(k, v []byte) (IndexValue, error) {
	if logindex.IsRun(v) {
		r, err := logindex.Decode(v, keys.OffsetOf(k))
		return IndexValue{KV{k, v}, r}, err
	}
	e, _, err := DecodeEntry(k, v)
	return IndexValue{KV{k, v}, logindex.Summarize(RowOf(e))}, err
}

func RowOf(e Entry) logindex.Row {
	e.At.Bytes = uint32(e.Bytes)
	return logindex.Row{Base: e.Base, Last: e.Last, MaxTime: e.MaxTime, Index: e.Index, Term: e.Term, Type: e.Type, At: e.At}
}

func RowEntry(r logindex.Row) Entry {
	return Entry{Base: r.Base, Last: r.Last, Bytes: int(r.At.Bytes), MaxTime: r.MaxTime, Index: r.Index, Term: r.Term, Type: r.Type, At: r.At}
}

const (
	// Of the memory that Badger needs, most is a multiple of these two: it keeps
	// up to eight builders of tables for good, each twice as large as a memtable,
	// or six times when the entries are larger than a block.
	MemtableBytes = 8 << 20
	BlockBytes    = 32 << 10
	TxnBytes      = 1 << 20 // below the 15 % of a memtable that Badger takes
	TxnKeys       = 10_000
	// What an entry and a change count for, at least: Badger bounds the number
	// of keys as well.
	EntryBytes  = 256
	ChangeBytes = 128
	ValueMax    = 1 << 20  // Badger would put larger values into its value log
	GroupBytes  = 16 << 20 // written before one sync
)

// MaintenanceKeys is how many keys one write of background work changes.
const MaintenanceKeys = 1000

// RewriteBytes bounds what one transaction takes of a rewriting.
const RewriteBytes = TxnBytes / 2
