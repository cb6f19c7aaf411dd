package replica_test

import (
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A world is a group with its nodes, disks and network in one goroutine and a
// time of its own, in µs. The same seed gives the same world.

const (
	ms     = int64(1000)
	second = 1000 * ms
	tick   = 100 * ms
)

// fates are the chances of what may happen to messages and writes.
type fates struct {
	drop, repeat float64
	slow         float64 // a message that comes late, behind others
	stall        float64 // a write that takes long
}

type world struct {
	crowded bool // groups become quiescent sooner

	rand   *rand.Rand
	now    int64
	agenda sim.Agenda
	hosts  map[uint64]*host
	ids    []uint64 // of hosts, ascending
	lazy   bool
	bug    replica.Bug
	fates  fates
	cut    map[[2]uint64]bool
	// bereaved: most disks are gone for good, and an operator has said so.
	bereaved bool
	misled   bool  // who leads may know less than was committed: reads may miss something
	watch    int64 // after which time a node is known to be gone
	trace    func(format string, args ...any)
	spoil    func(*raftpb.Message) (lost bool) // may change what is sent; nil: nothing is spoilt
	turned   func(*host, *replica.Output)      // hears of every turn; may be nil

	// What was seen.
	digest  uint64
	fault   string
	leaders map[uint64]uint64 // of a term
	entries map[[2]uint64]uint32
	chain   []uint64                 // of what was committed, by index; 0: a loss left it open
	used    map[record.Offset]uint64 // what was committed at an offset once
	losses  int
	values  int
}

// chances is where raft takes its election timeouts from.
type chances struct{ *rand.Rand }

func (c chances) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(c.Uint32())
	}
	return len(b), nil
}

// newWorld makes a world of size founders.
func newWorld(t testing.TB, seed uint64, size int, lazy bool, b replica.Bug) *world {
	w := &world{
		rand: rand.New(rand.NewPCG(seed, 1)), hosts: map[uint64]*host{}, lazy: lazy, bug: b, cut: map[[2]uint64]bool{},
		watch: 1200 * ms, leaders: map[uint64]uint64{}, entries: map[[2]uint64]uint32{}, chain: []uint64{0}, used: map[record.Offset]uint64{},
		trace: func(string, ...any) {},
	}
	before := crand.Reader
	var source io.Reader = chances{rand.New(rand.NewPCG(seed, 2))}
	crand.Reader = source
	t.Cleanup(func() { crand.Reader = before })
	var founders []uint64
	for id := uint64(1); id <= uint64(size); id++ {
		founders = append(founders, id)
	}
	for _, id := range founders {
		w.add(id, founders)
	}
	return w
}

// add brings a node into the world, which does not run yet.
func (w *world) add(id uint64, founders []uint64) *host {
	h := &host{w: w, id: id, founders: founders}
	h.disk = newDisk(w, h, w.lazy)
	w.hosts[id] = h
	w.ids = append(w.ids, id)
	slices.Sort(w.ids)
	return h
}

func (w *world) at(at int64, do func()) {
	w.agenda.Add(max(at, w.now), do)
}

// run lets time pass.
func (w *world) run(d int64) {
	end := w.now + d
	for w.fault == "" {
		at, do, ok := w.agenda.Next(end)
		if !ok {
			break
		}
		w.now = at
		do()
	}
	w.now = max(w.now, end)
}

// until lets time pass until done, at most d.
func (w *world) until(d int64, done func() bool) bool {
	for end := w.now + d; w.now < end && w.fault == ""; {
		if done() {
			return true
		}
		w.run(tick)
	}
	return done()
}

func (w *world) violate(format string, args ...any) {
	if w.fault == "" {
		w.fault = fmt.Sprintf(format, args...)
		w.trace("VIOLATION: %s", w.fault)
	}
}

func (w *world) pick(n int64) int64 {
	if n <= 0 {
		return 0
	}
	return w.rand.Int64N(n)
}

func (w *world) chance(p float64) bool { return p > 0 && w.rand.Float64() < p }

func (w *world) diskDelay() int64 {
	if w.chance(w.fates.stall) {
		return w.pick(2 * second)
	}
	return ms/2 + w.pick(5*ms)
}

// note makes what happens a part of the world's digest.
func (w *world) note(what string, numbers ...uint64) {
	d := w.digest
	for _, c := range []byte(what) {
		d = d*1099511628211 ^ uint64(c)
	}
	for _, n := range append(numbers, uint64(w.now)) {
		d = d*1099511628211 ^ n
	}
	w.digest = d
}

