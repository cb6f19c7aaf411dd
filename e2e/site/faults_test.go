package site

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/admin"
)

// mtu is the size of the largest packet that passes a link which drops large ones.
const mtu = 1400

// fault begins a failure that leaves a connected majority, and returns what ends it.
type fault func() (heal func())

// faults injects one fault at a time, from the test's goroutine.
type faults struct {
	*site
	services  *services
	veteran   *node // is never stopped or killed
	network   deck[fault]
	processes deck[func()]
}

func newFaults(s *site, v *services, veteran *node) *faults {
	f := &faults{site: s, services: v, veteran: veteran}
	f.network.cards = []fault{f.breakLink, f.dropLargePackets, f.isolate}
	f.processes.cards = []func(){
		func() { f.endure(f.kill, f.moment()) },
		func() { f.endure(f.freeze, f.moment()) },
		func() { f.endure(f.stallDisk, f.moment()) },
		f.killMajority,
		f.killActors,
		f.killReplicas,
	}
	return f
}

func (f *faults) ofProcesses() { f.processes.draw(f.rnd)() }

func (f *faults) ofNetwork() { f.endure(f.network.draw(f.rnd), f.moment()) }

// longAbsence keeps a node away for longer than every period.
func (f *faults) longAbsence() {
	f.note("a long absence")
	f.endure(pick[fault](f.rnd, f.kill, f.kill, f.freeze, f.isolate), longestPeriod()+5*time.Second)
}

// loseNode freezes a node until the controller, which is another one, counts it as lost.
func (f *faults) loseNode() {
	ctx, cancel := f.deadline()
	defer cancel()
	status, err := f.veteran.api.Cluster(ctx)
	f.must("ask for the controller", err)
	others := slices.DeleteFunc(f.cluster.all(), func(n *node) bool { return n.Number == int(status.Controller) })
	lost := func() int64 { return int64(firings(f.site)[period.LostNodes.Name]) }
	before := lost()
	heal := f.freezeNode(pick(f.fork(), others...))
	f.must("a connected majority serves", f.services.await(failoverMax, true))
	f.must("a node that is away counts as lost", reaches(f.ctx, "lost nodes", before+1, lost))
	f.note("heal")
	heal()
}

// moment is long enough for the nodes to notice a fault.
func (f *faults) moment() time.Duration {
	return time.Duration(2000+f.rnd.IntN(10_000)) * time.Millisecond
}

// endure holds a fault for at least some time, and until clients have gone on.
func (f *faults) endure(begin fault, atLeast time.Duration) {
	heal := begin()
	began := time.Now()
	f.must("a connected majority serves", f.services.await(failoverMax, true))
	f.note("clients go on after %.1fs", time.Since(began).Seconds())
	if left := atLeast - time.Since(began); left > 0 {
		backoff.Sleep(f.ctx, left)
		f.must("a connected majority still serves", f.services.await(failoverMax, true))
	}
	f.note("heal")
	heal()
}

func (f *faults) kill() (heal func()) {
	n := pick(f.rnd, f.cluster.all(f.veteran)...)
	f.note("kill %s", n.Name())
	n.kill()
	return func() {
		f.must("all nodes know the leaders", awaitLeaderless(f.ctx, f.cluster))
		f.cluster.start(f.current, n)
	}
}

func (f *faults) freeze() (heal func()) { return f.freezeNode(pick(f.rnd, f.cluster.all()...)) }

func (f *faults) freezeNode(n *node) (heal func()) {
	f.note("freeze %s", n.Name())
	n.serving.Store(false)
	n.frozen.Store(true)
	n.Pause()
	return func() {
		n.Resume()
		n.frozen.Store(false)
		n.serving.Store(true)
	}
}

func (f *faults) stallDisk() (heal func()) {
	n := pick(f.rnd, f.cluster.all()...)
	f.note("stall the disk of %s", n.Name())
	f.cluster.must("chaos", "stall-disk", n.Name(), "--for", "5m", "--detach", "--server", n.Data)
	return func() { f.cluster.must("chaos", "heal", "--server", n.Data) }
}

