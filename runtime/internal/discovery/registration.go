package discovery

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	recordZnode = "sluice-cluster"
	// leaderZnode is ephemeral. Its holder ends a gathering.
	leaderZnode = "sluice-broker"
)

// idZnode is ephemeral, and held by the broker with that id.
func idZnode(id int32) string { return fmt.Sprint("sluice-id-", id) }

const (
	startPoll   = 250 * time.Millisecond
	runningPoll = time.Second
)

// Registration is a broker's presence in ZooKeeper. After Keep, only its goroutine uses the fields
// above stop, until Close has ended it.
type Registration struct {
	view     view
	ensemble zookeeper.Address
	warn     func(format string, args ...any)
	conn     *zookeeper.Conn // nil while disconnected
	running  bool
	since    time.Time // see view.waited
	seen     []byte    // the record, as last read
	changed  time.Time

	stop func()
}

// Register returns once it is decided whether b runs standalone or in which cluster. The caller
// must call Close.
func Register(ctx context.Context, connect string, b Broker, warn func(format string, args ...any)) (_ *Registration, err error) {
	r := &Registration{view: view{Broker: b, token: rand.Text()}, warn: warn, since: time.Now(), stop: func() {}}
	if r.ensemble, err = zookeeper.ParseAddress(connect); err != nil {
		return nil, err
	}
	if r.view.own, err = loadRecord(b.Dir); err != nil {
		return nil, err
	}
	if err := r.awaitDecision(ctx); err != nil {
		r.Close()
		return nil, err
	}
	r.running = true
	return r, nil
}

func (r *Registration) awaitDecision(ctx context.Context) error {
	// Running members redial a broker that has lost its disk. That shows them while ZooKeeper is down or empty.
	port, _ := net.Listen("tcp", r.view.Listen) // a standalone broker does not need it, and a member reports the error
	if port != nil {
		defer func() { _ = port.Close() }()
	}
	r.view.Joinable = r.view.Joinable && port != nil
	told := map[bool]bool{} // once of a conflict, and once of an outage
	for {
		r.view.dialed = r.view.dialed || wasDialed(port)
		decided, obstacle := r.poll(ctx)
		if decided {
			return nil
		}
		if done, err := r.stopsWaiting(obstacle); done || err != nil {
			return err
		}
		if _, isConflict := errors.AsType[conflict](obstacle); obstacle != nil && !told[isConflict] {
			r.warn("waiting: ZooKeeper: %v", obstacle)
			told[isConflict] = true
		}
		if !backoff.Sleep(ctx, startPoll) {
			return ctx.Err()
		}
	}
}

// stopsWaiting decides whether to go on after an inconclusive poll.
func (r *Registration) stopsWaiting(obstacle error) (standalone bool, err error) {
	r.view.waited = time.Since(r.since)
	_, isConflict := errors.AsType[conflict](obstacle)
	switch {
	case obstacle != nil && !isConflict:
		first := r.ensemble.Servers[0]
		standalone, err = r.view.withoutZooKeeper(obstacle, strings.HasPrefix(first, "localhost:") || strings.HasPrefix(first, "127."))
		if standalone {
			r.view.own = r.view.standalone()
			r.warn("warning: cannot ask ZooKeeper for other brokers (%v), so this one runs standalone", obstacle)
		}
		return standalone, err
	case r.view.waited < conflictWait:
		return false, nil
	case isConflict:
		return false, obstacle
	}
	return false, errors.New("another broker runs, and does not register in this ZooKeeper; start all with the same image and ZooKeeper, or " + SetVoters)
}

