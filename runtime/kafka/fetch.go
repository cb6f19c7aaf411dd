package kafka

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// Fetch (1), versions 4 to 18: records of many partitions, as they are stored.
//
//   - The answer waits for min bytes over all partitions, at most for max wait,
//     and is woken by what is appended or committed. Any error in a partition is
//     answered at once. It is made when those before it have been sent, so a
//     connection never holds the records of two.
//   - The first batch goes out whole even if it is larger than every maximum.
//     What a client may get at once is bounded by this server, too.
//   - From version 7 on sessions (fetch_session.go): who keeps one sends and
//     gets what has changed. From 12 on clients say the epoch of their last
//     record and are told where logs have parted; from 13 on topics are ids.
//   - A replica that follows serves what it knows to be committed (from version 11
//     on). Who says in which rack he is, is sent to a replica there by the leader;
//     that one answers OFFSET_NOT_AVAILABLE about what it does not have yet.
//   - Readers of committed records get the list of the aborted transactions,
//     others get null.
//   - Batches go out as they were produced, in zstd too: clients that send an old
//     version may know it all the same.
func (s *Server) fetch(r *request) {
	req := r.body.(*kmsg.FetchRequest)
	f := &fetch{request: r, server: s, committed: req.IsolationLevel == 1, rack: req.Rack}
	f.context, f.code = s.sessions.context(req, r.version)
	if f.code != 0 {
		r.answerLate(f)
		return
	}
	f.wants = make([]consumer.Want, 0, len(f.context.parts))
	for _, p := range f.context.parts {
		f.wants = append(f.wants, f.want(p))
	}
	r.body = nil // not kept while the fetch is parked or its answer is unread
	wait := r.pollWait(req.MaxWaitMillis)
	o := consumer.Options{
		MinBytes: int(max(req.MinBytes, 0)), MaxBytes: min(int(max(req.MaxBytes, 0)), s.fetchMax(r)),
		Wait: min(wait, fetchWaitMax), Committed: f.committed,
	}
	poll, now := consumer.Start(f.wants, o, f.ready)
	switch {
	case now:
		f.ready(poll)
	case !r.whenGone(poll.Cancel):
		poll.Cancel()
	}
}

// fetchMax is how many bytes of records r may get at once.
func (s *Server) fetchMax(r *request) int {
	if image := s.bounded(); image != nil {
		if n, ok := s.quotas.atOnce(image, consumerRate, &r.client); ok {
			return int(min(n, float64(s.limits.FetchMax)))
		}
	}
	return s.limits.FetchMax
}

// fetchWaitMax bounds how long a fetch may be parked.
const fetchWaitMax = 5 * time.Minute

// fetch is one Fetch request on its way.
type fetch struct {
	server    *Server
	request   *request
	context   *fetchContext
	rack      string
	code      int16 // of the whole answer
	committed bool
	wants     []consumer.Want
	poll      *consumer.Fetch
	charged   int64
	moved     []int32 // leaders that the answer names
}

// fetchEndpoints is the first version whose answer says how leaders are reached.
const fetchEndpoints = 16

// fetchAnywhere is the first version in which replicas that follow are read.
const fetchAnywhere = 11

// want finds the partition of p.
func (f *fetch) want(p *fetchPart) consumer.Want {
	w := f.find(p)
	p.preferred = -1
	if w.Err == nil && f.rack != "" && f.request.version >= fetchAnywhere && w.Ref.Leading() {
		p.preferred = f.server.broker.Nearest(w.Ref, f.rack)
		w.Elsewhere = p.preferred >= 0
	}
	return w
}

func (f *fetch) find(p *fetchPart) consumer.Want {
	w := consumer.Want{
		From: record.Offset(p.offset), MaxBytes: int(max(p.maxBytes, 0)), CurrentEpoch: p.currentEpoch, LastEpoch: p.lastEpoch,
		Anywhere: f.request.version >= fetchAnywhere,
	}
	image := f.server.image()
	switch {
	case f.request.version >= 13:
		t, ok := image.TopicByID(p.topic.id)
		if !ok {
			w.Err = kerr.UnknownTopicID
			return w
		}
		w.Ref, w.Err = f.server.partition(t, p.index)
		p.topic.name = t.Name
	default:
		t, _ := image.Topic(p.topic.name)
		w.Ref, w.Err = f.server.partition(t, p.index)
	}
	return w
}

func (f *fetch) ready(poll *consumer.Fetch) {
	f.poll = poll
	f.request.answerLate(f)
}

