package balance

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/planner"
	"github.com/sluicehq/sluice/runtime/admin"
)

// world is a job that moves partitions from node 1 to node 2, two at a time.
type world struct {
	*job
	t          *testing.T
	view       view
	now        time.Time
	plan       plan
	partitions map[int32]partitionState
}

var (
	atOrigin = partitionState{replicas: []int32{1}, leader: 1}
	underWay = partitionState{replicas: []int32{1}, target: []int32{2}, leader: 1}
	arrived  = partitionState{replicas: []int32{2}, leader: 2}
)

func newWorld(t *testing.T, moves int32) *world {
	w := &world{t: t, job: new(job), now: time.Unix(1, 0), partitions: map[int32]partitionState{}}
	w.State, w.Options = admin.BalanceRunning, admin.BalanceOptions{MaxMoves: 2, ThrottleBytesPerSecond: new(int64(1000))}
	w.view = view{unavailable: map[int32]string{}, full: map[int32]bool{}, partition: func(key partitionKey) (partitionState, bool) {
		p, ok := w.partitions[key.Index]
		return p, ok
	}}
	w.plan.Nodes = []planner.NodePlan{{Number: 1}, {Number: 2}}
	for i := range moves {
		w.partitions[i] = atOrigin
		m := planner.PlannedMove{Topic: "t", Partition: i, From: []int32{1}, To: []int32{2}, Bytes: 10, WriteBytesPerSecond: 100}
		w.plan.moves = append(w.plan.moves, move{PlannedMove: m})
	}
	w.adopt(w.plan)
	return w
}

// expectStep takes a step from the stored form of the job, as a new controller would.
func (w *world) expectStep(state string, active ...int32) (needsPlan bool) {
	w.t.Helper()
	stored := &job{queue: w.queue}
	if err := json.Unmarshal(encode(w.job), stored); err != nil {
		w.t.Fatal(err)
	}
	w.job = stored
	needsPlan = w.step(w.view, w.now)
	var got []int32
	for _, m := range w.Active {
		got = append(got, m.Partition)
	}
	if w.State != state || !slices.Equal(got, active) {
		w.t.Fatalf("got %s, want it %s with the moves %v", encode(w.job), state, active)
	}
	if throttled := w.encodeThrottle() != nil; throttled != (active != nil) {
		w.t.Fatalf("with the moves %v the throttle is %q", active, w.encodeThrottle())
	}
	return needsPlan
}

func (w *world) expectReplan() {
	w.t.Helper()
	if !w.expectStep(admin.BalanceRunning) {
		w.t.Fatalf("%s asks for no new plan", encode(w.job))
	}
}

func TestAFewMovesRunAtATimeUntilTheirLeadersLead(t *testing.T) {
	w := newWorld(t, 3)
	w.expectStep(admin.BalanceRunning, 0, 1)
	w.partitions[0], w.partitions[1] = underWay, arrived
	w.expectStep(admin.BalanceRunning, 0, 2)
	w.partitions[0], w.partitions[2] = arrived, partitionState{replicas: []int32{2}, leader: -1}
	w.expectStep(admin.BalanceRunning, 2)
	w.partitions[2] = arrived
	w.expectStep(admin.BalanceDone)
	if w.Moved != 3 || w.CopiedBytes != 30 {
		t.Errorf("moved %d partitions and %d bytes, want 3 and 30", w.Moved, w.CopiedBytes)
	}
}

func TestBusyPartitionsDoNotShareALowThrottle(t *testing.T) {
	w := newWorld(t, 2)
	w.Options.ThrottleBytesPerSecond = new(int64(150))
	w.expectStep(admin.BalanceRunning, 0)
	w.rejoin(admin.BalanceOptions{ThrottleBytesPerSecond: new(int64(0))}, w.view)
	w.expectStep(admin.BalanceRunning, 0, 1)
}

