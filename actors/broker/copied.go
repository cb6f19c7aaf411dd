package broker

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
)

// A restored, repaired or copied store may be from before the cluster grew. Where its metadata
// log has this node as the only voter, nothing in it shows that, and the node would elect
// itself and acknowledge records that the real cluster later discards. So that log is made
// unclean, and waits for the other nodes or for an operator. Partitions wait for current
// metadata, and are then checked against it; see held.go.

// copyState is the value of persistence.CopiedKey.
type copyState byte

const (
	copied   copyState = 1 << iota // until no replica is held back any more
	reviewed                       // the node has registered with a controller since
	vouched                        // an operator says that the metadata need not wait for other nodes
	asIs                           // and accepts the loss of what no node has a complete copy of
)

func readCopyState(store *persistence.Store) (copyState, error) {
	v, _, err := store.Get(persistence.CopiedKey())
	if err != nil || len(v) == 0 {
		return 0, err
	}
	return copyState(v[0]), nil
}

// changeCopyState clears and then sets bits of the stored state.
func changeCopyState(store *persistence.Store, unset, set copyState) (copyState, error) {
	was, err := readCopyState(store)
	next := was&^unset | set
	switch {
	case err != nil || next == was:
	case next == 0:
		err = store.Do(&persistence.Write{Deletes: [][]byte{persistence.CopiedKey()}})
	default:
		err = store.Do(&persistence.Write{Sets: []persistence.KV{{Key: persistence.CopiedKey(), Value: []byte{byte(next)}}}})
	}
	if err != nil {
		return was, fmt.Errorf("record the state of a copied data directory: %w", err)
	}
	return next, nil
}

func (s copyState) unverified() bool { return s&(copied|reviewed) == copied }

// MarkCopied records that store may lack what its node has acknowledged or learned.
func MarkCopied(store *persistence.Store) error {
	_, err := changeCopyState(store, reviewed, copied)
	return err
}

// IsCopy reports whether store was restored or copied, and has not been in its cluster since.
func IsCopy(store *persistence.Store) bool {
	s, _ := readCopyState(store) // Start reports the error
	return s.unverified()
}

// VotersOfCopy returns the voters that a copied store knows; none if it is no copy, or is vouched for.
func VotersOfCopy(store *persistence.Store, self int32) []int32 {
	if s, _ := readCopyState(store); !s.unverified() || s&vouched != 0 { // Start reports the error
		return nil
	}
	return numbers[int32](storedMetadataLog(store, self).Voters)
}

// Vouch lets the node of a copied store lead the metadata without hearing from other nodes.
// With acceptMissing, partitions of which no node has a complete copy go on with what is left.
func Vouch(store *persistence.Store, acceptMissing bool) error {
	set := vouched
	if acceptMissing {
		set |= asIs
	}
	_, err := changeCopyState(store, 0, set)
	return err
}

func raftLogs(store *persistence.Store) map[string]*persistence.Log {
	logs := map[string]*persistence.Log{}
	for _, log := range store.RaftLogs() {
		logs[log.Name()] = log
	}
	return logs
}

const copyWaits = "this data directory was restored, repaired or copied, and the cluster may have gone on without it; waiting for the other nodes. " +
	"If there are none, or they are lost, stop this node and run: sluice cluster recover DIR --as-is --accept-loss"

// guardCopiedMetadata runs before the metadata starts. It reports whether this node takes
// itself for the only voter, and must not act on that.
func (e *nodeEnv) guardCopiedMetadata() (waits bool, err error) {
	store, self := e.Store, uint64(e.Node())
	state, err := readCopyState(store)
	if err != nil || !state.unverified() {
		return false, err
	}
	waits = e.Exchange != nil && state&vouched == 0
	soleBootstrapVoter := slices.Equal(e.Founders, []int32{e.Node()})
	log := raftLogs(store)[metadataLogName]
	if log == nil {
		return waits && soleBootstrapVoter, nil
	}
	has, err := replica.Inspect(log, self)
	switch {
	case err != nil:
		return false, err
	case !slices.Equal(has.Voters, []uint64{self}) && (len(has.Voters) > 0 || !soleBootstrapVoter):
		return false, nil
	case waits:
		return true, store.Do(replica.MarkRestored(log))
	}
	return false, store.Do(replica.Unmark(log))
}

// CopyWaits says why a node on a copied data directory does not serve yet, or returns "".
func (r *Registrar) CopyWaits() string {
	if !r.copyWaits || r.registered() || r.stale.Load() {
		return ""
	}
	return copyWaits
}
