package source

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/persistence/record"
)

// deadLetterLogInterval is how often dead letters are logged while they keep coming.
const deadLetterLogInterval = time.Minute

// rejected holds the dead letters of one batch until they are on disk.
type rejected struct {
	lines [][]byte
	by    []string // the interceptor of each line
	code  string   // of the last line; its reason may quote the event, and is not logged
}

// deadLetters is the interceptor.DeadLetters of one run of a source. emitter.mu guards it.
type deadLetters struct {
	spec   *Spec
	self   *actor.PID
	names  []string         // of the interceptors
	file   *deadletter.File // nil before the first write, and after a failed one
	logged time.Time

	into    *rejected
	current int // the interceptor that is running
}

func newDeadLetters(spec *Spec, self *actor.PID) *deadLetters {
	return &deadLetters{spec: spec, self: self, names: spec.Settings.List("interceptors")}
}

// collect says where Add puts what interceptor i rejects.
func (d *deadLetters) collect(into *rejected, i int) { d.into, d.current = into, i }

// Add implements interceptor.DeadLetters.
func (d *deadLetters) Add(batch *record.Slab, i int, code, reason string) {
	from := deadletter.Origin{Source: d.spec.Name, Interceptor: d.names[d.current]}
	d.into.lines = append(d.into.lines, deadletter.Line(from, batch, i, code, reason))
	d.into.by, d.into.code = append(d.into.by, from.Interceptor), code
}

// write returns nil when r is on disk. After an error it may be called again.
func (d *deadLetters) write(r *rejected) error {
	if len(r.lines) == 0 {
		return nil
	}
	if d.file == nil {
		d.file = deadletter.New(d.spec.DeadLetters, d.spec.Store.Cipher())
	}
	err := d.file.Add(r.lines)
	if err == nil {
		err = d.file.Sync()
	}
	if err != nil {
		d.close() // earlier batches are synced, and this one is written again
		return err
	}
	total := d.spec.dead.add(r.by)
	d.spec.Tree.Remark(d.self, fmt.Sprintf("interceptors wrote %d events to the dead-letter file %s: %s", total, d.spec.DeadLetters, r.code))
	if now := time.Now(); now.Sub(d.logged) >= deadLetterLogInterval {
		d.logged = now
		d.spec.Log.Warn("rejected events are written to the dead-letter file",
			"interceptor", r.by[len(r.by)-1], "events", total, "file", d.spec.DeadLetters, "code", r.code)
	}
	return nil
}

func (d *deadLetters) close() {
	if d.file != nil {
		d.file.Close()
		d.file = nil
	}
}

// deadCounts counts a source's dead letters over all its runs.
type deadCounts struct {
	mu     sync.Mutex
	byRule map[string]int64
	total  int64
}

func (c *deadCounts) add(interceptors []string) (total int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRule == nil {
		c.byRule = map[string]int64{}
	}
	for _, name := range interceptors {
		c.byRule["interceptor "+name]++
	}
	c.total += int64(len(interceptors))
	return c.total
}

// DeadLetters is how many records each interceptor wrote to the dead-letter file.
func (r Ref) DeadLetters() map[string]int64 {
	r.spec.dead.mu.Lock()
	defer r.spec.dead.mu.Unlock()
	return maps.Clone(r.spec.dead.byRule)
}
