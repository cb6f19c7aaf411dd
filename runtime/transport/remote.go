package transport

import (
	"strconv"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

// remote is the process behind all PIDs of another node.
type remote struct {
	t    *Transport
	node int32
}

func address(node int32) string { return strconv.Itoa(int(node)) }

// resolve makes processes of the PIDs that are not of this node.
func (t *Transport) resolve(pid *actor.PID) (actor.Process, bool) {
	node, err := strconv.ParseInt(pid.Address, 10, 32)
	if err != nil || node < 1 {
		return nil, false
	}
	return &remote{t, int32(node)}, true
}

// peer is the node in its present session, nil when pid is of an earlier one. A
// PID that came with a message is good for the session it came in; one that
// was made of a node's number and a name is good always.
func (r *remote) peer(pid *actor.PID) *peer {
	p := (*r.t.peers.Load())[r.node]
	if p == nil || pid.RequestId != 0 && pid.RequestId != p.session {
		return nil
	}
	return p
}

// SendUserMessage sends a message to an actor. A question needs a node that is
// up, so that its answer finds the way back; all else one that is heard.
func (r *remote) SendUserMessage(pid *actor.PID, message any) {
	_, msg, sender := actor.UnwrapEnvelope(message)
	p := r.peer(pid)
	ok := p != nil && p.heard(r.t)
	if ok && sender != nil {
		ok = p.up.Load() && r.t.isHere(sender) && p.ask(sender.Id)
	}
	if ok && r.t.send(p, pid, sender, msg, false) {
		return
	}
	if ok && sender != nil {
		p.answered(sender.Id)
	}
	r.t.dead(pid, sender, msg)
}

// isHere says that an actor is of this node: an answer cannot be had for
// somebody else.
func (t *Transport) isHere(pid *actor.PID) bool {
	return pid.Address == t.system.ProcessRegistry.Address || pid.Address == "nonhost"
}

// dead tells the sender of a message that it goes nowhere.
func (t *Transport) dead(pid, sender *actor.PID, msg any) {
	t.figures.undeliverable.Add(1)
	t.system.EventStream.Publish(&actor.DeadLetterEvent{PID: pid, Message: msg, Sender: sender})
}

// send sends a message to an actor of a peer.
func (t *Transport) send(p *peer, to, from *actor.PID, msg any, system bool) bool {
	pooled := buffers.Get().(*[]byte)
	sender := ""
	if from != nil {
		sender = from.Id
	}
	b, err := t.codecs.seal((*pooled)[:0], to.Id, sender, system, msg)
	if err != nil {
		t.log.Error("message not sent", "to", to, "err", err)
		return false
	}
	return t.post(p, Actors, wirebuf.Vector{Own: b}, pooled) == nil
}

// SendSystemMessage sends what protoactor's actors tell each other of their
// lives. What else there is concerns only actors of one node.
func (r *remote) SendSystemMessage(pid *actor.PID, message any) {
	p := r.peer(pid)
	switch m := message.(type) {
	case *actor.Watch:
		if p == nil || !p.heard(r.t) || !p.watch(m.Watcher.Id, pid) {
			r.t.local(m.Watcher.Id, &actor.Terminated{Who: pid, Why: actor.TerminatedReason_AddressTerminated})
			return
		}
		r.t.send(p, pid, nil, watch{m.Watcher.Id}, true) // renew sends it again when it got lost
	case *actor.Unwatch:
		if p != nil {
			p.unwatch(m.Watcher.Id, pid.Id)
			r.t.send(p, pid, nil, unwatch{m.Watcher.Id}, true)
		}
	case *actor.Terminated:
		if p != nil {
			p.forget(m.Who.Id, pid.Id)
			r.t.send(p, pid, nil, terminated{m.Who.Id, m.Why}, true)
		}
	case *actor.Stop:
		if p != nil {
			r.t.send(p, pid, nil, stop{}, true)
		}
	}
}

// Stop stops the actor.
func (r *remote) Stop(pid *actor.PID) { r.SendSystemMessage(pid, &actor.Stop{}) }

// message takes a message for an actor of this node.
func (t *Transport) message(p *peer, payload []byte) {
	e, msg, err := t.codecs.open(payload)
	if err != nil {
		t.refuse(UnknownMessage, p.node, "err", err)
		if e.from != "" && !e.system { // who asked need not wait
			t.send(p, &actor.PID{Address: p.address, Id: e.from}, nil, &actor.DeadLetterResponse{}, false)
		}
		return
	}
	to := &actor.PID{Address: t.system.ProcessRegistry.Address, Id: e.to}
	process, here := t.system.ProcessRegistry.GetLocal(e.to)
	if e.system {
		t.systemMessage(p, process, here, to, msg)
		return
	}
	if e.from != "" {
		msg = &actor.MessageEnvelope{Message: msg, Sender: p.pid(e.from)}
	} else {
		p.answered(e.to)
	}
	process.SendUserMessage(to, msg)
}

// pid is an actor of the peer, in this session.
func (p *peer) pid(id string) *actor.PID {
	return &actor.PID{Address: p.address, Id: id, RequestId: p.session}
}

func (t *Transport) systemMessage(p *peer, process actor.Process, here bool, to *actor.PID, message any) {
	switch m := message.(type) {
	case watch:
		watcher := p.pid(m.watcher)
		if !here {
			t.send(p, watcher, nil, terminated{to.Id, actor.TerminatedReason_NotFound}, true)
		} else if p.remember(to.Id, watcher) {
			process.SendSystemMessage(to, &actor.Watch{Watcher: watcher})
		}
	case unwatch:
		p.forget(to.Id, m.watcher)
		process.SendSystemMessage(to, &actor.Unwatch{Watcher: p.pid(m.watcher)})
	case terminated:
		if who := p.unwatch(to.Id, m.who); who != nil {
			process.SendSystemMessage(to, &actor.Terminated{Who: who, Why: m.why})
		}
	case stop:
		if here {
			process.Stop(to)
		}
	default:
		t.refuse(UnknownMessage, p.node, "err", "a user message is marked as a system message")
	}
}

// local sends a system message to an actor of this node.
func (t *Transport) local(id string, msg any) {
	if process, here := t.system.ProcessRegistry.GetLocal(id); here {
		process.SendSystemMessage(&actor.PID{Address: t.system.ProcessRegistry.Address, Id: id}, msg)
	}
}

// ask notes that an actor here waits for an answer.
func (p *peer) ask(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lost {
		return false
	}
	p.asked[id]++
	return true
}

// answered notes that it has one.
func (p *peer) answered(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := p.asked[id]; n > 1 {
		p.asked[id] = n - 1
	} else {
		delete(p.asked, id)
	}
}

// watch notes that an actor here watches one there.
func (p *peer) watch(watcher string, who *actor.PID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lost {
		return false
	}
	p.watched[pair{watcher, who.Id}] = who
	return true
}

// unwatch forgets it, and returns whom it watched.
func (p *peer) unwatch(watcher, who string) *actor.PID {
	p.mu.Lock()
	defer p.mu.Unlock()
	pid := p.watched[pair{watcher, who}]
	delete(p.watched, pair{watcher, who})
	return pid
}

// remember notes that an actor there watches one here.
func (p *peer) remember(who string, watcher *actor.PID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lost {
		return false
	}
	p.watches[pair{who, watcher.Id}] = watcher
	return true
}

func (p *peer) forget(who, watcher string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.watches, pair{who, watcher})
}