// wasDialed reports whether a connection waits on port, which may be nil.
func wasDialed(port net.Listener) bool {
	tcp, ok := port.(*net.TCPListener)
	if !ok || tcp.SetDeadline(time.Now().Add(10*time.Millisecond)) != nil {
		return false
	}
	conn, err := tcp.Accept()
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// poll takes one step. An error that is no conflict ends the session.
func (r *Registration) poll(ctx context.Context) (decided bool, err error) {
	if r.conn == nil {
		if r.conn, err = r.ensemble.Dial(ctx); err != nil {
			return false, err
		}
		r.changed = time.Now()
		if r.view.address == "" {
			r.view.address = r.view.nodeAddress(ctx, r.conn.Server)
			r.since = time.Now()
		}
	}
	if err = r.claim(); err == nil {
		decided, err = r.updateRecord()
	}
	if _, isConflict := errors.AsType[conflict](err); err != nil && !isConflict {
		r.disconnect()
	}
	return decided, err
}

// claim takes the ephemeral znodes. While the broker runs, its own earlier session may still have them.
func (r *Registration) claim() error {
	hasID, err := r.conn.Claim(idZnode(r.view.ID), nil)
	if err != nil {
		return err
	}
	if !r.running {
		switch kafkas, err := r.conn.Children("brokers/ids"); {
		case err != nil:
			return err
		case len(kafkas) > 0:
			return conflict("an Apache Kafka broker uses this ZooKeeper, and sluice cannot join it; change the image of all brokers")
		case !hasID:
			return conflict(fmt.Sprintf("another broker has the id %d, or was killed just now; give each its own KAFKA_BROKER_ID", r.view.ID))
		}
	}
	r.view.leads, err = r.conn.Claim(leaderZnode, []byte(r.view.Listeners))
	return err
}

func (r *Registration) updateRecord() (decided bool, err error) {
	var next record
	err = r.conn.Update(recordZnode, func(data []byte) ([]byte, error) {
		stored, err := r.observe(data)
		if err == nil {
			next, decided, err = r.view.step(stored)
		}
		return next.encode(), err
	})
	if err != nil || !decided {
		return false, err
	}
	r.view.own = next
	return true, nil
}

// observe brings the view up to date with the record's data.
func (r *Registration) observe(data []byte) (record, error) {
	if !bytes.Equal(data, r.seen) {
		r.seen = data
		r.changed = time.Now()
	}
	r.view.waited, r.view.unchanged = time.Since(r.since), time.Since(r.changed)
	stored, err := parseRecord(data)
	if err != nil && !r.running { // a running broker restores it
		return stored, conflict(fmt.Sprintf("the znode /%s is damaged (%v); delete it", recordZnode, err))
	}
	r.view.standaloneRuns = false
	if stored.Standalone == 0 || stored.Standalone == r.view.ID {
		return stored, nil
	}
	r.view.standaloneRuns, err = r.conn.Claimed(idZnode(stored.Standalone))
	return stored, err
}

// Cluster returns false for a standalone broker. It must be called before Keep.
func (r *Registration) Cluster() (Cluster, bool) {
	return r.view.own.clusterOf(r.view.ID), r.view.own.isCluster()
}

// Keep stores the decision in the data directory, which the node must have accepted by now, and
// keeps it in ZooKeeper until Close. It calls fatal if another cluster has taken its place there.
// It calls restart once, when a standalone broker has become a member and has to Register again.
func (r *Registration) Keep(fatal func(error), restart func()) {
	r.view.HasData, r.view.WasStandalone = true, !r.view.own.isCluster()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	r.stop = func() {
		cancel()
		<-done
	}
	r.save()
	task.Go(task.Logged(nil, "ZooKeeper registration", fatal), func() {
		defer close(done)
		for backoff.Sleep(ctx, runningPoll) {
			before := r.view.own.encode()
			_, err := r.poll(ctx) // an outage does not concern a running broker
			if _, isConflict := errors.AsType[conflict](err); isConflict {
				fatal(err)
				return
			}
			if !bytes.Equal(before, r.view.own.encode()) {
				r.save()
			}
			if r.view.WasStandalone && r.view.own.isCluster() {
				restart()
				return
			}
		}
	})
}

// save only warns: a node must start on a full disk, and a member's store never runs standalone.
func (r *Registration) save() {
	if !r.view.own.isCluster() {
		return
	}
	if err := r.view.own.save(r.view.Dir); err != nil {
		r.warn("warning: cannot store the cluster's brokers; the next start relies on ZooKeeper: %v", err)
	}
}

// Close ends the session. r may be nil.
func (r *Registration) Close() {
	if r != nil {
		r.stop()
		r.disconnect()
	}
}

func (r *Registration) disconnect() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}
