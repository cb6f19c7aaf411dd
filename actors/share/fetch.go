package share

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// fetch is a request on its way: a ShareFetch, or a ShareAcknowledge, which is
// the first half of one.
type fetch struct {
	request *Request
	session *session
	asked   *kmsg.ShareFetchRequest // nil: only acknowledges
	until   int64                   // ms: when it waits no longer
	pending int                     // acknowledgements that are not kept yet
	closes  bool
	reading bool
	done    bool
	// isolated: there are records, and it waits for a last attempt or for its member to be free for one.
	isolated bool
	waits    []*part

	said   []place // whose acknowledgements came with it, in their order
	codes  map[place]int16
	errors map[place]int16 // of the fetch
	got    []acquired
}

// acquired is what a fetch has of a partition.
type acquired struct {
	place
	runs    []Run
	batches []byte
}

// readMax is how much is read of a partition at once, readStep the first step:
// most members want few records.
const (
	readMax  = 1 << 20
	readStep = 64 << 10
)

func (a *Actor) shareFetch(q *Request, b *kmsg.ShareFetchRequest) {
	id := sessionID{nullable.OrEmpty(b.GroupID), nullable.OrEmpty(b.MemberID)}
	resp := b.ResponseKind().(*kmsg.ShareFetchResponse)
	acks := map[place][]Ack{}
	f := &fetch{request: q, asked: b, until: a.now() + int64(b.MaxWaitMillis), closes: b.ShareSessionEpoch == closing}
	for _, t := range b.Topics {
		for _, p := range t.Partitions {
			at := place{t.TopicID, p.Partition}
			for _, k := range p.AcknowledgementBatches {
				acks[at] = append(acks[at], Ack{k.FirstOffset, k.LastOffset, k.AcknowledgeTypes})
			}
			if len(p.AcknowledgementBatches) > 0 {
				f.said = append(f.said, at)
			}
		}
	}
	var code int16
	if id.member == "" || id.group == "" || b.ShareSessionEpoch == opening && len(acks) > 0 {
		code = kerr.InvalidRequest.Code
	} else {
		f.session, code = a.session(q, id, b.ShareSessionEpoch, a.now())
	}
	if code == 0 && !f.closes && !a.hasRoom(f.session, b) {
		a.close(id)
		code = kerr.ShareSessionLimitReached.Code
	}
	if code != 0 {
		resp.ErrorCode = code
		a.reply(q, resp)
		return
	}
	for _, t := range b.Topics {
		for _, p := range t.Partitions {
			f.session.add(place{t.TopicID, p.Partition})
		}
	}
	for _, t := range b.ForgottenTopicsData {
		for _, p := range t.Partitions {
			f.session.drop(place{t.TopicID, p})
		}
	}
	a.acknowledge(f, acks)
}

func (a *Actor) shareAcknowledge(q *Request, b *kmsg.ShareAcknowledgeRequest) {
	id := sessionID{nullable.OrEmpty(b.GroupID), nullable.OrEmpty(b.MemberID)}
	acks := map[place][]Ack{}
	f := &fetch{request: q, closes: b.ShareSessionEpoch == closing}
	for _, t := range b.Topics {
		for _, p := range t.Partitions {
			at := place{t.TopicID, p.Partition}
			f.said = append(f.said, at)
			for _, k := range p.AcknowledgementBatches {
				acks[at] = append(acks[at], Ack{k.FirstOffset, k.LastOffset, k.AcknowledgeTypes})
			}
		}
	}
	code := kerr.InvalidShareSessionEpoch.Code
	if id.member == "" || id.group == "" {
		code = kerr.InvalidRequest.Code
	} else if b.ShareSessionEpoch != opening {
		f.session, code = a.session(q, id, b.ShareSessionEpoch, a.now())
	}
	if code != 0 {
		resp := b.ResponseKind().(*kmsg.ShareAcknowledgeResponse)
		resp.ErrorCode = code
		a.reply(q, resp)
		return
	}
	a.acknowledge(f, acks)
}