// bury tells all who are concerned that a session is over.
func (t *Transport) bury(p *peer) {
	p.mu.Lock()
	p.lost = true
	watched, watches, asked := p.watched, p.watches, p.asked
	p.watched, p.watches, p.asked = nil, nil, nil
	p.mu.Unlock()
	for w, who := range watched {
		t.local(w.here, &actor.Terminated{Who: who, Why: actor.TerminatedReason_AddressTerminated})
	}
	for w, watcher := range watches { // it would watch for ever
		t.local(w.here, &actor.Unwatch{Watcher: watcher})
	}
	for id := range asked {
		if process, here := t.system.ProcessRegistry.GetLocal(id); here {
			process.SendUserMessage(&actor.PID{Address: t.system.ProcessRegistry.Address, Id: id}, &actor.DeadLetterResponse{})
		}
	}
}

// renew says again who watches whom, since that may have got lost, and forgets
// who asked and is no more.
func (t *Transport) renew() {
	for _, p := range *t.peers.Load() {
		if !p.up.Load() {
			continue
		}
		p.mu.Lock()
		var again []pair
		for w := range p.watched {
			again = append(again, w)
		}
		for id := range p.asked {
			if _, here := t.system.ProcessRegistry.GetLocal(id); !here {
				delete(p.asked, id)
			}
		}
		p.mu.Unlock()
		for _, w := range again {
			t.send(p, &actor.PID{Address: p.address, Id: w.there}, nil, watch{w.here}, true)
		}
	}
}
