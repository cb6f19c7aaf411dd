package layout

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

// TendKeys is how many keys one write of background work changes.
const TendKeys = 1000

// RewriteBytes bounds what one transaction takes of a rewriting.
const RewriteBytes = TxnBytes / 2