// acknowledge takes over what a member says of records, and goes on when that
// is kept.
func (a *Actor) acknowledge(f *fetch, acks map[place][]Ack) {
	f.codes = map[place]int16{}
	id := f.session.id
	f.pending = 1
	for _, at := range f.said {
		p := a.parts[key{id.group, at.topic, at.partition}]
		if p != nil && p.state != nil {
			a.configure(p)
		}
		_, known := a.World().TopicByID(at.topic)
		switch denied := f.request.topicCode(at.topic); {
		case denied != 0:
			f.codes[at] = denied
		case !known: // deleted, with all that the member had of it
			f.codes[at] = kerr.UnknownTopicID.Code
		case !sound(acks[at]):
			f.codes[at] = kerr.InvalidRequest.Code
		case p != nil && !a.leads(p):
			f.codes[at] = kerr.NotLeaderForPartition.Code
		case p == nil || p.state == nil, renews(acks[at]) && !a.mayRenew(id.group):
			f.codes[at] = kerr.InvalidRecordState.Code
		case !p.state.Acknowledge(a.now()+a.lock(id.group), id.member, acks[at]):
			f.codes[at] = kerr.InvalidRecordState.Code
		default:
			f.pending++
			a.changed(p, func(code int16) {
				if code != 0 {
					f.codes[at] = code
				}
				a.goOn(f)
			})
		}
	}
	if f.closes {
		a.close(id)
	}
	a.goOn(f)
}

// goOn goes on with a fetch when all that it waits for has come.
func (a *Actor) goOn(f *fetch) {
	if f.pending--; f.pending > 0 {
		return
	}
	if f.asked == nil || f.asked.IsRenewAck || f.wantsNothing() || a.ended(f) {
		a.answer(f)
		return
	}
	a.attempt(f)
}

func (f *fetch) wantsNothing() bool {
	return f.asked.MaxBytes <= 0 || f.asked.MaxRecords <= 0 || len(f.session.parts) == 0
}

// attempt reads for a fetch where there is something to read, or parks it.
func (a *Actor) attempt(f *fetch) {
	if f.done || f.reading {
		return
	}
	a.unpark(f)
	f.errors = map[place]int16{}
	var from []*part
	n := len(f.session.parts)
	for i := range n {
		at := f.session.parts[(f.session.turn+i)%n]
		if code := f.request.topicCode(at.topic); code != 0 {
			f.errors[at] = code
			continue
		}
		p, code := a.part(key{f.session.id.group, at.topic, at.partition})
		if code != 0 {
			f.errors[at] = code
			continue
		}
		f.waits = append(f.waits, p)
		p.waiting[f] = true
		if p.state != nil && !p.busy && a.readable(p) {
			from = append(from, p)
		}
	}
	f.session.turn++
	if f.isolated = false; len(from) > 0 {
		from = f.isolate(from)
		f.isolated = len(from) == 0
	}
	switch {
	case len(from) > 0:
		a.read(f, from)
	case len(f.errors) > 0 || a.now() >= f.until:
		a.answer(f)
	default:
		a.parked[f] = true
	}
}

func (a *Actor) unpark(f *fetch) {
	delete(a.parked, f)
	for _, p := range f.waits {
		delete(p.waiting, f)
	}
	f.waits = f.waits[:0]
}

// readable says whether there is something that could be handed out.
func (a *Actor) readable(p *part) bool {
	a.configure(p)
	if p.state.Trim(int64(p.ref.LogStart())) {
		a.changed(p, nil)
	}
	next, may := p.state.Next()
	return may && next < int64(a.end(p)) && p.ref.Prefetch(record.Offset(next))
}

// end is where readers of a group have to stop.
func (a *Actor) end(p *part) record.Offset {
	if a.config(p.group, "share.isolation.level") == "read_committed" {
		return p.ref.LastStable()
	}
	return p.ref.HighWatermark()
}

// read reads in a goroutine. Meanwhile nobody else reads the same partitions.
func (a *Actor) read(f *fetch, from []*part) {
	type job struct {
		part     *part
		from, to record.Offset
	}
	var jobs []job
	for _, p := range from {
		next, _ := p.state.Next()
		p.busy = true
		jobs = append(jobs, job{p, record.Offset(next), a.end(p)})
	}
	f.reading = true
	bytes, records, s := min(int(f.asked.MaxBytes), readMax), f.wanted(), a.shares
	if from[0].state.lastAttemptIsNext() {
		records = 1
	}
	committed := a.config(f.session.id.group, "share.isolation.level") == "read_committed"
	task.Go(s.crashed, func() {
		out := read{fetch: f}
		any := false
		batch := 0
		for _, j := range jobs {
			batch = max(batch, j.part.ref.FirstBatchBound(j.from))
		}
		if !f.reserve(2 * max(bytes, batch)) { // read, then encoded
			bytes = 0
		}
		for _, j := range jobs {
			one := found{part: j.part}
			if bytes > 0 && records > 0 {
				one = readSome(j.part, j.from, j.to, bytes, records, any, committed)
				one.dropUnreadable(s.Logger)
			}
			any = any || one.to > one.from
			bytes -= len(one.batches)
			for _, r := range one.ranges {
				records -= int(r.Last - r.First + 1)
			}
			out.found = append(out.found, one)
		}
		s.put(out)
	})
}

func (f *fetch) reserve(bytes int) bool { return f.request.Reserve == nil || f.request.Reserve(bytes) }

