package source

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/record"
)

// deadLetterLogInterval is how often dead letters are logged while they keep coming.
const deadLetterLogInterval = time.Minute

// rejected holds the dead letters of one batch until they are on disk.
type rejected struct {
	letters  []deadletter.Letter
	written  bool
	redacted int  // of the letters
	final    bool // the source is stopping, and cannot wait for room in the queue
}

// deadLetters is the interceptor.DeadLetters of one run of a source. emitter.mu guards it.
type deadLetters struct {
	spec       *Spec
	self       *actor.PID
	names      []string // of the interceptors
	chain      []interceptor.Interceptor
	logged     time.Time
	loggedFull time.Time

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
	d.into.letters = append(d.into.letters, deadletter.NewLetter(from, batch, i, code, reason))
}

// write returns nil when r is on disk. After an error it may be called again.
func (d *deadLetters) write(r *rejected) error {
	if len(r.letters) == 0 || r.written {
		return nil
	}
	// Earlier batches are synced, and this one is written again after a failure.
	file := deadletter.New(d.spec.DeadLetterQueue, d.spec.DeadLetters, d.spec.Store.Cipher())
	if err := file.Full(); err != nil && !r.final {
		d.logFull("batches with a rejected event are refused", "err", err)
		return err
	}
	for i := range r.letters {
		l := &r.letters[i]
		l.Passed = d.names
		if !passedAll(l) {
			l.Passed = d.names[:d.groupStart(max(0, slices.Index(d.names, l.Interceptor)))]
		}
	}
	for ; r.redacted < len(r.letters); r.redacted++ {
		d.redact(&r.letters[r.redacted])
	}
	discarded, err := file.Add(r.letters)
	if err == nil && discarded < len(r.letters) {
		err = file.Sync()
	}
	if err != nil {
		return err
	}
	r.written = true
	if discarded > 0 {
		d.countDiscarded(r.letters)
		return nil
	}
	total := d.spec.dead.add(r.letters)
	last := &r.letters[len(r.letters)-1] // its reason may quote the event, and is not logged
	d.spec.Tree.Remark(d.self, fmt.Sprintf("interceptors wrote %d events to the dead-letter file %s: %s", total, d.spec.DeadLetters, last.Code))
	if now := time.Now(); now.Sub(d.logged) >= deadLetterLogInterval {
		d.logged = now
		d.spec.Log.Warn("rejected events are written to the dead-letter file",
			"interceptor", last.Interceptor, "events", total, "file", d.spec.DeadLetters, "code", last.Code)
	}
	return nil
}

// countDiscarded counts a batch of letters that a full queue has discarded. Those of a stop are
// lost input, which its report must not offer for a redrive.
func (d *deadLetters) countDiscarded(letters []deadletter.Letter) {
	if letters[0].Code == deadletter.CodeStopped {
		d.spec.Counters.Lost.Add(int64(len(letters)))
	} else {
		d.spec.dead.add(letters)
	}
	d.logFull("the dead-letter queue is full; rejected events are discarded")
}

// passedAll reports whether l was set aside between the interceptors and the channels.
func passedAll(l *deadletter.Letter) bool {
	return l.Code == deadletter.CodeStopped && l.Interceptor == ""
}

// redact applies the redact interceptors that l has not passed.
func (d *deadLetters) redact(l *deadletter.Letter) {
	for _, in := range d.chain[len(l.Passed):] {
		if r, ok := in.(interface{ RedactLetter(*deadletter.Letter) }); ok {
			r.RedactLetter(l)
		}
	}
}

func (d *deadLetters) logFull(message string, args ...any) {
	if now := time.Now(); now.Sub(d.loggedFull) >= deadLetterLogInterval {
		d.loggedFull = now
		d.spec.Log.Error(message, append(args, "file", d.spec.DeadLetters)...)
	}
}

// groupStart is i, or the first of the consecutive Java interceptors that i is one of: they run as one.
func (d *deadLetters) groupStart(i int) int {
	for i > 0 && i < len(d.chain) && isJava(d.chain[i]) && isJava(d.chain[i-1]) {
		i--
	}
	return i
}

// resumeAt is the first interceptor that a redriven letter goes through. It skips those at the
// start of the chain that the event has passed, and so never one that was added since.
func (d *deadLetters) resumeAt(l *deadletter.Letter) int {
	if l.Passed == nil {
		return d.groupStart(max(0, slices.Index(d.names, l.Interceptor)))
	}
	i := 0
	for i < len(d.names) && slices.Contains(l.Passed, d.names[i]) {
		i++
	}
	return d.groupStart(i)
}

// deadCounts counts a source's dead letters over all its runs.
type deadCounts struct {
	mu     sync.Mutex
	byRule map[string]int64
	total  int64
}

func (c *deadCounts) add(letters []deadletter.Letter) (total int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRule == nil {
		c.byRule = map[string]int64{}
	}
	for i := range letters {
		if l := &letters[i]; l.Code == deadletter.CodeStopped {
			c.byRule[l.Code]++
		} else {
			c.byRule["interceptor "+l.Interceptor]++
		}
	}
	c.total += int64(len(letters))
	return c.total
}

// DeadLetters is how many records each interceptor wrote to the dead-letter file. Those that had
// reached no channel at a stop are under "stopped".
func (r Ref) DeadLetters() map[string]int64 {
	r.spec.dead.mu.Lock()
	defer r.spec.dead.mu.Unlock()
	return maps.Clone(r.spec.dead.byRule)
}
