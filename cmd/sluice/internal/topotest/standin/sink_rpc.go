package standin

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// requestMax bounds one request to a stand-in server.
const requestMax = 256 << 20

func rpcSink(c *component) {
	if next := c.nextHop(); next != nil {
		c.next = []*component{next}
		c.values["hostname"], c.values["port"] = loopback, next.values["port"]
		c.moved("hostname", "source "+next.ref().String()+" on loopback")
		c.collect(connected{c.ref(), next.ref()})
		return
	}
	c.moved("hostname", "a receiver on loopback")
	c.receive(&rpcReceiver{thrift: c.is("thrift"), deflate: avrorpc.Deflates(c.Settings.String("compression-type"))})
}

// swapForCollector stands in for any sink that delivers at least once.
func swapForCollector(c *component) {
	maps.DeleteFunc(c.values, func(name, _ string) bool {
		return name != "channel" && name != "instances" && !commonName.MatchString(name)
	})
	c.values["type"], c.values["batch-size"] = "avro", c.swappedBatchSize()
	// A local sink that is swapped does nothing with an event that a test could miss.
	c.note(c.pos("type"), c.shown("type"), c.afterRehearsal("an avro sink to a receiver on loopback"), !c.Kind.Has(kinds.Local))
	c.receive(&rpcReceiver{})
}

// nextHop finds the source of this topology that an avro or thrift sink sends to, or nil.
// The file does not say which host runs which agent, so among sources on the sink's port
// one that names the host wins over one that listens on all addresses.
func (c *component) nextHop() (best *component) {
	host, bestRank := normalHost(c.Settings.String("hostname")), 0
	label, _, _ := strings.Cut(host, ".")
	for _, source := range c.r.components {
		if source.category != kinds.Source || !source.is(c.Kind.Name) || source.Settings.Int("port") != c.Settings.Int("port") {
			continue
		}
		bind, rank := normalHost(source.Settings.String("bind")), 0
		switch everywhere := bind == "0.0.0.0" || bind == "::"; {
		case bind == host:
			rank = 3
		case everywhere && (strings.EqualFold(label, source.agent.Name) || host == loopback):
			rank = 2
		case everywhere:
			rank = 1
		}
		if rank > bestRank && !slices.Contains(source.downstream(), c) { // no loops
			best, bestRank = source, rank
		}
	}
	return best
}

func normalHost(host string) string {
	if host = strings.ToLower(strings.Trim(host, " \t[]")); host == "localhost" || host == "::1" {
		return loopback
	}
	return host
}

// connected is the collector of a sink that sends straight to a source of the topology.
type connected struct{ sink, source Ref }

func (c connected) arrivals() ([]Arrival, error) {
	return nil, fmt.Errorf("sink %s sends to source %s of the same topology; expect its events at a sink of agent %s, or run agent %s alone",
		c.sink, c.source, c.source.Agent, c.sink.Agent)
}

// rpcReceiver is an avro or thrift source that keeps what it gets.
type rpcReceiver struct {
	inbox
	thrift, deflate bool
	avro            avrorpc.Server
}

// receive starts r, and points the sink at it.
func (c *component) receive(r *rpcReceiver) {
	listener, err := net.Listen("tcp", loopback+":0")
	if !c.ok(err) {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				r.serve(conn)
				_ = conn.Close() // the sink connects again
			})
		}
	})
	c.onClose(func() error {
		cancel()
		defer running.Wait()
		return listener.Close()
	})
	c.values["hostname"], c.values["port"] = loopback, fmt.Sprint(listener.Addr().(*net.TCPAddr).Port)
	c.collect(r)
}

func (r *rpcReceiver) serve(conn net.Conn) {
	if r.deflate {
		conn = avrorpc.Inflate(conn)
	}
	in := bufio.NewReader(conn)
	var call func(*record.Slab) error
	if r.thrift {
		session := thriftrpc.NewSession(conn, in)
		call = func(batch *record.Slab) error { return r.thriftCall(session, batch) }
	} else {
		session := r.avro.NewSession(conn, in)
		call = func(batch *record.Slab) error { return r.avroCall(session, batch) }
	}
	for err := error(nil); err == nil; {
		batch := record.NewSlab(4 << 10)
		err = call(batch)
		batch.Release()
	}
}

func (r *rpcReceiver) avroCall(session *avrorpc.Session, batch *record.Slab) error {
	head, err := session.Wait()
	if err != nil {
		return err
	}
	name, args, err := session.Read(head, batch, requestMax)
	switch {
	case err != nil || name == "": // a handshake is answered by the session
		return err
	case name == calls.Append:
		_, err = batch.MarkFlumeEvent(args)
	default:
		_, err = batch.MarkFlumeEvents(args)
	}
	if err != nil {
		return err
	}
	r.keep(batch)
	return session.Answer(avrorpc.OK)
}

func (r *rpcReceiver) thriftCall(session *thriftrpc.Session, batch *record.Slab) error {
	if _, err := session.Read(batch, requestMax); err != nil {
		return err
	}
	if err := session.Events(batch); err != nil {
		return err
	}
	r.keep(batch)
	return session.Answer(thriftrpc.OK)
}

func (r *rpcReceiver) keep(batch *record.Slab) {
	all := make([]Arrival, batch.Len())
	for i := range all {
		all[i] = arrivalOf(batch, i)
	}
	r.add(all...)
}
