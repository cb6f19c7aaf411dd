package streams

import (
	"cmp"
	"slices"
)

// Member is a stream thread as the assignor sees it.
type Member struct {
	Process  string // its threads share one state directory
	Previous Assignment
	Offsets  Offsets // of the state on its disk
}

// Assign is the sticky assignor. It returns the targets of members, in their order.
//
//   - Each task is active on one member. The members' counts of active tasks differ by at most
//     one, and so do their counts of stateful ones.
//   - A stateful task has standbys as far as there are processes: no process has a task twice.
//   - Within that, a task stays where it is, or else goes where its state is.
func Assign(t Topology, l Layout, members []Member, standbys int) []Assignment {
	if len(members) == 0 {
		return nil
	}
	var stateful, stateless []Task
	for i, count := range l.Tasks {
		for partition := range count {
			if task := (Task{int32(i), partition}); len(t.Subtopologies[i].Changelogs) > 0 {
				stateful = append(stateful, task)
			} else {
				stateless = append(stateless, task)
			}
		}
	}
	a := newAssignor(members)
	a.assignActive(stateful)
	a.assignActive(stateless)
	a.assignStandbys(stateful, min(standbys, len(a.processes)-1))
	targets := make([]Assignment, len(members))
	for i, th := range a.threads {
		targets[i] = th.target
	}
	return targets
}

type thread struct {
	Member
	process *process
	target  Assignment
}

type process struct {
	threads []*thread
	tasks   map[Task]bool // in the targets of its threads
}

type assignor struct {
	threads   []*thread
	processes map[string]*process
	withState map[Task][]*thread // the freshest state first
	assigned  int                // the sizes of all targets
}

func newAssignor(members []Member) *assignor {
	a := &assignor{processes: map[string]*process{}, withState: map[Task][]*thread{}}
	for _, m := range members {
		if a.processes[m.Process] == nil {
			a.processes[m.Process] = &process{tasks: map[Task]bool{}}
		}
		th := &thread{m, a.processes[m.Process], Assignment{}}
		th.process.threads = append(th.process.threads, th)
		a.threads = append(a.threads, th)
		for task := range m.Previous {
			a.withState[task] = append(a.withState[task], th)
		}
		for task := range m.Offsets {
			if m.Previous[task] == Unassigned {
				a.withState[task] = append(a.withState[task], th)
			}
		}
	}
	for task, threads := range a.withState {
		slices.SortStableFunc(threads, func(x, y *thread) int {
			return cmp.Or(cmp.Compare(y.Previous[task], x.Previous[task]), cmp.Compare(y.Offsets[task], x.Offsets[task]))
		})
	}
	return a
}

// quota lets each thread have base tasks, and spare more threads have one above that.
type quota struct {
	base, spare int
	full        map[*process]bool // known to have no thread with room
}

func (a *assignor) quotaWith(more int) *quota {
	total := a.assigned + more
	q := &quota{base: total / len(a.threads), spare: total % len(a.threads), full: map[*process]bool{}}
	for _, th := range a.threads {
		if len(th.target) > q.base {
			q.spare--
		}
	}
	return q
}

// take reserves room for one more task of th, and reports whether there was any.
func (q *quota) take(th *thread) bool {
	if len(th.target) == q.base && q.spare > 0 {
		q.spare--
		return true
	}
	return len(th.target) < q.base
}

func (a *assignor) assignActive(tasks []Task) {
	q := a.quotaWith(len(tasks))
	// In this order a member that has too many keeps some of each subtopology.
	left := slices.SortedStableFunc(slices.Values(tasks), func(x, y Task) int { return cmp.Compare(x.Partition, y.Partition) })
	left = a.place(left, Active, func(task Task) *thread { return a.previousOwner(task, Active, q) })
	left = a.place(left, Active, func(task Task) *thread { return a.nearState(task, q) })
	slices.SortFunc(left, compareTasks)
	a.place(left, Active, func(task Task) *thread { return leastLoaded(a.threads, task) })
}

func (a *assignor) assignStandbys(tasks []Task, replicas int) {
	left := slices.Repeat(tasks, replicas)
	q := a.quotaWith(len(left))
	q.spare = len(a.threads) // an exact balance is not worth copying state for
	left = a.place(left, Standby, func(task Task) *thread { return a.previousOwner(task, Standby, q) })
	left = a.place(left, Standby, func(task Task) *thread { return a.nearState(task, q) })
	a.place(left, Standby, func(task Task) *thread { return leastLoaded(a.threads, task) })
}

// place gives each task to the thread that choose returns, and returns the tasks without one.
func (a *assignor) place(tasks []Task, role Role, choose func(Task) *thread) (left []Task) {
	for _, task := range tasks {
		th := choose(task)
		if th == nil {
			left = append(left, task)
			continue
		}
		th.target[task] = role
		th.process.tasks[task] = true
		a.assigned++
	}
	return left
}

func (a *assignor) previousOwner(task Task, role Role, q *quota) *thread {
	for _, th := range a.withState[task] {
		if th.Previous[task] == role && !th.process.tasks[task] && q.take(th) {
			return th
		}
	}
	return nil
}

// nearState returns a thread with room in a process that has the task's state.
func (a *assignor) nearState(task Task, q *quota) *thread {
	for _, th := range a.withState[task] {
		if q.full[th.process] || th.process.tasks[task] {
			continue
		}
		if q.take(th) {
			return th
		}
		if sibling := leastLoaded(th.process.threads, task); q.take(sibling) {
			return sibling
		}
		q.full[th.process] = true
	}
	return nil
}

// leastLoaded chooses among the threads whose process does not have the task.
func leastLoaded(threads []*thread, task Task) (best *thread) {
	for _, th := range threads {
		if (best == nil || th.lighterThan(best)) && !th.process.tasks[task] {
			best = th
		}
	}
	return best
}

func (th *thread) lighterThan(other *thread) bool {
	if len(th.target) != len(other.target) {
		return len(th.target) < len(other.target)
	}
	return len(th.process.tasks)*len(other.process.threads) < len(other.process.tasks)*len(th.process.threads)
}
