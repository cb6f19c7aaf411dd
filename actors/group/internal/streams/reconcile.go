package streams

import "maps"

// Progress is how far a member is on the way to its target. Its maps are replaced, never changed.
//
// A member first gives up what its target lacks, and keeps its epoch until it has reported that.
// Only then does it get new tasks, each once its holder has given it up.
type Progress struct {
	Epoch    int32      `json:"epoch"`
	Previous int32      `json:"previous"` // the epoch before
	Assigned Assignment `json:"assigned,omitempty"`
	// Revoking is what it was told to give up, and may still run.
	Revoking Assignment `json:"revoking,omitempty"`
	// Since is the epoch at which it got each active task of Assigned and Revoking.
	Since map[Task]int32 `json:"since,omitempty"`
}

// Reached reports whether nothing is left to do for the target of an epoch.
func (p Progress) Reached(target Assignment, epoch int32) bool {
	return p.Epoch == epoch && len(p.Revoking) == 0 && maps.Equal(p.Assigned, target)
}

// Equal reports whether no step lies between p and other.
func (p Progress) Equal(other Progress) bool {
	return p.Epoch == other.Epoch && maps.Equal(p.Assigned, other.Assigned) && maps.Equal(p.Revoking, other.Revoking)
}

// Covers reports whether the member may still have all of owned.
func (p Progress) Covers(owned Assignment) bool {
	for task, role := range owned {
		if max(p.Assigned[task], p.Revoking[task]) < role {
			return false
		}
	}
	return true
}

// ActiveSince reports whether the member has run a task without a break since an epoch.
func (p Progress) ActiveSince(task Task, epoch int32) bool {
	since, active := p.Since[task]
	return active && since <= epoch
}

// Holders knows who has each task or has yet to give it up. With it, Reconcile never lets two
// members run a task, nor two members of a process open its state.
type Holders struct {
	active map[Task]int
	local  map[processTask]int
}

type processTask struct {
	process string
	task    Task
}

// NewHolders returns those of a group without members.
func NewHolders() Holders { return Holders{map[Task]int{}, map[processTask]int{}} }

// Add counts the tasks of a member.
func (h Holders) Add(process string, p Progress) { h.count(process, p, 1) }

// Remove undoes Add.
func (h Holders) Remove(process string, p Progress) { h.count(process, p, -1) }

func (h Holders) count(process string, p Progress, delta int) {
	for _, tasks := range []Assignment{p.Assigned, p.Revoking} {
		for task, role := range tasks {
			addCount(h.local, processTask{process, task}, delta)
			if role == Active {
				addCount(h.active, task, delta)
			}
		}
	}
}

func addCount[K comparable](counts map[K]int, key K, delta int) {
	counts[key] += delta
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// Reconcile moves a member towards the target of an epoch, and updates h. owned is what the
// member reports to have; nil if it has not said.
func (h Holders) Reconcile(process string, p Progress, target Assignment, epoch int32, owned Assignment) Progress {
	if p.Reached(target, epoch) || mayStillHave(p.Revoking, owned) {
		return p
	}
	h.Remove(process, p)
	next := p.revoke(target)
	if !mayStillHave(next.Revoking, owned) {
		next.Revoking = nil
		h.grant(process, next.Assigned, target)
		if p.Epoch != epoch {
			next.Previous, next.Epoch = p.Epoch, epoch
		}
	} else if len(p.Revoking) > 0 && p.Epoch < epoch {
		// What it has just given up is free, so its late commits of that must be fenced.
		next.Previous, next.Epoch = p.Epoch, p.Epoch+1
	}
	for _, task := range append(next.Assigned.Tasks(Active), next.Revoking.Tasks(Active)...) {
		next.Since[task] = epoch
		if p.Assigned[task] == Active {
			next.Since[task] = p.Since[task]
		}
	}
	h.Add(process, next)
	return next
}

// revoke splits the assigned tasks. One that changes its role is a standby meanwhile, so that
// the member keeps its state open.
func (p Progress) revoke(target Assignment) Progress {
	next := Progress{Epoch: p.Epoch, Previous: p.Previous, Assigned: Assignment{}, Revoking: Assignment{}, Since: map[Task]int32{}}
	for task, role := range p.Assigned {
		if target[task] != Unassigned {
			next.Assigned[task] = min(role, target[task])
		}
		if target[task] < role {
			next.Revoking[task] = role
		}
	}
	return next
}

// grant adds the free tasks of target to assigned.
func (h Holders) grant(process string, assigned, target Assignment) {
	for task, role := range target {
		if h.local[processTask{process, task}] == 0 && (role == Standby || h.active[task] == 0) {
			assigned[task] = role
		}
	}
}

func mayStillHave(revoking, owned Assignment) bool {
	for task, role := range revoking {
		if owned == nil || owned[task] >= role {
			return true
		}
	}
	return false
}
