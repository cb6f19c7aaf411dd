package partition

import "slices"

// moving is where the partition is, and where it is sent, as the metadata of a
// cluster has it. A node that it leaves forgets it; one that it comes to begins
// with nothing, also where it has been before.
type moving struct {
	replicas, target []uint64  // no target: it stays
	told             [2]uint64 // the leader that knows the target, and its epoch
}

// settle starts the founders, and has the partition go where it is sent from now on.
func (w *world) settle(founders int) {
	w.replicas = slices.Clone(w.ids[:founders])
	for _, id := range w.ids {
		if n := w.nodes[id]; slices.Contains(w.replicas, id) {
			n.start()
		} else {
			n.away = true
		}
	}
	var turn func()
	turn = func() {
		w.after(100*ms+w.pick(200*ms), turn)
		w.shepherd()
	}
	w.after(second, turn)
}

// move sends the partition to three of the nodes.
func (w *world) move() {
	if w.target != nil {
		return
	}
	list := slices.Clone(w.ids)
	w.rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	w.target = list[:3]
	slices.Sort(w.target)
	w.trace("from %v to %v", w.replicas, w.target)
	for _, id := range w.target {
		if n := w.nodes[id]; n.away {
			n.away, n.unclean, n.disk = false, true, newSimDisk(n)
			n.open()
		}
	}
}

// shepherd tells each leader once where to go.
func (w *world) shepherd() {
	lead := w.leader()
	if lead == nil || w.target == nil {
		return
	}
	told := [2]uint64{lead.id, lead.core.view.Term}
	if w.told == told {
		return
	}
	w.told = told
	list := w.target
	lead.do(func() {
		lead.core.reassign.Retarget(list, nil, func(err error) {
			w.trace("%d on the way to %v: %v", lead.id, list, err)
			switch {
			case err != nil && w.told == told:
				w.told = [2]uint64{}
			case err == nil && slices.Equal(w.target, list):
				w.truth.count.moves++
				w.replicas, w.target, w.told = list, nil, [2]uint64{}
				w.after(w.pick(second), w.leave)
			}
		})
	})
}

// leave has nodes forget the partition that it is not on any more.
func (w *world) leave() {
	for _, id := range w.ids {
		if n := w.nodes[id]; !n.away && !slices.Contains(w.replicas, id) && !slices.Contains(w.target, id) {
			w.trace("%d forgets the partition", id)
			n.life++
			n.core, n.away = nil, true
		}
	}
}