// wanted is how many records a fetch wants.
func (f *fetch) wanted() int {
	return int(f.asked.MaxRecords)
}

// readSome reads batches until there are as many records as wanted, or no more
// fits into bytes. Only the first batch of a fetch comes whole even if it alone
// does not fit: any says that there is one already.
func readSome(p *part, from, to record.Offset, bytes, records int, any, committed bool) found {
	out := found{part: p, from: int64(from), to: int64(from)}
	for from < to && bytes > 0 && records > 0 {
		had := len(out.batches)
		buf, err := p.ref.ReadCached(from, to, min(bytes, readStep), out.batches, nil)
		if err != nil && had > 0 {
			break // the next fetch begins here, and fails
		}
		if err != nil {
			out.err = err
			return out
		}
		out.batches = buf
		if len(buf) == had {
			break
		}
		if any && len(buf)-had > bytes {
			out.batches = buf[:had]
			break
		}
		any = true
		for at := had; at < len(buf); {
			b, _, err := record.Split(buf[at:])
			if err != nil {
				out.err, out.batches = err, buf[:at]
				return out
			}
			at += len(b)
			out.ranges = append(out.ranges, Range{int64(b.BaseOffset()), int64(b.LastOffset())})
			out.ends = append(out.ends, at)
			records -= b.Count()
			from = b.LastOffset() + 1
			out.to = int64(from)
		}
		bytes -= len(buf) - had
	}
	if committed {
		out.dropAborted()
	}
	return out
}

// dropAborted leaves out the batches of transactions that came to nothing. Their
// offsets are then a hole in the log, which nobody is handed.
func (f *found) dropAborted() {
	if len(f.ranges) == 0 {
		return
	}
	aborted, err := f.part.ref.AbortedIn(record.Offset(f.from), record.Offset(f.to), true)
	if f.err = err; len(aborted) == 0 {
		return
	}
	var kept []byte
	var ranges []Range
	var ends []int
	at := 0
	for i, end := range f.ends {
		b := record.Batch(f.batches[at:end])
		at = end
		dead := false
		for _, t := range aborted {
			dead = dead || b.Transactional() && !b.Control() && t.Producer == b.ProducerID() && t.First <= b.BaseOffset() && b.LastOffset() <= t.Last
		}
		if !dead {
			kept = append(kept, b...)
			ranges = append(ranges, f.ranges[i])
			ends = append(ends, len(kept))
		}
	}
	f.batches, f.ranges, f.ends = kept, ranges, ends
}

// readDone hands out what was read.
func (a *Actor) readDone(m read) {
	f := m.fetch
	f.reading = false
	left := f.wanted()
	if a.ended(f) {
		left = 0
	}
	strict := f.asked.ShareAcquireMode == 1
	var ready []*part
	for _, one := range m.found {
		// What came back during the read goes first: isolate judges by the next record.
		if next, _ := one.part.state.Next(); next >= one.from {
			ready = append(ready, one.part)
		}
	}
	ready = f.isolate(ready)
	for _, one := range m.found {
		p := one.part
		p.busy = false
		at := place{p.topic, p.partition}
		switch {
		case p.gone || p.state == nil || f.done:
		case one.err != nil:
			f.errors[at] = kerr.KafkaStorageError.Code
		case left > 0 && one.to > one.from && slices.Contains(ready, p):
			start, untouched := p.state.start, p.state.end
			runs := p.state.Acquire(a.now()+a.lock(p.group), f.session.id.member, one.from, one.to, one.ranges, left, strict)
			for _, r := range one.unreadable {
				a.tally.add(p, ArchiveStats{Unreadable: max(0, min(r.Last+1, p.state.end)-max(r.First, untouched))})
			}
			left -= int(size(runs))
			if len(runs) > 0 {
				f.got = append(f.got, acquired{at, runs, one.cut(runs)})
			} else if p.state.start > start { // past a gap, which no acknowledgement will store
				p.dirty = true
				a.write(p)
			}
		}
		a.wake(p)
	}
	if len(f.got) == 0 {
		f.reserve(0)
	}
	switch {
	case f.done:
	case len(f.got) > 0 || len(f.errors) > 0 || a.ended(f):
		a.answer(f)
	default:
		a.attempt(f)
	}
}

// cut are the batches that hold what was acquired.
func (f *found) cut(runs []Run) []byte {
	first, last, from := runs[0].First, runs[len(runs)-1].Last, 0
	start, end := -1, 0
	for i, r := range f.ranges {
		if r.Last >= first && r.First <= last {
			if start < 0 {
				start = from
			}
			end = f.ends[i]
		}
		from = f.ends[i]
	}
	return f.batches[max(start, 0):end]
}