func TestAFailedMoveLeadsToANewPlan(t *testing.T) {
	for name, disturb := range map[string]func(*world){
		"deleted":    func(w *world) { delete(w.partitions, 0) },
		"reassigned": func(w *world) { w.partitions[0] = partitionState{replicas: []int32{1}, target: []int32{3}} },
		"offline":    func(w *world) { w.partitions[0] = partitionState{replicas: []int32{1}, offline: true} },
		"full":       func(w *world) { w.view.full[2] = true },
		"leader": func(w *world) {
			w.partitions[0] = partitionState{replicas: []int32{2}, leader: -1}
			w.expectStep(admin.BalanceRunning, 0)
			w.now = w.now.Add(2 * electionTimeout)
		},
	} {
		w := newWorld(t, 1)
		for range retriesMax + 1 {
			disturb(w)
			w.expectReplan()
			w.adopt(w.plan)
		}
		if w.State != admin.BalanceIncomplete || !strings.Contains(w.Reason, name) {
			t.Errorf("%s: after all retries it is %s: %s", name, w.State, w.Reason)
		}
	}
}

func TestWhatAPlanCannotDoLeavesItIncomplete(t *testing.T) {
	for want, hinder := range map[string]func(*plan){
		"no room":    func(p *plan) { p.Obstacle = "no room" },
		"n3 is down": func(p *plan) { p.leftOut = "n3 is down" },
	} {
		w := newWorld(t, 1)
		hinder(&w.plan)
		w.adopt(w.plan)
		w.partitions[0] = arrived
		w.expectReplan()
		w.plan.moves = nil
		w.adopt(w.plan)
		if w.State != admin.BalanceIncomplete || w.Reason != want {
			t.Errorf("it is %s: %s; want it incomplete: %s", w.State, w.Reason, want)
		}
	}
}

func TestNoMoveStartsWhileANodeIsDownUntilARerun(t *testing.T) {
	w := newWorld(t, 1)
	w.view.unavailable[2] = "node n2 is down"
	if w.expectStep(admin.BalanceRunning) || !strings.Contains(w.Reason, "n2 is down") {
		t.Fatalf("it does not wait: %s", encode(w.job))
	}
	w.rejoin(admin.BalanceOptions{}, w.view)
	w.expectReplan()
}

func TestCancellingOneMoveCancelsTheBalance(t *testing.T) {
	w := newWorld(t, 3)
	w.partitions[0], w.partitions[1] = underWay, underWay
	w.expectStep(admin.BalanceRunning, 0, 1)
	w.partitions[1] = atOrigin
	w.expectStep(admin.BalanceRunning, 0)
	w.partitions[0] = atOrigin
	w.expectStep(admin.BalanceCancelled)
}

func TestALargePlanIsStoredInParts(t *testing.T) {
	w := newWorld(t, 5000)
	if size := len(w.encodeQueue()); size > queueBytesMax*11/10 || w.Planned != 5000 {
		t.Fatalf("%d bytes are stored of %d moves", size, w.Planned)
	}
	for i := range w.partitions {
		w.partitions[i] = arrived
	}
	w.expectReplan()
}

func TestDisksComeLastWithOneMoveForEachNode(t *testing.T) {
	w := newWorld(t, 1)
	w.plan.severalDisks = true
	w.plan.DiskMoves = []planner.DiskMove{{Node: 1}, {Node: 1, Partition: 1}, {Node: 2}}
	w.adopt(w.plan)
	w.partitions[0] = arrived
	w.expectReplan()
	w.adopt(w.plan)
	for _, want := range []int{2, 1} {
		w.expectStep(admin.BalanceRunning)
		active := w.activeDiskMoves()
		if len(active) != want {
			t.Fatalf("%v are active, want %d moves", active, want)
		}
		for _, m := range active {
			w.endDiskMove(m, "")
		}
	}
	w.expectStep(admin.BalanceDone)
}

func TestAStuckMoveHoldsUpNoOther(t *testing.T) {
	w := newWorld(t, 4)
	w.partitions[0] = partitionState{replicas: []int32{1}, target: []int32{2}, leader: -1}
	w.expectStep(admin.BalanceRunning, 0, 1)
	w.now = w.now.Add(stuckAfter)
	w.expectStep(admin.BalanceRunning, 0, 1, 2)
}
