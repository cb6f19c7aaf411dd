package site

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	nodesMin, nodesMax = replicationFactor, 5
	changePause        = 3 * time.Second
)

// change is a step that the operator may take at any time. Changes run one after the other,
// beside the steps on nodes.
type change struct {
	name string
	do   func(*rand.Rand) error
}

// routine is a change that is repeated after a pause, beside the others.
type routine struct {
	change
	pause time.Duration
}

// deck deals its cards in random order, and each once before any comes again.
type deck[T any] struct{ cards, left []T }

func (d *deck[T]) draw(rnd *rand.Rand) T {
	if len(d.left) == 0 {
		d.left = slices.Clone(d.cards)
	}
	i := rnd.IntN(len(d.left))
	card := d.left[i]
	d.left = slices.Delete(d.left, i, i+1)
	return card
}

// operator follows the manual, in the test's goroutine. Each of its steps begins and ends with a healthy cluster.
type operator struct {
	*site
	services *services
	keys     *keys
	// veteran keeps its process for the whole run, so that its leaks show.
	veteran    *node
	operations deck[func()]
	since      time.Time // when work began
}

func newOperator(s *site, v *services, k *keys) *operator {
	o := &operator{site: s, services: v, keys: k, veteran: pick(s.rnd, s.cluster.all()...)}
	o.operations.cards = []func(){o.restart, o.replaceDisk, o.drain, o.resize, o.move, o.cancelMove, o.startWithoutVolumes}
	return o
}

// work makes the workloads' changes while steps runs.
func (o *operator) work(workloads []workload, steps func(*faults)) {
	o.since = time.Now()
	o.must("a new site works", o.services.await(patience, false))
	changing := o.startChanges(workloads)
	defer func() {
		if o.t.Failed() {
			o.stop()
		}
		changing.stop()
	}()
	steps(newFaults(o.site, o.services, o.veteran))
}

// takeSteps draws steps until it has taken each, and has worked for span. Those on data disks end each
// round, and take no time from the others.
func (o *operator) takeSteps(span time.Duration, cards ...func()) {
	steps, disks := deck[func()]{cards: cards}, newDiskSteps(o)
	for taken := 0; time.Since(o.since) < span || taken < len(cards); taken++ {
		steps.draw(o.rnd)()
		o.settle()
		o.must("each partition has three copies", awaitThreeCopies(o.ctx, o.cluster))
		if len(steps.left) == 0 {
			began := time.Now()
			disks.takeAll()
			span += time.Since(began)
		}
	}
}

func (o *operator) operate() { o.operations.draw(o.rnd)() }

func (o *operator) startChanges(workloads []workload) *loops {
	l := newLoops(o.ctx)
	repeat := func(pause time.Duration, changes ...change) {
		deck, rnd := deck[change]{cards: changes}, o.fork()
		l.every(pause, func(int) {
			c := deck.draw(rnd)
			o.note("  %s", c.name)
			o.check(c.name, c.do(rnd))
		})
	}
	var changes []change
	for _, w := range workloads {
		changes = append(changes, w.changes...)
		for _, r := range w.routines {
			repeat(r.pause, r.change)
		}
	}
	if len(changes) > 0 {
		repeat(changePause, changes...)
	}
	return l
}

func (o *operator) settle() {
	awaitHealthy(o.cluster)
	o.must("a healthy cluster serves", o.services.await(greenFor, true))
}

func (o *operator) victim() *node { return pick(o.rnd, o.cluster.all(o.veteran)...) }

// upgrade is the rolling restart of docs/operate/upgrade.md.
func (o *operator) upgrade(workloads []workload) {
	o.settle()
	for _, i := range o.rnd.Perm(len(o.cluster.all())) {
		n := o.cluster.all()[i]
		o.note("upgrade %s", n.Name())
		n.stop()
		n.addDataDisks()
		o.cluster.start(o.current, n)
		awaitHealthy(o.cluster)
	}
	o.must("two replicas get a third voter", awaitThreeCopies(o.ctx, o.cluster))
	for _, w := range workloads {
		if w.upgrade != nil {
			w.upgrade()
		}
	}
}

func (o *operator) restart() {
	n := o.victim()
	o.note("restart %s", n.Name())
	n.stop()
	o.cluster.start(o.current, n)
}

// restartAll has every node, the veteran too, come back from its disk alone.
func (o *operator) restartAll() {
	o.note("kill all nodes, and start them")
	for _, n := range o.cluster.all() {
		n.kill()
	}
	o.cluster.start(o.current, o.cluster.all()...)
	awaitHealthy(o.cluster)
}

