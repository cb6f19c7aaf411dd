package discovery

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"
)

const (
	votersMax = 3

	// settleTime is how long no further broker must have come. Running members reconnect to
	// ZooKeeper and redial their peers every second, so they show within it.
	settleTime = 3 * time.Second
	// peersWait is for brokers that the settings suggest. It has to end: they may start only
	// once this one is healthy.
	peersWait = 8 * time.Second
	// zooKeeperWait outlasts its start.
	zooKeeperWait = 20 * time.Second
	// zooKeeperWaitWithPeers is for a new broker that may be one of several.
	zooKeeperWaitWithPeers = time.Minute
	// conflictWait outlasts the session of a broker that was killed (Kafka's: 18 s), and then a gathering.
	conflictWait = 30 * time.Second
)

// SetVoters is the remedy where brokers cannot find each other through ZooKeeper.
const SetVoters = "give every broker an id and the same KAFKA_CONTROLLER_QUORUM_VOTERS, such as 1@kafka1:9099,2@kafka2:9099,3@kafka3:9099 " +
	"(each broker's id and host name, and a free port)"

// conflict is why a broker must not serve: there would be two clusters.
type conflict string

func (c conflict) Error() string { return string(c) }

// view is what a broker knows besides the record in ZooKeeper.
type view struct {
	Broker
	address string
	token   string // for a gathering that it begins
	own     record // what it runs by, or has on disk; zero before either

	leads          bool          // it holds the leader's znode
	standaloneRuns bool          // the record's standalone broker is another, and has a session
	dialed         bool          // a member of a cluster has tried to reach its node port
	waited         time.Duration // since it reached ZooKeeper, or began to try
	unchanged      time.Duration // since the record last changed
}

// step returns what the record must become, and whether the broker may then run by it.
func (v view) step(stored record) (next record, decided bool, err error) {
	if err := v.conflictWith(stored); err != nil {
		return stored, false, err
	}
	self := entry{v.address, v.HasData, v.WasStandalone}
	switch {
	case stored.isCluster():
		return stored.with(v.ID, self), true, nil
	case v.own.isCluster(): // ZooKeeper has lost it
		return v.own.with(v.ID, self), true, nil
	case v.own.Joinable && stored.Standalone == v.ID && len(stored.Brokers) > 0:
		return record{Token: v.token, Voters: []int32{v.ID}, Brokers: stored.Brokers}.with(v.ID, self), true, nil
	case v.own.Standalone != 0:
		return v.own, true, nil
	case v.standaloneRuns:
		return stored.with(v.ID, self), false, nil
	case v.leads && stored.Token != v.token: // the brokers of an earlier gathering may be gone
		return record{Token: v.token}.with(v.ID, self), false, nil
	case !v.leads || v.awaitsOthers(len(stored.Brokers)):
		return stored.with(v.ID, self), false, nil
	}
	next, err = v.conclude(stored)
	return next, err == nil, err
}

func (v view) conflictWith(stored record) error {
	_, listed := stored.Brokers[v.ID]
	switch {
	case v.standaloneRuns && v.own.isCluster():
		return conflict(fmt.Sprintf("broker %d runs standalone, without the data of this broker's cluster. "+
			"Stop it, start the others, then start it with an empty volume", stored.Standalone))
	case v.standaloneRuns && v.HasData:
		return conflict(fmt.Sprintf("broker %d runs standalone, this broker has data too, and clusters cannot merge; give one an empty volume", stored.Standalone))
	case v.standaloneRuns && (!v.Joinable || !stored.Joinable):
		return conflict(fmt.Sprintf("broker %d runs standalone, and it or this broker cannot open a node port now; restart all brokers together", stored.Standalone))
	case !listed && len(stored.Brokers) >= brokersMax:
		return conflict(fmt.Sprintf("at most %d brokers find each other through ZooKeeper; %s", brokersMax, SetVoters))
	case stored.isCluster() && v.hasOtherData(stored):
		return conflict(fmt.Sprintf("brokers %v have formed a cluster without this broker's data. To join them, give this broker an empty volume. "+
			"To keep its data, give them and ZooKeeper empty volumes, and restart all together", stored.ids()))
	}
	return nil
}

// hasOtherData reports whether the broker's store belongs to another cluster than the stored one.
func (v view) hasOtherData(stored record) bool {
	if v.own.isCluster() {
		return v.own.Token != stored.Token
	}
	return v.WasStandalone && !stored.Brokers[v.ID].WasStandalone
}

func (v view) standalone() record { return record{Standalone: v.ID, Joinable: v.Joinable} }

func (v view) awaitsOthers(present int) bool {
	expectsMore := !v.HasData && v.Peers >= PeersPossible && present < votersMax
	return v.dialed || v.unchanged < settleTime || expectsMore && v.waited < peersWait
}

// conclude ends a gathering. A broker with data is the only bootstrap voter, and the others join it.
func (v view) conclude(r record) (record, error) {
	ids := r.ids()
	withData := slices.DeleteFunc(r.ids(), func(id int32) bool { return !r.Brokers[id].HasData })
	switch {
	case len(ids) == 1 && (v.HasData || !v.OpensPort):
		return v.standalone(), nil
	case len(withData) > 1:
		return r, conflict(fmt.Sprintf("brokers %v each have data, and clusters cannot merge; give all but one an empty volume. "+
			"If they were one cluster, %s", withData, SetVoters))
	case len(withData) == 1:
		r.Voters = withData
	default:
		r.Voters = ids[:min(len(ids), votersMax)]
	}
	return r, nil
}

// withoutZooKeeper says whether a starting broker runs standalone although ZooKeeper fails with
// cause. Otherwise it tries again, unless there is an error.
func (v view) withoutZooKeeper(cause error, onLoopback bool) (standalone bool, err error) {
	switch {
	case v.own.isCluster() || v.dialed || v.waited < v.patience(cause, onLoopback):
		return false, nil
	case v.Peers == PeersLikely && !v.HasData:
		return false, fmt.Errorf("broker %d is probably one of several, and ZooKeeper cannot be asked (%w); if it is alone, remove this variable; "+
			"otherwise start ZooKeeper, or %s", v.ID, cause, SetVoters)
	}
	return true, nil
}

// patience is how long a broker that is no member tries to reach ZooKeeper.
func (v view) patience(cause error, onLoopback bool) time.Duration {
	_, unknownHost := errors.AsType[*net.DNSError](cause)
	probablyGone := unknownHost || onLoopback && errors.Is(cause, syscall.ECONNREFUSED)
	expectsPeers := v.Peers >= PeersPossible && !v.HasData
	switch {
	case probablyGone && expectsPeers:
		return peersWait
	case probablyGone:
		return settleTime
	case expectsPeers:
		return zooKeeperWaitWithPeers
	}
	return zooKeeperWait
}