// send carries messages of a node. They are bytes on the way.
func (w *world) send(from uint64, list []*raftpb.Message) {
	for _, m := range list {
		if w.hosts[from].unheard || w.hosts[from].dropsEntries && len(m.GetEntries()) > 0 || w.spoil != nil && w.spoil(m) {
			continue
		}
		b := replica.AppendMessage(nil, replica.Group{}, m)
		to := m.GetTo()
		w.trace("%d>%d %s", from, to, describe(m))
		if w.chance(w.fates.drop) {
			continue
		}
		w.carry(from, to, b)
		if w.chance(w.fates.repeat) {
			w.carry(from, to, slices.Clone(b))
		}
	}
}

func (w *world) carry(from, to uint64, b []byte) {
	delay := ms + w.pick(2*ms)
	if w.chance(w.fates.slow) {
		delay = w.pick(3 * second)
	}
	w.at(w.now+delay, func() {
		h := w.hosts[to]
		if h == nil || h.member == nil || w.cut[[2]uint64{from, to}] {
			return
		}
		_, m, rest, err := replica.ReadMessage(from, to, b)
		if err != nil || len(rest) > 0 {
			w.violate("message %x of %d: %v", b, from, err)
			return
		}
		w.note("message", from, to, uint64(m.GetType()), m.GetTerm(), m.GetIndex(), m.GetCommit())
		h.do(func() { h.member.Step(m) })
	})
}

// host is a node with its member, and what its owner would be.
type host struct {
	w        *world
	id       uint64
	founders []uint64
	disk     *disk
	life     int
	member   *replica.Member // nil: it does not run
	leading  uint64          // term that it led last
	sickness

	// Of the owner.
	applied uint64
	chain   uint64
	next    record.Offset // behind what is applied
	tail    record.Offset // behind all that the log has, or will have
	last    uint64        // index of the newest entry that was given to the disk
	given   record.Offset // behind what was proposed
	reads   map[string]uint64
	told    int           // reads that were confirmed
	first   bool          // it stands at once in a new group
	high    record.Offset // behind all that its disk was ever given
	robbed  bool          // it has another disk than once, and the others remember
	only    bool          // its owner takes it for the only member
	astray  bool          // its disk is an old copy, with which it may have gone on alone
	unheard bool          // the others know that, and do not listen before it does
}

const appliedKey = "s"

// start opens the member from its disk.
func (h *host) start() {
	h.life++
	h.applied, h.chain, h.next, h.leading = 0, 0, 0, 0
	if v, ok := h.disk.seen.kv[appliedKey]; ok {
		h.know([]byte(v))
	}
	if h.disk.unclean && h.applied > h.disk.seen.last.Index {
		// A snapshot's state knows entries that are gone now. It cannot be undone,
		// so the replica begins anew.
		h.disk = newDisk(h.w, h, h.w.lazy)
		h.disk.unclean, h.high = true, 0
		h.applied, h.chain, h.next = 0, 0, 0
	}
	h.tail, h.last = h.disk.seen.end, h.disk.seen.last.Index
	h.reads = map[string]uint64{}
	m, err := replica.OpenWith(replica.Config{
		Crowded: func() bool { return h.w.crowded },
		ID:      h.id, Founders: h.founders, Log: h.disk, Applied: h.applied, Records: replica.RecordsOfBatch,
		Snapshot: h.snapshot, Unclean: h.disk.unclean, AcceptLoss: h.w.lazy && !h.astray, Only: func() bool { return h.only }, Unused: h.unused, First: h.first, Seed: h.w.rand.Uint64() | 1, Logger: quiet,
		Unfit: h.unfit, Stalled: func() { h.stalls++ },
	}, h.w.bug)
	if err != nil {
		h.w.violate("node %d does not start: %v", h.id, err)
		return
	}
	h.member = m
	if m.Unclean() {
		h.w.trace("%d starts, unclean, at entry %d", h.id, h.disk.seen.last.Index)
	} else {
		h.w.trace("%d starts at entry %d", h.id, h.disk.seen.last.Index)
	}
	h.w.note("start", h.id)
	h.do(func() {
		if h.robbed = h.robbed && h.disk.seen.kv["cu"] == ""; h.robbed {
			m.Step(&raftpb.Message{Type: replica.MsgStale.Enum(), To: &h.id})
		}
	})
	life := h.life
	var beat func()
	beat = func() {
		if h.life == life && h.member != nil {
			if !h.member.Quiet() && !h.stuck {
				h.do(h.member.Tick)
			}
			h.w.at(h.w.now+tick, beat)
		}
	}
	h.w.at(h.w.now+h.w.pick(tick), beat)
	for _, id := range h.w.ids {
		if o := h.w.hosts[id]; o != h && o.member != nil {
			o.hears(replica.MsgReachable, h.id)
			h.hears(replica.MsgReachable, id)
		}
	}
}