func (f *faults) breakLink() (heal func()) {
	from := pick(f.rnd, f.cluster.all()...)
	return f.drop(0, from, pick(f.rnd, f.cluster.all(from)...))
}

func (f *faults) dropLargePackets() (heal func()) {
	from := pick(f.rnd, f.cluster.all()...)
	peers := f.cluster.all(from)
	if f.rnd.IntN(3) == 0 {
		peers = []*node{pick(f.rnd, peers...)}
	}
	return f.drop(mtu, from, peers...)
}

// isolate cuts a node off from its peers. Clients still reach it.
func (f *faults) isolate() (heal func()) {
	from := pick(f.rnd, f.cluster.all()...)
	return f.drop(0, from, f.cluster.all(from)...)
}

// drop discards the packets above a size between a node and some peers, in one direction or both.
func (f *faults) drop(above int, n *node, peers ...*node) (heal func()) {
	direction := pick(f.rnd, "->", "<-", "<->")
	f.suspect.Store(n)
	var names []string
	for _, peer := range peers {
		names = append(names, peer.Name())
		if direction != "<-" {
			f.cluster.machines.Drop(n.machine, peer.machine, above)
		}
		if direction != "->" {
			f.cluster.machines.Drop(peer.machine, n.machine, above)
		}
	}
	f.note("drop packets above %d bytes: %s %s %v", above, n.Name(), direction, names)
	return func() {
		f.suspect.Store(nil)
		for _, each := range append(peers, n) {
			f.cluster.machines.Accept(each.machine)
		}
	}
}

func (f *faults) killMajority() {
	f.note("kill all nodes but %s, and start them", f.veteran.Name())
	for _, n := range f.cluster.all(f.veteran) {
		n.kill()
	}
	f.cluster.start(f.current, f.cluster.all(f.veteran)...)
}

// killActors crashes an actor of each of three kinds. Drawing the kind first keeps the many
// partitions and clients from taking every turn.
func (f *faults) killActors() {
	n, rnd := pick(f.rnd, f.cluster.all()...), f.fork() // the tree differs from run to run
	ctx, cancel := f.deadline()
	defer cancel()
	tree, err := n.api.ActorTree(ctx)
	f.must("list the actors", err)
	var kinds deck[string]
	paths := map[string][]string{}
	var collect func(admin.ActorNode)
	collect = func(parent admin.ActorNode) {
		for _, a := range parent.Children {
			if !slices.Contains(kinds.cards, a.Kind) {
				kinds.cards = append(kinds.cards, a.Kind)
			}
			paths[a.Kind] = append(paths[a.Kind], a.Path)
			collect(a)
		}
	}
	collect(tree)
	for range 3 {
		path := pick(rnd, paths[kinds.draw(rnd)]...)
		err := n.api.KillActor(ctx, path) // it may have ended meanwhile
		f.note("kill the actor %s on %s; error: %v", path, n.Name(), err)
	}
}

// replicaDown is long enough for a node to notice that an actor is down.
const replicaDown = 4 * time.Second

// killReplicas keeps a replica of each probed partition down for a while, spread over the nodes.
func (f *faults) killReplicas() {
	ctx, cancel := f.deadline()
	defer cancel()
	list, err := describe(ctx, f.cluster, "probe")
	f.must("list the replicas", err)
	killed := map[int32]int{}
	for _, p := range list {
		node := slices.MinFunc(p.Replicas, func(a, b int32) int { return killed[a] - killed[b] })
		killed[node]++
		// A replica that is being moved may have gone meanwhile.
		_, err := f.cluster.run(f.ctx, "chaos", "kill-actor", fmt.Sprintf("broker/partition/%s-%d", p.Topic, p.Partition),
			"--node", fmt.Sprint("n", node), "--for", replicaDown.String(), "--detach")
		f.note("kill the replica of %v on n%d; error: %v", p, node, err)
	}
	back := time.Now().Add(replicaDown)
	f.must("a connected majority serves", f.services.await(failoverMax, true))
	backoff.Sleep(f.ctx, time.Until(back))
}
