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
	steps      []deadletter.Step
	chain      []interceptor.Interceptor
	logged     time.Time
	loggedFull time.Time

	into     *rejected
	current  int    // the interceptor that is running
	rejected int    // how many events of its batch it could not process
	code     string // of the last one

	skipped []bool // the interceptors that a redriven batch has passed already; nil for any other
}

func newDeadLetters(spec *Spec, self *actor.PID) *deadLetters {
	return &deadLetters{spec: spec, self: self, names: spec.Settings.List("interceptors"), steps: interceptor.Steps(spec.Settings)}
}

// collect says where Add puts what interceptor i rejects.
func (d *deadLetters) collect(into *rejected, i int) {
	d.into, d.current = into, i
	d.rejected = 0
}

func (d *deadLetters) skips(i int) bool { return d.skipped != nil && d.skipped[i] }

// CountRejected counts an event that the running interceptor could not process.
func (d *deadLetters) CountRejected(code string) {
	d.rejected++
	d.code = code
}

// Add implements interceptor.DeadLetters.
func (d *deadLetters) Add(batch *record.Slab, i int, code, reason string) {
	d.CountRejected(code)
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
		l.Chain = d.steps
		l.Passed = d.passedBy(l)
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

// passedBy names the interceptors that a new letter has passed.
func (d *deadLetters) passedBy(l *deadletter.Letter) []string {
	if l.Code == deadletter.CodeStopped && l.Interceptor == "" { // between the interceptors and the channels
		return d.names
	}
	rejecter := d.groupStart(max(0, slices.Index(d.names, l.Interceptor)))
	names := []string{}
	for i, name := range d.names {
		if i < rejecter || d.skips(i) {
			names = append(names, name)
		}
	}
	return names
}

// redact keeps off the disk what the redact interceptors that l has not passed can find. A line
// that is yet to be parsed stays whole: masked, it would not match, lose fields or be hashed twice.
func (d *deadLetters) redact(l *deadletter.Letter) {
	if _, unparsed := interceptor.UnparsedLine(l); unparsed {
		return
	}
	for i, in := range d.chain {
		if slices.Contains(l.Passed, d.names[i]) {
			continue
		}
		if d.steps[i].Kind == "parse" {
			return
		}
		if r, ok := in.(interceptor.LetterRedactor); ok {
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

// skip sets the interceptors that the next batch leaves out. Consecutive Java interceptors run
// as one, so they are left out only together.
func (d *deadLetters) skip(passed []bool) {
	d.skipped = passed
	for i := range passed {
		if !passed[i] {
			passed[d.groupStart(i)] = false
		}
	}
	for i := range passed {
		passed[i] = passed[d.groupStart(i)]
	}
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
