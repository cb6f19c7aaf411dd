package partition

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// stateKind declares one kind of a partition's own state, and what each recovery does with it.
// A kind that sets only its name is part of a snapshot, and follows from the batches: a backup file
// has it, a link and a restore from the tier rebuild it as they copy, and a cut-over keeps it.
type stateKind struct {
	// name is what the fields of partitionlog.State, partitionlog.Index and SavedState are tagged with.
	name string

	// A restart and a backup file: the value of encode, unless nil, is stored under key with each
	// snapshot. load reads it for a log that is committed up to hw, before index is in use.
	key    stateKey
	encode func(*core) []byte
	load   func(c *core, index *partitionlog.Index, hw record.Offset) error

	// Replicas: apply takes a Raft entry with this first byte and length, with producers.Mu held.
	entry      byte
	entryBytes int
	apply      func(c *core, entry []byte)

	// A restore from the tier, which does not read tiered batches: save runs at a clean stop, with
	// producers.Mu held, and restore returns the entries that put the state back.
	save    func(*shared, *SavedState)
	restore func(SavedState) [][]byte

	// forget runs where a copy ends: at a cut-over, a failover and the end of a restore. forgetBeforeHiding
	// follows it if the log's last batches will not count; see MirrorRef.SealBeforeHiding.
	forget, forgetBeforeHiding func(s *partitionlog.State, end record.Offset)
}

// stateKinds are in the order in which they are loaded.
var stateKinds = []stateKind{
	{name: "producers", forget: (*partitionlog.State).ForgetClients},
	{name: "transactions"}, // markers abort the open ones where a copy ends; tiered objects list the aborted ones
	{name: "epochs"},
	{name: "offsets"},
	{name: "times"},
	{
		name:  "hosts",
		entry: hostEntry, entryBytes: hostEntryBytes, apply: (*core).applyHost,
		save: (*shared).saveHosts, restore: hostEntries,
		forgetBeforeHiding: (*partitionlog.State).ForgetProducers,
	},
	{name: "blanks", key: blanksKey, encode: func(c *core) []byte { return c.check.EncodeBlanks() }, load: (*core).restoreBlanks},
	{name: "segments", key: kafkaSegmentsKey, encode: (*core).encodeSegments, load: (*core).restoreAging},
	{name: "gaps", key: gapsKey, encode: (*core).encodeGaps, load: (*core).restoreGaps}, // manifests list the tier's
	{
		name: "peak", // a recovery sizes its offset gap by it, so manifests and restore points have it too
		key:  peakKey, encode: (*core).encodePeak, load: (*core).restorePeak,
		entry: peakEntry, entryBytes: peakEntryBytes, apply: (*core).applyPeak,
	},
	{name: "cleaned", key: cleanedKey, load: (*core).loadCleaned}, // compaction stores it
}

// stateKey is a key beside the snapshot of a family; see FORMAT.md.
type stateKey struct{ family, suffix byte }

func (k stateKey) in(log journal) []byte { return log.StateKey(k.family, k.suffix) }

// SavedState is what a restore cannot rebuild of a tiered partition. It holds only for a log that
// has all the records. Nodes send it to each other and refuse unknown fields, so a new one
// has to wait for the cluster version.
type SavedState struct {
	Hosts []partitionlog.HostPosition `json:",omitempty" state:"hosts"`
}

// SaveState returns the state that MirrorRef.EndRestore puts back.
func (l TierLog) SaveState() (saved SavedState) {
	l.ref.p.producers.Mu.RLock()
	defer l.ref.p.producers.Mu.RUnlock()
	for _, kind := range stateKinds {
		if kind.save != nil {
			kind.save(&l.ref.p.shared, &saved)
		}
	}
	return saved
}

// Entries returns the Raft entries that restore s.
func (s SavedState) Entries() (entries [][]byte) {
	for _, kind := range stateKinds {
		if kind.restore != nil {
			entries = append(entries, kind.restore(s)...)
		}
	}
	return entries
}

// applyStateEntry reports whether entry belongs to a kind.
func (c *core) applyStateEntry(entry []byte) bool {
	for _, kind := range stateKinds {
		if len(entry) == kind.entryBytes && entry[0] == kind.entry {
			kind.apply(c, entry)
			return true
		}
	}
	return false
}

// applyForget is called with producers.Mu held.
func (c *core) applyForget(data []byte) {
	end := record.Offset(binary.BigEndian.Uint64(data[1:]))
	for _, kind := range stateKinds {
		if kind.forget != nil {
			kind.forget(c.producers.State, end)
		}
		if kind.forgetBeforeHiding != nil && data[0] == mirror.ForgetHostsKind {
			kind.forgetBeforeHiding(c.producers.State, end)
		}
	}
	c.mirror.Forgotten()
}

var blanksKey = stateKey{persistence.KeySnapshot, 'b'}

func (c *core) restoreBlanks(*partitionlog.Index, record.Offset) error {
	value, _, err := c.log.Get(blanksKey.in(c.log))
	c.check.RestoreBlanks(value)
	return err
}

// A restore does not read tiered batches, so it tells the partition how far edge hosts had written.
// A host that has missed an acknowledgement would otherwise send that batch again.

const (
	// hostEntry is the Raft entry with one such position; see FORMAT.md.
	hostEntry      = 4
	hostEntryBytes = 25
)

func (s *shared) saveHosts(saved *SavedState) { saved.Hosts = s.producers.State.HostPositions() }

func hostEntries(saved SavedState) (entries [][]byte) {
	for _, h := range saved.Hosts {
		entry, _ := binary.Append([]byte{hostEntry}, binary.BigEndian, [...]int64{h.ID, h.Position, h.Time}) // its size is fixed
		entries = append(entries, entry)
	}
	return entries
}

func (c *core) applyHost(entry []byte) {
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[1+8*i:])) }
	c.producers.State.RestoreHost(partitionlog.HostPosition{ID: field(0), Position: field(1), Time: field(2)})
}