// unused is behind all that its disk was given, and behind what the disks that are
// gone had more: a store leaves room for that.
func (h *host) unused() record.Offset {
	if h.w.bereaved {
		return h.high + 1<<24
	}
	return h.high
}

func (h *host) snapshot() []byte {
	b := binary.BigEndian.AppendUint64(nil, h.applied)
	b = binary.BigEndian.AppendUint64(b, h.chain)
	return binary.BigEndian.AppendUint64(b, uint64(h.next))
}

func (h *host) know(b []byte) {
	h.applied, h.chain, h.next = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), record.Offset(binary.BigEndian.Uint64(b[16:]))
}

// hears is what an exchange tells of another node.
func (h *host) hears(kind raftpb.MessageType, id uint64) {
	life := h.life
	h.w.at(h.w.now+h.w.watch, func() {
		up := h.w.hosts[id].member != nil
		if h.life == life && h.member != nil && up == (kind == replica.MsgReachable) {
			h.do(func() { h.member.Step(&raftpb.Message{Type: &kind, From: &id, To: &h.id}) })
		}
	})
}

// stop ends the process, and the machine with it, or damages the disk.
func (h *host) stop(how string) {
	if h.member == nil && how == "kill" {
		return
	}
	h.w.trace("%d stops: %s", h.id, how)
	h.w.note(how, h.id)
	h.life++
	switch how {
	case "kill":
		h.disk.killed()
	case "crash":
		h.disk.stopped()
	case "damage":
		h.disk.damage()
	case "wipe":
		h.disk, h.corrupt = newDisk(h.w, h, h.w.lazy), nil
		h.disk.unclean = true
	case "another disk": // of which the others tell it
		h.disk, h.high, h.robbed = newDisk(h.w, h, h.w.lazy), 0, true
	}
	h.member = nil
	for _, id := range h.w.ids {
		if o := h.w.hosts[id]; o.member != nil {
			o.hears(raftpb.MsgUnreachable, h.id)
		}
	}
}

// do has the member do something, and carries out what it wants.
func (h *host) do(what func()) {
	if h.w.fault != "" || h.member == nil {
		return
	}
	if h.stuck {
		h.waiting = append(h.waiting, what)
		return
	}
	defer func() {
		if r := recover(); r != nil {
			h.w.violate("node %d fails: %v\n%s", h.id, r, debug.Stack())
		}
	}()
	what()
	h.turn()
}

func (h *host) stored(s *replica.Write) { h.do(func() { h.member.Stored(s) }) }

func (h *host) turn() {
	out, err := h.member.Turn()
	if errors.Is(err, replica.ErrElsewhere) && (h.w.losses > 0 || h.astray) {
		h.astray, h.only = false, false // it has heard from others
		h.renew()
		return
	}
	if h.failsOn(err) {
		return
	}
	if err != nil {
		h.w.violate("node %d cannot go on: %v", h.id, err)
		return
	}
	if out.Loss != nil {
		h.lost(out.Loss)
	}
	if s := out.Installed; s != nil {
		h.install(s)
	}
	for _, s := range out.Writes {
		h.follow(s)
		h.disk.submit(s)
	}
	h.w.send(h.id, out.Messages)
	h.member.Sent()
	h.lead()
	for _, r := range out.Reads {
		h.read(r)
	}
	h.apply(out.Committed)
	if h.w.turned != nil {
		h.w.turned(h, out)
	}
	if n := len(out.Committed); n > 0 {
		h.member.Applied(out.Committed[n-1].GetIndex())
	}
}

// renew has the log begin anew; term and vote stay.
func (h *host) renew() {
	h.stop("kill")
	hard, ok := h.disk.seen.kv["h"]
	h.disk = newDisk(h.w, h, h.w.lazy)
	h.disk.unclean = true
	if ok {
		h.disk.seen.kv["h"], h.disk.safe.kv["h"] = hard, hard
	}
	h.w.at(h.w.now+tick, func() {
		if h.member == nil {
			h.start()
		}
	})
}