func (o *operator) replaceDisk() {
	n := o.victim()
	o.note("replace the disks of %s", n.Name())
	n.kill()
	o.must("empty the disks", n.emptyDisks())
	o.cluster.start(o.current, n)
}

// drain also restarts the node, which must not undo the order.
func (o *operator) drain() {
	n := o.victim()
	o.note("drain %s, and restart it", n.Name())
	o.cluster.must("cluster", "drain", n.Name(), "--wait", "80s")
	pick(o.rnd, n.stop, n.kill)()
	o.cluster.start(o.current, n)
	o.must("a drained cluster serves", o.services.await(failoverMax, true))
	o.awaitStatus("a drain outlasts a restart", func(s admin.ClusterStatus) bool {
		drained, _ := s.Named(n.Name())
		return drained.State == "draining" && drained.Leaders == 0 && len(s.Behind) == 0
	})
	o.cluster.must("cluster", "health", "--wait", "80s")
	o.drainOthers(n)
	for _, drained := range o.cluster.all() {
		o.cluster.must("cluster", "drain", drained.Name(), "--off")
	}
}

// drainOthers leaves the partitions of restarted, which is still drained, no other node to go to.
func (o *operator) drainOthers(restarted *node) {
	o.note("drain all other nodes")
	for _, n := range o.cluster.all(restarted) {
		o.cluster.must("cluster", "drain", n.Name(), "--wait", "0")
	}
	o.awaitStatus("a drained node that has restarted is the fallback", func(s admin.ClusterStatus) bool {
		fallback, _ := s.Named(restarted.Name())
		return fallback.Fallback && fallback.Leaders == fallback.Replicas
	})
	o.must("a fallback serves", o.services.await(failoverMax, true))
}

func (o *operator) awaitStatus(what string, done func(admin.ClusterStatus) bool) {
	o.must(what, eventually(o.ctx, func(ctx context.Context) error {
		status, err := o.cluster.anyNode().api.Cluster(ctx)
		if err == nil && !done(status) {
			return fmt.Errorf("the cluster is %+v", status)
		}
		return err
	}))
}

func (o *operator) resize() {
	if size := len(o.cluster.all()); size == nodesMin || size < nodesMax && o.rnd.IntN(2) == 0 {
		o.addNode()
	} else {
		o.removeNode()
	}
}

func (o *operator) addNode() {
	n := o.cluster.place(o.cluster.Add())
	n.addDataDisks()
	o.note("add %s", n.Name())
	o.must("a new node's certificate", o.keys.issue("add-node", n.Name()+"="+n.ip))
	o.cluster.start(o.current, n)
	o.cluster.must("cluster", "add", n.Name(), "--wait", "80s")
}

func (o *operator) removeNode() {
	n, dead := o.victim(), o.rnd.IntN(2) == 0
	o.note("remove %s; dead: %v", n.Name(), dead)
	o.cluster.forget(n)
	if dead {
		n.kill()
		o.must("a connected majority serves", o.services.await(failoverMax, true))
	}
	o.cluster.must("cluster", "remove", n.Name(), "--wait", "80s")
	n.kill()
}

// drawMove returns the arguments that move a partition, which is the third.
func (o *operator) drawMove() []string {
	order := o.rnd.Perm(len(o.cluster.all()))
	topic := pick(o.rnd, "orders", "table", "archive", "lines", "copies-old", "__consumer_offsets", "__transaction_state")
	var names []string
	for _, i := range order[:replicasOf(topic)] {
		names = append(names, o.cluster.all()[i].Name())
	}
	return []string{"cluster", "move", fmt.Sprint(topic, "/", o.rnd.IntN(partitions)), "--to", strings.Join(names, ",")}
}

func (o *operator) move() {
	move := o.drawMove()
	o.note("%s, and balance", strings.Join(move, " "))
	o.cluster.must(append(move, "--wait", "80s")...)
	o.cluster.must("cluster", "balance", "--wait", "80s")
}

func (o *operator) cancelMove() {
	move := o.drawMove()
	o.note("%s, throttled, and cancel it", strings.Join(move, " "))
	o.cluster.must("cluster", "throttle", "1KiB")
	o.cluster.must(append(move, "--wait", "0")...)
	backoff.Sleep(o.ctx, time.Duration(o.rnd.IntN(2000))*time.Millisecond)
	_, err := o.cluster.run(o.ctx, "cluster", "move", move[2], "--cancel", "--wait", "80s")
	if err != nil && !strings.Contains(err.Error(), "no reassignment") { // it had nothing to copy
		o.must("a move is cancelled", err)
	}
	o.cluster.must("cluster", "throttle", "off")
	o.awaitStatus("no move is left", func(s admin.ClusterStatus) bool { return len(s.Moves) == 0 })
}
