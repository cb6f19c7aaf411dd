package kafka

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/partition"
)

// fetchHandler serves Fetch, ShareFetch and ShareAcknowledge.
type fetchHandler struct {
	*clusterView
	spawn     func(consumer.Spec) (consumer.Ref, error)
	throttler *throttler
	memory    *Memory
	sessions  *consumer.SessionBudget
	maxBytes  int // Limits.FetchMax
}

// Fetch (1), versions 4 to 18: records of many partitions, as they are stored.
//
//   - The answer waits for min bytes over all partitions, at most for max wait,
//     and is woken by what is appended or committed. Any error in a partition is
//     answered at once. The records are read while the answer is written, and the
//     next request waits for that, so a connection never holds the records of two.
//   - The first batch goes out whole even if it is larger than every maximum.
//     What a client may get at once is bounded by this server, too.
//   - From version 7 on sessions (actors/consumer): who keeps one sends and
//     gets what has changed. From 12 on clients say the epoch of their last
//     record and are told where logs have parted; from 13 on topics are ids.
//   - A replica that follows serves what it knows to be committed (from version 11
//     on). Who says in which rack he is, is sent to a replica there by the leader;
//     that one answers OFFSET_NOT_AVAILABLE about what it does not have yet.
//   - Readers of committed records get the list of the aborted transactions,
//     others get null.
//   - Batches go out as they were produced, in zstd too: clients that send an old
//     version may know it all the same.
func (h *fetchHandler) fetch(r *request) {
	req := r.body.(*kmsg.FetchRequest)
	c, ok := h.consumer(r)
	if !ok {
		r.silence()
		return
	}
	f := &fetch{request: r, handler: h, committed: req.IsolationLevel == 1, rack: req.Rack}
	r.body = nil // not kept while the fetch is parked or its answer is unread
	c.Poll(consumer.Poll{ClientID: r.client.id, Request: req, Handler: f, Options: consumer.Options{
		MinBytes: int(max(req.MinBytes, 0)), MaxBytes: min(int(max(req.MaxBytes, 0)), h.throttler.fetchMax(&r.client, h.maxBytes)),
		Wait: min(r.pollWait(req.MaxWaitMillis), fetchWaitMax), Committed: f.committed,
	}})
}

// fetchWaitMax bounds how long a fetch may be parked.
const fetchWaitMax = 5 * time.Minute

// fetch is one Fetch request on its way.
type fetch struct {
	handler   *fetchHandler
	request   *request
	rack      string
	committed bool
	zeroCopy  bool // the connection's sendfile.Socket is acquired
	reply     *consumer.Reply
	charged   int64
	moved     []int32 // leaders that the answer names

	checked *consumer.Topic // the last one whose ACLs were checked
	denied  error           // and the result
}

// fetchEndpoints is the first version whose answer says how leaders are reached.
const fetchEndpoints = 16

// fetchAnywhere is the first version in which replicas that follow are read.
const fetchAnywhere = 11

// Locate finds the partition of p.
func (f *fetch) Locate(p *consumer.Part, w *consumer.Want) {
	w.Anywhere = f.request.version >= fetchAnywhere
	w.Ref, w.Err = f.find(p)
	if w.Err == nil && f.rack != "" && w.Anywhere && w.Ref.Leading() {
		p.Preferred = f.handler.leaders.Nearest(w.Ref, f.rack)
		w.Elsewhere = p.Preferred >= 0
	}
}

func (f *fetch) find(p *consumer.Part) (partition.Ref, error) {
	image := f.handler.image()
	if f.request.version < 13 {
		if err := f.authorize(p.Topic); err != nil {
			return partition.Ref{}, err
		}
		t, _ := image.Topic(p.Topic.Name)
		return f.handler.partition(t, p.Index)
	}
	t, ok := image.TopicByID(p.Topic.ID)
	if !ok {
		return partition.Ref{}, kerr.UnknownTopicID
	}
	p.Topic.Name = t.Name
	if err := f.authorize(p.Topic); err != nil {
		return partition.Ref{}, err
	}
	return f.handler.partition(t, p.Index)
}

// authorize checks the ACLs once for a run of partitions of one topic. Every request of
// a session comes here for all of the session's partitions.
func (f *fetch) authorize(t *consumer.Topic) error {
	if t != f.checked {
		f.checked, f.denied = t, f.request.topicError(t.Name)
		if f.denied == nil && f.request.restoring() {
			f.denied = kerr.ReplicaNotAvailable
		}
	}
	return f.denied
}

// Ready queues the answer behind those of earlier requests.
func (f *fetch) Ready(reply *consumer.Reply) {
	f.reply = reply
	f.request.answerLate(f)
}