// follow keeps track of where the log ends, or will end.
func (h *host) follow(s *replica.Write) {
	for i := range s.Appends {
		a := &s.Appends[i]
		if a.Anew {
			h.tail, h.last = a.Base, a.Index
			continue
		}
		if a.Cut {
			h.tail = a.Base
		}
		h.tail += record.Offset(a.Count)
		h.high = max(h.high, h.tail)
		h.last = a.Index
		sum := crc32.ChecksumIEEE(a.Payload)
		at := [2]uint64{a.Term, a.Index}
		if h.astray {
			continue
		}
		if known, ok := h.w.entries[at]; ok && known != sum {
			h.w.violate("entry %d of term %d is not the same everywhere", a.Index, a.Term)
		}
		h.w.entries[at] = sum
	}
}

// lead takes note of who leads.
func (h *host) lead() {
	if !h.member.Leading() || h.leading == h.member.Term() {
		return
	}
	term := h.member.Term()
	h.leading, h.given = term, h.tail
	if h.astray {
		h.w.trace("%d leads in term %d, astray", h.id, term)
		return
	}
	if other, ok := h.w.leaders[term]; ok && other != h.id {
		h.w.violate("nodes %d and %d lead in term %d", other, h.id, term)
	}
	h.w.leaders[term] = h.id
	h.w.trace("%d leads in term %d", h.id, term)
	h.w.note("leads", h.id, term)
}

// apply is what every owner does: it must be the same everywhere.
func (h *host) apply(entries []*raftpb.Entry) {
	for _, e := range entries {
		if e.GetIndex() <= h.applied {
			continue // a snapshot knew it
		}
		if e.GetIndex() != h.applied+1 {
			h.w.violate("node %d applies entry %d after %d", h.id, e.GetIndex(), h.applied)
			return
		}
		h.applied = e.GetIndex()
		sum := uint64(crc32.ChecksumIEEE(e.GetData()))
		h.chain = (h.chain ^ sum ^ e.GetTerm()<<32) * 1099511628211
		h.w.note("apply", h.id, h.applied, h.chain)
		if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
			b := record.Batch(e.GetData())
			if b.BaseOffset() != h.next {
				h.w.violate("node %d: entry %d has offset %d, and %d is the next", h.id, h.applied, b.BaseOffset(), h.next)
			}
			if was, ok := h.w.used[b.BaseOffset()]; h.astray {
				// What it gives out alone is known to nobody else.
			} else if ok && was != sum && b.Count() > 0 {
				h.w.violate("node %d: entry %d has offset %d, at which there was another record", h.id, h.applied, b.BaseOffset())
			} else if b.Count() > 0 {
				h.w.used[b.BaseOffset()] = sum
			}
			h.next = b.LastOffset() + 1
			h.w.trace("%d applies %d: %s", h.id, h.applied, valueOf(b))
		} else {
			h.w.trace("%d applies %d", h.id, h.applied)
		}
		h.w.settle(h)
	}
}

// settle compares what a node has applied with what others have.
func (w *world) settle(h *host) {
	if h.astray {
		return
	}
	// Who was elected with a loss need not know how far the group had committed.
	// Another one may know, and start behind that.
	for w.losses > 0 && h.applied > uint64(len(w.chain)) {
		w.chain = append(w.chain, 0)
	}
	switch c := w.chain; {
	case h.applied == uint64(len(c)):
		w.chain = append(c, h.chain)
	case h.applied > uint64(len(c)):
		w.violate("node %d applies entry %d, and %d is the last one committed", h.id, h.applied, len(c)-1)
	case c[h.applied] == 0:
		c[h.applied] = h.chain
	case w.losses > 0 && h.member.Unclean():
		// It takes up its log as it was before a loss; a leader will tell it.
	case c[h.applied] != h.chain:
		w.violate("node %d applies another entry %d than was committed", h.id, h.applied)
	}
}

// lost is a loss that was reported: what lies behind it need not be there.
func (h *host) lost(l *replica.Loss) {
	h.w.trace("%d leads with a loss behind %d", h.id, l.Commit)
	if h.astray {
		h.w.violate("node %d leads with an old copy, and the others have all", h.id)
	}
	h.w.losses++
	if !h.w.lazy && !h.w.bereaved {
		h.w.violate("node %d was elected with a loss under policy always", h.id)
	}
	if l.Commit+1 < uint64(len(h.w.chain)) {
		h.w.chain = h.w.chain[:l.Commit+1]
	}
	for at := range h.w.entries {
		if at[1] > l.Commit {
			delete(h.w.entries, at)
		}
	}
}

