package supervise

import (
	"runtime"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// mailbox holds what is sent to an actor and has not been received. It has no
// bound: all our actors have credits above it. What is sent before the actor has
// started is kept. An actor can be found by its path before its mailbox works:
// whoever talks to a part that dies and is spawned anew at the same path would
// crash the process otherwise.
//
// Nothing is allocated for a message: protoactor's own makes a closure each time
// it wakes, and what moves batches wakes for each.
type mailbox struct {
	meter      *meter
	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	work       func() // receive, bound once

	// suspended: only messages of the actor system are received. It belongs to
	// receive.
	suspended bool
	// undelivered takes the messages of a temporary actor that has stopped. It
	// belongs to receive, too.
	undelivered func(msg any)

	mu      sync.Mutex
	users   line
	systems line
	started bool
	held    bool // by a fault: user messages wait
	working bool // a goroutine runs receive, or is about to
}

// newMailbox returns the producer of mailboxes.
func newMailbox(m *meter) actor.MailboxProducer {
	return func() actor.Mailbox {
		b := &mailbox{meter: m}
		b.work, m.mailbox = b.receive, b
		return b
	}
}

// RegisterHandlers says who receives, and in what goroutine.
func (b *mailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	b.invoker, b.dispatcher = invoker, dispatcher
}

// PostUserMessage brings a message of an actor or goroutine.
func (b *mailbox) PostUserMessage(msg any) { b.post(&b.users, msg) }

// PostSystemMessage brings a message of the actor system.
func (b *mailbox) PostSystemMessage(msg any) { b.post(&b.systems, msg) }

func (b *mailbox) post(to *line, msg any) {
	b.meter.waiting.Add(1)
	b.mu.Lock()
	if _, first := msg.(*actor.Started); first && !b.started {
		to.pushFront(msg) // it is the first that an actor gets
	} else {
		to.push(msg)
	}
	wake := b.wake()
	b.mu.Unlock()
	if wake {
		b.dispatcher.Schedule(b.work)
	}
}

// wake says whether the mailbox has to be scheduled. b.mu is held.
func (b *mailbox) wake() bool {
	if b.working || !b.started {
		return false
	}
	b.working = true
	return true
}

// Start is called once the mailbox works and Started is in it.
func (b *mailbox) Start() {
	b.mu.Lock()
	b.started = true
	wake := b.wake()
	b.mu.Unlock()
	if wake {
		b.dispatcher.Schedule(b.work)
	}
}

// UserMessageCount is the number of messages of actors and goroutines that wait.
func (b *mailbox) UserMessageCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.users.n
}

// receive hands over all that waits.
func (b *mailbox) receive() {
	for b.some() {
		runtime.Gosched()
	}
}

// some hands over messages, until there are none or others should have the
// processor, and says whether to go on. A message that panics is its actor's
// supervisor's business; those behind it are received.
func (b *mailbox) some() (more bool) {
	var msg any
	defer func() {
		if reason := recover(); reason != nil {
			more = true
			b.invoker.EscalateFailure(reason, msg)
		}
	}()
	for range b.dispatcher.Throughput() {
		var system, ok bool
		if msg, system, ok = b.next(); !ok {
			return false
		}
		if system {
			b.system(msg)
		} else {
			b.user(msg)
		}
		b.meter.took()
	}
	return true
}

// deliverOrPost has an idle actor receive msg, and nothing else, on the calling
// goroutine. For a busy one it is PostUserMessage.
func (b *mailbox) deliverOrPost(msg any) {
	b.mu.Lock()
	if !b.started || b.working || b.suspended || b.held {
		b.mu.Unlock()
		b.PostUserMessage(msg)
		return
	}
	b.working = true
	b.mu.Unlock()
	defer func() {
		if reason := recover(); reason != nil {
			b.invoker.EscalateFailure(reason, msg)
		}
		b.mu.Lock()
		more := b.systems.n+b.users.n > 0
		b.working = more
		b.mu.Unlock()
		if more {
			b.dispatcher.Schedule(b.work)
		}
	}()
	b.meter.waiting.Add(1)
	b.user(msg)
	b.meter.took()
}

func (b *mailbox) user(msg any) {
	if b.undelivered != nil {
		b.undelivered(msg)
		return
	}
	b.invoker.InvokeUserMessage(msg)
}

func (b *mailbox) system(msg any) {
	switch msg.(type) {
	case *actor.SuspendMailbox:
		b.suspended = true
	case *actor.ResumeMailbox:
		b.suspended = false
	default:
		b.invoker.InvokeSystemMessage(msg)
	}
}

// next takes the message to be received next. When there is none, whoever posts
// one schedules the mailbox again.
func (b *mailbox) next() (msg any, system, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.systems.n > 0:
		return b.systems.pop(), true, true
	case (!b.suspended && !b.held || b.undelivered != nil) && b.users.n > 0:
		return b.users.pop(), false, true
	}
	b.working = false
	return nil, false, false
}

// line is a queue in a ring.
type line struct {
	ring []any
	at   int // of the first
	n    int
}

const (
	lineMin = 8
	// lineMax is from how many places on a ring that is empty is let go.
	lineMax = 1 << 10
)

func (l *line) push(msg any) {
	l.grow()
	l.ring[(l.at+l.n)&(len(l.ring)-1)] = msg
	l.n++
}

func (l *line) pushFront(msg any) {
	l.grow()
	l.at = (l.at - 1) & (len(l.ring) - 1)
	l.ring[l.at] = msg
	l.n++
}

// grow makes room for one more. The length of a ring is a power of two.
func (l *line) grow() {
	if l.n < len(l.ring) {
		return
	}
	ring := make([]any, max(lineMin, 2*len(l.ring)))
	n := copy(ring, l.ring[l.at:])
	copy(ring[n:], l.ring[:l.at])
	l.ring, l.at = ring, 0
}

func (l *line) pop() any {
	msg := l.ring[l.at]
	l.ring[l.at] = nil
	l.at = (l.at + 1) & (len(l.ring) - 1)
	if l.n--; l.n == 0 && len(l.ring) >= lineMax {
		*l = line{}
	}
	return msg
}