// write reads the records and adds the answer.
func (f *fetch) write(out *output) {
	r := f.request
	if f.reply.Code == 0 && !f.reserve() {
		return
	}
	at, size := out.beginFrame()
	out.small = binary.BigEndian.AppendUint32(out.small, uint32(r.correlation))
	flexible := r.version >= 12
	out.small = appendNoTags(out.small, flexible)
	var results []consumer.Result
	began := time.Now()
	if f.reply.Code == 0 {
		results = f.read()
		out.held = f.reply.Held()
	}
	throttle := f.handler.throttler.throttle(r, use{quota: consumerRate, bytes: f.charged, time: time.Since(began)})
	b := binary.BigEndian.AppendUint32(out.small, uint32(throttle))
	if r.version >= 7 {
		b = binary.BigEndian.AppendUint16(b, uint16(f.reply.Code))
		b = binary.BigEndian.AppendUint32(b, uint32(f.reply.SessionID))
	}
	out.small = b
	f.count(results)
	f.topics(out, results, flexible)
	if flexible {
		out.small = f.handler.appendEndpoints(out.small, f.moved)
	}
	out.endFrame(at, size)
	f.reply.Release() // before the client has the answer, and sends the next request
}

func (f *fetch) read() []consumer.Result {
	if f.zeroCopy = f.request.conn.zeroCopy.Acquire(); f.zeroCopy {
		f.reply.ZeroCopy()
	}
	results := f.reply.Read()
	f.checked = nil // an ACL may have been revoked while the fetch was parked
	for i := range results {
		if results[i].Size() == 0 {
			continue
		}
		if err := f.authorize(f.reply.Parts[i].Topic); err != nil {
			results[i] = consumer.Result{Err: err, HighWatermark: -1, LastStable: -1, LogStart: -1}
		}
		f.charged += int64(results[i].Size())
	}
	f.handler.memory.fetchedBytes.Add(f.charged)
	f.request.reserved.Resize(int64(f.reply.Held()))
	return results
}

// topics adds the partitions that are answered, those of one topic together
// where they stand together.
func (f *fetch) topics(out *output, results []consumer.Result, flexible bool) {
	if f.reply.Code != 0 {
		out.small = appendArray(out.small, 0, flexible)
		return
	}
	runs, last := 0, (*consumer.Topic)(nil)
	for _, p := range f.reply.Parts {
		if p.Told && p.Topic != last {
			runs, last = runs+1, p.Topic
		}
	}
	out.small = appendArray(out.small, runs, flexible)
	last = nil
	for i, p := range f.reply.Parts {
		if !p.Told {
			continue
		}
		if p.Topic != last {
			if last != nil {
				out.small = appendNoTags(out.small, flexible)
			}
			last = p.Topic
			if f.request.version >= 13 {
				out.small = append(out.small, last.ID[:]...)
			} else {
				out.small = appendText(out.small, last.Name, flexible)
			}
			out.small = appendArray(out.small, toldRun(f.reply.Parts[i:]), flexible)
		}
		f.partition(out, p, &results[i], f.reply.Wants[i].Ref, flexible)
	}
	if last != nil {
		out.small = appendNoTags(out.small, flexible)
	}
}

func (f *fetch) partition(out *output, p *consumer.Part, res *consumer.Result, log partition.Ref, flexible bool) {
	version := f.request.version
	code := codeOf(res.Err)
	b := binary.BigEndian.AppendUint32(out.small, uint32(p.Index))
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
		b = binary.BigEndian.AppendUint32(b, uint32(f.handler.brokerID(p.Preferred)))
	}
	out.small = appendArray(b, res.Size(), flexible)
	out.takeResult(res, log)
	if flexible {
		out.small = f.partitionTags(out.small, p, res, code)
	}
}

func (f *fetch) partitionTags(b []byte, p *consumer.Part, res *consumer.Result, code int16) []byte {
	moved := code == kerr.NotLeaderForPartition.Code || code == kerr.FencedLeaderEpoch.Code
	switch {
	case res.Diverging != nil:
		b = append(b, 1, 0, 13)
		b = binary.BigEndian.AppendUint32(b, uint32(res.Diverging.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(res.Diverging.End))
		return append(b, 0)
	case moved && p.Topic.Name != "":
		leader, epoch, _ := f.handler.leaders.Leader(partition.ID{Topic: p.Topic.Name, Index: p.Index})
		if f.request.version >= fetchEndpoints {
			f.moved = append(f.moved, leader)
		}
		return appendLeaderTag(append(b, 1), 1, f.handler.brokerID(leader), epoch)
	}
	return append(b, 0)
}

func (f *fetch) free() {
	f.reply.Free()
	f.reply = nil
	if f.zeroCopy {
		f.request.conn.zeroCopy.Release()
	}
}

// toldRun counts the partitions of the first topic in parts that are answered
// together.
func toldRun(parts []*consumer.Part) int {
	n := 0
	for _, p := range parts {
		switch {
		case !p.Told:
		case p.Topic != parts[0].Topic:
			return n
		default:
			n++
		}
	}
	return n
}
