package kafka

import (
	"encoding/binary"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

// client is who sent a request.
type client struct {
	id                        string              // client.id
	host                      string              // its address, without the port
	software, softwareVersion string              // from ApiVersions
	principal                 string              // User:ANONYMOUS unless it has authenticated
	token                     string              // the id of the delegation token that it logged in with, if any
	password                  *sasl.Password      // the stored credential that it logged in with, if any
	expires                   time.Time           // its session; zero: never
	inProcess                 *inprocess.Identity // nil for the client of a listener
}

// request is one request of a connection. answer is called exactly once, from
// any goroutine; answers go out in the order of the requests.
type request struct {
	conn        *conn
	api         *api
	key         int16
	version     int16
	correlation int32
	flexible    bool // the header of the answer has tagged fields
	client      client
	// body is the decoded request; nil for an api that walks frame itself.
	body kmsg.Request
	// frame is the body's bytes, for an api that walks them itself. They are the
	// handler's until it calls freeFrame.
	frame  []byte
	buffer []byte        // of GetBuffer, holds frame
	freed  chan struct{} // of a large frame: closed when buffer is given back

	// What the ACL checks leave for later; see access.go.
	amend     func(kmsg.Response) // edits the response; may be nil
	records   recordAccess
	matchable func(topic string) bool // by a subscription's regular expression; nil: all

	changes []audit.Event // recorded before the answer goes out

	came    time.Time // when it was read
	charged int64     // bytes of memory, given back when the request is answered
	// held is the part of charged that comes from a pool; reserved is for the answer.
	held, reserved membudget.Lease

	owes   bool         // the client is to wait if it has changed too much of the cluster
	began  time.Time    // its handler; zero where nobody counts its time
	worked atomic.Int64 // ns that the handler took; 0 while it runs

	// What the connection's lock protects.
	answered bool
	encoded  []byte // an answer of GetBuffer, ready to go out
	late     reply  // or one that is made when its turn has come
}

// reply is an answer that is made when those before it have gone out.
type reply interface {
	// write adds the whole answer, its length included, to out.
	write(out *output)
	// free is called once, when out is written or when nobody wants it any more.
	free()
}

// answer sends resp, which is handed over. It does not block: actors call it.
func (r *request) answer(resp kmsg.Response) {
	r.redirect(resp)
	encoded := r.encode(resp, 0)
	if len(r.changes) == 0 {
		r.conn.answered(r, encoded, nil)
		return
	}
	r.background(func() {
		r.conn.server.o.Audit.Record(r.changes...)
		r.conn.answered(r, encoded, nil)
	})
}

// encode returns the frame of resp in a buffer of GetBuffer; size is a hint.
func (r *request) encode(resp kmsg.Response, size int) []byte {
	if r.amend != nil {
		r.amend(resp)
	}
	r.conn.server.cluster.nameBrokers(resp)
	resp.SetVersion(r.version)
	r.countResponse(resp)
	if told, ok := resp.(kmsg.SetThrottleResponse); ok {
		told.SetThrottle(r.conn.server.throttler.throttle(r, used(resp)))
	}
	b := r.begin(record.GetBuffer(size))
	b = resp.AppendTo(b)
	binary.BigEndian.PutUint32(b, uint32(len(b)-lengthSize))
	return b
}

// answerLate sends what rep writes when its turn comes.
func (r *request) answerLate(rep reply) { r.conn.answered(r, nil, rep) }

// silence ends a request that gets no answer.
func (r *request) silence() { r.conn.answered(r, nil, nil) }

// background runs fn in a goroutine, for the part of a handler that may block.
func (r *request) background(fn func()) { task.Go(r.conn.crashed, func() { r.conn.guard(r, fn) }) }

// refuse ends a request, and the connection with it, where the protocol knows
// no answer.
func (r *request) refuse(err error) {
	r.conn.fail(err)
	r.silence()
}

// freeFrame gives the frame back. Nobody may use it afterwards.
func (r *request) freeFrame() {
	record.PutBuffer(r.buffer)
	r.frame, r.buffer = nil, nil
	if r.freed != nil {
		close(r.freed)
		r.freed = nil
	}
}

// begin appends the header of an answer, with room for its length.
func (r *request) begin(b []byte) []byte {
	b = append(b, 0, 0, 0, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(r.correlation))
	if r.flexible {
		b = append(b, 0)
	}
	return b
}

func (r *request) log() *slog.Logger {
	return r.conn.server.log.With("api", r.api.name, "version", r.version, "client", r.client.id, "host", r.client.host)
}