// write reads the records and adds the answer.
func (f *fetch) write(out *output) {
	r := f.request
	if f.code == 0 && !f.reserve() {
		return
	}
	at, size := out.beginFrame()
	out.small = binary.BigEndian.AppendUint32(out.small, uint32(r.correlation))
	flexible := r.version >= 12
	out.small = appendNoTags(out.small, flexible)
	var results []consumer.Result
	began := time.Now()
	if f.code == 0 {
		results = f.read()
		f.context.settle(results)
	}
	throttle := r.throttle(use{quota: consumerRate, bytes: f.charged, time: time.Since(began)})
	b := binary.BigEndian.AppendUint32(out.small, uint32(throttle))
	if r.version >= 7 {
		b = binary.BigEndian.AppendUint16(b, uint16(f.code))
		id := int32(0)
		if f.context != nil {
			id = f.context.sessionID()
		}
		b = binary.BigEndian.AppendUint32(b, uint32(id))
	}
	out.small = b
	f.topics(out, results, flexible)
	if flexible {
		out.small = f.server.appendEndpoints(out.small, f.moved)
	}
	out.endFrame(at, size)
	f.leave() // before the client has the answer, and sends the next request
}

// leave lets the next request of the session in.
func (f *fetch) leave() {
	if f.context != nil {
		f.context.close()
		f.context = nil
	}
}

func (f *fetch) read() []consumer.Result {
	results := f.poll.Read()
	for i := range results {
		f.charged += int64(len(results[i].Records))
	}
	f.request.reserved.Resize(int64(f.poll.Held()))
	return results
}

// topics adds the partitions that are answered, those of one topic together
// where they stand together.
func (f *fetch) topics(out *output, results []consumer.Result, flexible bool) {
	if f.code != 0 {
		out.small = appendArray(out.small, 0, flexible)
		return
	}
	runs, last := 0, (*fetchTopic)(nil)
	for _, p := range f.context.parts {
		if p.told && p.topic != last {
			runs, last = runs+1, p.topic
		}
	}
	out.small = appendArray(out.small, runs, flexible)
	last = nil
	for i, p := range f.context.parts {
		if !p.told {
			continue
		}
		if p.topic != last {
			if last != nil {
				out.small = appendNoTags(out.small, flexible)
			}
			last = p.topic
			if f.request.version >= 13 {
				out.small = append(out.small, last.id[:]...)
			} else {
				out.small = appendText(out.small, last.name, flexible)
			}
			out.small = appendArray(out.small, f.context.run(i), flexible)
		}
		f.partition(out, p, &results[i], f.wants[i].Ref, flexible)
	}
	if last != nil {
		out.small = appendNoTags(out.small, flexible)
	}
}

func (f *fetch) partition(out *output, p *fetchPart, res *consumer.Result, log partition.Ref, flexible bool) {
	version, records := f.request.version, res.Records
	code := codeOf(res.Err)
	b := binary.BigEndian.AppendUint32(out.small, uint32(p.index))
	b = binary.BigEndian.AppendUint16(b, uint16(code))
	b = binary.BigEndian.AppendUint64(b, uint64(res.HighWatermark))
	b = binary.BigEndian.AppendUint64(b, uint64(res.LastStable))
	if version >= 5 {
		b = binary.BigEndian.AppendUint64(b, uint64(res.LogStart))
	}
	if !f.committed || res.Err != nil {
		b = appendNull(b, flexible)
	} else {
		b = appendArray(b, len(res.Aborted), flexible)
		for _, a := range res.Aborted {
			b = binary.BigEndian.AppendUint64(b, uint64(a.Producer))
			b = binary.BigEndian.AppendUint64(b, uint64(a.First))
			b = appendNoTags(b, flexible)
		}
	}
	if version >= 11 {
		b = binary.BigEndian.AppendUint32(b, uint32(p.preferred))
	}
	out.small = appendArray(b, len(records), flexible)
	out.takeRecords(records, log)
	if flexible {
		out.small = f.partitionTags(out.small, p, res, code)
	}
}

func (f *fetch) partitionTags(b []byte, p *fetchPart, res *consumer.Result, code int16) []byte {
	moved := code == kerr.NotLeaderForPartition.Code || code == kerr.FencedLeaderEpoch.Code
	switch {
	case res.Diverging != nil:
		b = append(b, 1, 0, 13)
		b = binary.BigEndian.AppendUint32(b, uint32(res.Diverging.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(res.Diverging.End))
		return append(b, 0)
	case moved && p.topic.name != "":
		leader, epoch := f.server.leader(partition.ID{Topic: p.topic.name, Index: p.index})
		if f.request.version >= fetchEndpoints {
			f.moved = append(f.moved, leader)
		}
		return appendLeaderTag(append(b, 1), 1, leader, epoch)
	}
	return append(b, 0)
}

func (f *fetch) free() {
	if f.poll != nil {
		f.poll.Free()
	}
	f.poll, f.wants = nil, nil
	f.leave()
}
