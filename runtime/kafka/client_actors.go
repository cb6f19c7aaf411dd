package kafka

import (
	"errors"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/supervise"
)

// clientActors are the actors of a connection. Each is spawned by the first request
// that needs it. The connection and its actors end together, whichever ends first.
type clientActors struct {
	producer producer.Ref
	consumer consumer.Ref
}

func (a clientActors) drain() {
	if a.consumer != (consumer.Ref{}) {
		a.consumer.Drain()
	}
}

func (a clientActors) stop() {
	if a.producer != (producer.Ref{}) {
		a.producer.Stop()
	}
	if a.consumer != (consumer.Ref{}) {
		a.consumer.Stop()
	}
}

// producer returns the producer actor of r's connection. If that cannot be spawned
// it closes the connection. Only the reader calls it.
func (h *produceHandler) producer(r *request) (_ producer.Ref, ok bool) {
	c := r.conn
	if actors := c.actors; actors.producer == (producer.Ref{}) {
		var err error
		actors.producer, err = h.spawn(producer.Spec{Peer: peerOf(c.socket), Ended: c.actorEnded})
		ok := c.adopt(actors, err)
		return actors.producer, ok
	}
	return c.actors.producer, true
}

// consumer is like producer.
func (h *fetchHandler) consumer(r *request) (_ consumer.Ref, ok bool) {
	c := r.conn
	if actors := c.actors; actors.consumer == (consumer.Ref{}) {
		var err error
		actors.consumer, err = h.spawn(consumer.Spec{Peer: peerOf(c.socket), Sessions: h.sessions, Ended: c.actorEnded})
		ok := c.adopt(actors, err)
		return actors.consumer, ok
	}
	return c.actors.consumer, true
}

// adopt takes the result of a spawn, and tells the new actor what has happened to
// the connection meanwhile.
func (c *conn) adopt(actors clientActors, err error) bool {
	if err != nil {
		c.fail(err)
		return false
	}
	c.mu.Lock()
	c.actors = actors
	closed, drain := c.closed, c.drain
	c.mu.Unlock()
	switch {
	case closed:
		actors.stop()
	case drain:
		actors.drain()
	}
	return true
}

func (c *conn) actorEnded(reason error) {
	if _, panicked := errors.AsType[*supervise.Failure](reason); panicked {
		c.server.panics.Add(1)
	}
	c.fail(reason)
}