// install takes up what a leader's snapshot says.
func (h *host) install(s *replica.Snapshot) {
	h.w.trace("%d installs a snapshot at %d", h.id, s.Index)
	h.w.note("install", h.id, s.Index)
	if binary.BigEndian.Uint64(s.Data) > h.applied {
		h.know(s.Data)
	}
	s.Write.Sets = append(s.Write.Sets, persistence.KV{Key: []byte(appliedKey), Value: h.snapshot()})
}

// compact gives back what lies below to, and keeps what is known.
func (h *host) compact(to record.Offset) {
	h.do(func() {
		s := &replica.Write{}
		if err := h.member.State().Compact(&s.Write, min(to, h.next)); err != nil {
			h.w.violate("node %d: compact: %v", h.id, err)
		}
		s.Sets = append(s.Sets, persistence.KV{Key: []byte(appliedKey), Value: h.snapshot()})
		h.w.trace("%d gives back what is below %d", h.id, to)
		h.disk.submitOwn(s)
	})
}

// propose hands a value to the group if this node leads.
func (h *host) propose(values ...string) (err error) {
	h.do(func() {
		var data [][]byte
		at := h.given
		for _, v := range values {
			data = append(data, batch(at, v))
			at++
		}
		if err = h.member.Propose(data...); err == nil {
			h.given = at
		}
	})
	return err
}

// ask asks for a read, which must see all that is committed by now.
func (h *host) ask() {
	h.w.values++
	ctx := strconv.Itoa(h.w.values) + " of " + strconv.FormatUint(h.id, 10)
	h.reads[ctx] = uint64(len(h.w.chain)) - 1
	h.do(func() { h.member.ReadIndex([]byte(ctx)) })
}

func (h *host) read(r replica.Read) {
	h.w.trace("%d may read at %d", h.id, r.Index)
	h.told++
	if want, ok := h.reads[string(r.Context)]; ok && r.Index < want && h.w.losses == 0 && !h.astray && !h.w.misled {
		h.w.violate("node %d may read at entry %d, and %d was committed when it asked", h.id, r.Index, want)
	}
}

// leader is the node that leads in the latest term.
func (w *world) leader() *host {
	var best *host
	for _, id := range w.ids {
		if h := w.hosts[id]; h.member != nil && !h.astray && h.member.Leading() && (best == nil || h.member.Term() > best.member.Term()) {
			best = h
		}
	}
	return best
}

// change proposes another set of members.
func (h *host) change(changes ...*raftpb.ConfChangeSingle) (err error) {
	h.do(func() { err = h.member.ProposeMembers(&raftpb.ConfChangeV2{Changes: changes}) })
	return err
}

func single(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
	return &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id}
}

func valueOf(b record.Batch) string {
	payload, _, err := b.Payload(record.DefaultLimits)
	if err != nil {
		return err.Error()
	}
	it := record.Iterate(payload, b.Count())
	it.Next()
	return string(it.Value())
}

// describe is a message in a trace.
func describe(m *raftpb.Message) string {
	var b strings.Builder
	names := map[raftpb.MessageType]string{replica.MsgHello: "Hello", replica.MsgWelcome: "Welcome", replica.MsgQuiet: "Quiet", replica.MsgWake: "Wake"}
	name, ours := names[m.GetType()]
	if !ours {
		name = strings.TrimPrefix(m.GetType().String(), "Msg")
	}
	fmt.Fprintf(&b, "%s term %d", name, m.GetTerm())
	if m.GetIndex() > 0 || m.GetLogTerm() > 0 {
		fmt.Fprintf(&b, " at %d/%d", m.GetLogTerm(), m.GetIndex())
	}
	if m.GetCommit() > 0 {
		fmt.Fprintf(&b, " commit %d", m.GetCommit())
	}
	if n := len(m.GetEntries()); n > 0 {
		fmt.Fprintf(&b, " entries %d", n)
	}
	if m.GetSnapshot() != nil {
		fmt.Fprintf(&b, " snapshot %d", m.GetSnapshot().GetMetadata().GetIndex())
	}
	if m.GetReject() {
		b.WriteString(" no")
	}
	if m.GetType() == replica.MsgHello {
		if m.GetContext()[0]&1 != 0 {
			b.WriteString(" unclean")
		}
		if m.GetContext()[0]&2 != 0 {
			b.WriteString(" answer")
		}
	}
	return b.String()
}

var _ = raft.None
