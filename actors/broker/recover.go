package broker

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence"
)

// Where the directories of most nodes are gone for good, those that are left have
// no majority, and never will. An operator then gives the others up, on each of the
// nodes that are left and while it is stopped; see replica.DeclareLost for what becomes
// of the groups.

// Bereft is what it means to the groups of a store when nodes are given up.
type Bereft struct {
	// Metadata says that the metadata is one of Groups.
	Metadata bool
	// Groups cannot elect a leader without those nodes, Others can.
	Groups []BereftGroup
	Others int
}

// BereftGroup is a group that goes on with those voters that are left.
type BereftGroup struct {
	Log          string
	Voters, Left []uint64
}

// Examine says what it means to the groups of store when nodes are given up. Each
// of them must have been heard by this one once.
func Examine(store *persistence.Store, nodes []int32) (b Bereft, err error) {
	lost, err := known(store, nodes)
	if err != nil {
		return b, err
	}
	for _, log := range store.RaftLogs() {
		voters, left, needed, err := replica.Needs(log, lost)
		switch {
		case err != nil:
			return b, err
		case !needed:
			b.Others++
			continue
		}
		b.Groups = append(b.Groups, BereftGroup{log.Name(), voters, left})
		b.Metadata = b.Metadata || log.Name() == metadataLogName
	}
	return b, nil
}

// GiveUp has the groups of store go on without nodes, whose directories will never
// be used again: from now on they are refused.
func GiveUp(store *persistence.Store, nodes []int32) error {
	lost, err := known(store, nodes)
	if err != nil {
		return err
	}
	var sets []persistence.KV
	for _, id := range lost {
		v, _, err := store.Get(heardKey(id))
		if err != nil {
			return err
		}
		sets = append(sets, persistence.KV{Key: givenUpKey(id), Value: v})
	}
	for _, log := range store.RaftLogs() {
		sets = append(sets, replica.DeclareLost(log, lost))
	}
	for part := range slices.Chunk(sets, 1000) {
		if err := store.Do(&persistence.Write{Sets: part}); err != nil {
			return err
		}
	}
	return markRecovery(store)
}

// known are the numbers of nodes, all of which were heard once.
func known(store *persistence.Store, nodes []int32) (ids []uint64, err error) {
	for _, n := range nodes {
		id := uint64(n)
		if _, ok, err := store.Get(heardKey(id)); err != nil || !ok {
			if err == nil {
				err = fmt.Errorf("node %d is unknown to this data directory", brokerid.Of(n))
			}
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func givenUpKey(node uint64) []byte {
	return persistence.NodeKey("given-up/" + strconv.FormatUint(node, 10))
}

// GivenUp says whether node was given up when it had the store with this id, which
// is 32 hexadecimal digits.
func GivenUp(store *persistence.Store, node int32, id string) bool {
	var of [16]byte
	v, ok, err := store.Get(givenUpKey(uint64(node)))
	if _, bad := hex.Decode(of[:], []byte(id)); bad != nil || err != nil || !ok {
		return false
	}
	return heardOf(v).Of(of)
}
