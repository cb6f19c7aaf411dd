package broker

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A node that comes back with an old copy of its directory, or with another one,
// has promised things that it does not know of. Other nodes remember how far they
// have heard its store was, and the metadata says it, too, a little coarser.

// identify has the exchange tell others of this node's store, and remember theirs.
func (lc *lifecycle) identify() {
	if lc.env.Exchange == nil {
		return
	}
	store := lc.env.Store
	id := replica.Identity{
		Sequence: store.Sequence, Opened: store.OpenedAt(), Settled: lc.registrar.registered, First: replica.GroupOf(metadataTopicID, 0),
		Heard: lc.unmet.heard, Remember: lc.unmet.remember, Told: lc.unmet.told,
		Outdated: func(uint64, uint64) { lc.outdated() },
	}
	if _, err := hex.Decode(id.Store[:], []byte(store.ID())); err != nil {
		lc.env.Log.Error("invalid store id; a stale copy of the data directory cannot be detected", "id", store.ID(), "err", err)
		return
	}
	lc.env.Exchange.Identify(id)
}

// outdated takes note that the store is an old copy. If the node was the only one to
// decide about the metadata by then, it has gone on alone with it: all that runs by that
// starts anew, and waits for the others.
func (lc *lifecycle) outdated() {
	lc.registrar.outdated()
	lc.unmet.meetAll()
	lc.env.goFor("broker", func() {
		lc.starting.Lock()
		defer lc.starting.Unlock()
		if lc.decidedAlone {
			lc.env.under.system.Root.Send(lc.env.under.broker, supervise.Restart{})
		}
	})
}

// untoldAfter is for how long others may still tell of their replicas: those of a
// partition that miss their leader say so every other second.
const untoldAfter = aloneAfter + 5*time.Second

// forsaken says that this node's store is an old copy, and that nobody leads the metadata
// who could tell it what they are.
func (r *Registrar) forsaken() bool {
	metadata, since := r.catalog.metadata.Load(), r.outdatedAt()
	if metadata == nil || since.IsZero() || time.Since(since) < untoldAfter {
		return false
	}
	leader, _ := metadata.Leader()
	return leader == 0
}

// untold says that this will stay so: others follow the metadata, and only this node
// could lead them.
func (r *Registrar) untold() bool {
	if !r.forsaken() {
		return false
	}
	s := r.catalog.metadata.Load().Status()
	return len(s.Learners) > 0 && slices.Equal(s.Voters, []uint64{uint64(r.env.Settings.Node)})
}

// electors are the other nodes that decide who leads the metadata, by name.
func (r *Registrar) electors(voters []uint64) (here, away []string) {
	for _, id := range voters {
		node := int32(id)
		is, _ := r.catalog.image().Broker(node)
		switch name := cmp.Or(is.Name, "node "+strconv.Itoa(int(node))); { // an old copy may lack the name
		case node == r.env.Settings.Node:
		case r.leaders.reachable(node):
			here = append(here, name)
		default:
			away = append(away, name)
		}
	}
	return here, away
}

// Obstacle says what an operator has to do where this node has heard of nobody who leads
// the metadata for a while; "" where it could lead them itself, or who could is not here.
// To give a node up is advice for where nobody else has a vote.
func (r *Registrar) Obstacle() string {
	metadata := r.catalog.metadata.Load()
	if metadata == nil {
		return ""
	}
	voters := metadata.Status().Voters
	here, away := r.electors(voters)
	const old = "no controller is elected, and this node cannot be one: its data directory is an old copy. "
	switch votes, forsaken := len(here)+len(away) < len(voters), r.forsaken(); {
	case forsaken && len(away) > 0:
		return old + "The other voters need a quorum: start " + strings.Join(away, ", ")
	case forsaken && votes && len(here) > 0:
		return old + "Start it with the newest one" + r.keepNewer(voters)
	case forsaken && votes:
		return fmt.Sprintf(old+"Start it with the newest one. "+
			"If that is permanently lost, run on each other node's directory: sluice cluster recover DIR --lost %s", r.env.Name)
	case len(away) == 0 && r.keepNewer(voters) != "":
		return "no controller is elected: too many voters have an old or empty data directory. Start them with their newest ones" + r.keepNewer(voters)
	case votes || len(away) > 0:
		return ""
	}
	return fmt.Sprintf("no controller is elected, though all voters are reachable: run sluice health on %s for the reason", strings.Join(here, ", "))
}

// keepNewer says which side has what if half the voters or more are behind their own past; otherwise "".
func (r *Registrar) keepNewer(voters []uint64) string {
	if r.env.Exchange == nil {
		return ""
	}
	var older, newer []string
	for _, id := range slices.Sorted(slices.Values(voters)) {
		is, _ := r.catalog.image().Broker(int32(id))
		name := strconv.FormatUint(id, 10)
		if strings.HasSuffix(is.Name, name) { // --lost reads the number in a name
			name = is.Name
		}
		self := int32(id) == r.env.Node()
		if self && r.catalog.metadata.Load().Status().Unclean || !self && r.env.Exchange.Behind(id) {
			older = append(older, name)
		} else {
			newer = append(newer, name)
		}
	}
	if len(newer) == 0 || len(older) < len(newer) {
		return ""
	}
	return fmt.Sprintf(". The newer state is on node %s. To go on from it, and lose what only the others have, run there: sluice cluster recover DIR --lost %s",
		strings.Join(newer, ", "), strings.Join(older, ","))
}

func heardKey(node uint64) []byte {
	return persistence.NodeKey("heard/" + strconv.FormatUint(node, 10))
}

func heardOf(v []byte) (h replica.Heard) {
	if len(v) != 24 {
		return h
	}
	return replica.Heard{Store: binary.BigEndian.Uint64(v), Sequence: binary.BigEndian.Uint64(v[8:]), Session: binary.BigEndian.Uint64(v[16:])}
}

// had says whether this node may have had a replica in a life before this one,
// if it was made at an offset of the metadata.
func (r *Registrar) had(image *controller.Image, made record.Offset) bool {
	if r.lives == 0 {
		if me, _ := image.Broker(r.env.Node()); me.Incarnation < r.env.Incarnation {
			return true // the image is from before
		}
		r.lives = image.Epoch
	}
	return made < r.lives
}
