package recovery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// The requests of a damaged replica, and the answers of its peers. Each is a replica.MsgRepair
// with one of these as its Context, and the request's number as its RejectHint.
const (
	// askEntry wants the entry with Index and LogTerm, whose last offset is Commit.
	askEntry = 'e'
	// askRecopy wants the leader's consent to discard the whole log.
	askRecopy = 'r'
	// answered has the entry, or the consenting leader's Term, or Reject.
	answered = 'a'
	// isOffline says that the sender's log is. It is not answered.
	isOffline = 'o'
)

const (
	askTimes, askEvery = 3, time.Second
	// verifiedFor is how long a leader's check of its own log counts.
	verifiedFor = time.Minute
	// consentFor is how long the next replica waits for consent: by then the one before
	// has left the ISR.
	consentFor = 10 * time.Second
)

// entryReads bounds the batches that a process reads for other replicas at a time.
var entryReads = make(chan struct{}, 8)

// verifications bounds the logs that a process reads whole at a time.
var verifications = make(task.Semaphore, 4)

var (
	errNoAnswer = errors.New("another replica does not answer")
	errRefused  = errors.New("no other replica has an intact copy")
	errNoPeers  = errors.New("the partition has no other replica; restore a backup, or delete these records")
)

// Peers is a replica's side of these requests.
//
//   - It hands out only an entry with the index and term that were asked for, and only an intact one.
//   - It lets another replica discard a log only if this one has no known damage, and was read
//     whole lately or has a spare copy.
type Peers struct {
	*Env
	Readable    func() bool // see Repairer
	PeerOffline func(node uint64)
	// InActor runs do in the actor, or calls fail. covers is replica.Member.Covers.
	InActor func(do func(v *view.View, covers func(*persistence.EntryID) bool), fail func(error))

	mu      sync.Mutex
	answers chan *raftpb.Message // of the request that waits; nil: none does

	// Of a leader.
	works       func(id view.ID, node uint64) bool // see SetWorks
	verifying   bool
	verifiedAt  time.Time
	consentedTo uint64
	consentedAt time.Time
}

// SetWorks takes partition.Checkup.Works.
func (p *Peers) SetWorks(works func(id view.ID, node uint64) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.works = works
}

// fetchEntry gets the batch of e from another replica. Equal index and term make it the same entry.
func (p *Peers) fetchEntry(log *persistence.Log, e persistence.Entry) (batch []byte, from uint64, err error) {
	answer, err := p.askPeers(log, &raftpb.Message{Context: []byte{askEntry}, Index: &e.Index, LogTerm: &e.Term, Commit: new(uint64(e.Last))},
		func(m *raftpb.Message) bool {
			return len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) == e.Bytes
		})
	if err != nil {
		return nil, 0, err
	}
	return answer.GetEntries()[0].GetData(), answer.GetFrom(), nil
}

// askToRecopy returns nil if the leader consents that this replica discards its log.
func (p *Peers) askToRecopy(log *persistence.Log) error {
	_, err := p.askPeers(log, &raftpb.Message{Context: []byte{askRecopy}}, func(m *raftpb.Message) bool {
		return !m.GetReject() && int32(m.GetTerm())-1 >= p.Replica.LeaderEpoch() // a later leader counts on this replica
	})
	if err != nil && !errors.Is(err, errNoPeers) {
		return errors.New("it is kept until a leader has verified its own log and can do without it")
	}
	return err
}

// Others are the other members, by the log or by the metadata.
func (p *Peers) Others(log *persistence.Log) ([]uint64, error) {
	conf, err := members.Stored(log, p.BootstrapVoters)
	if err != nil {
		return nil, err
	}
	peers := slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing())
	if p.Assigned != nil { // a log that is behind may name only former members
		peers = append(peers, p.Assigned()...)
	}
	slices.Sort(peers)
	return members.Without(slices.Compact(peers), []uint64{p.Node}), nil
}

// askPeers sends a request to the other members, and returns the first answer that is good.
func (p *Peers) askPeers(log *persistence.Log, request *raftpb.Message, good func(*raftpb.Message) bool) (*raftpb.Message, error) {
	peers, err := p.Others(log)
	if err != nil {
		return nil, err
	}
	if len(peers) == 0 || p.Send == nil {
		return nil, errNoPeers
	}
	answers := make(chan *raftpb.Message, askTimes*len(peers))
	p.awaitOn(answers)
	defer p.awaitOn(nil)
	request.RejectHint = new(rand.Uint64())
	for range askTimes {
		for _, to := range peers {
			p.sendRepair(to, request)
		}
		for again := time.After(askEvery); again != nil; {
			select {
			case m := <-answers:
				if m.GetRejectHint() != request.GetRejectHint() {
					continue
				}
				if good(m) {
					return m, nil
				}
				if peers = members.Without(peers, []uint64{m.GetFrom()}); len(peers) == 0 {
					return nil, errRefused
				}
			case <-again:
				again = nil
			case <-p.Ctx.Done():
				return nil, errNoAnswer
			}
		}
	}
	return nil, fmt.Errorf("%w: node %d", errNoAnswer, peers[0])
}

func (p *Peers) awaitOn(answers chan *raftpb.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answers = answers
}

func (p *Peers) sendRepair(to uint64, m *raftpb.Message) {
	m.Type, m.To = replica.MsgRepair.Enum(), &to
	p.Send(m)
}

// Receive takes a replica.MsgRepair for log, which is nil until it is open. It does not block.
func (p *Peers) Receive(log *persistence.Log, m *raftpb.Message) {
	if log == nil || len(m.GetContext()) != 1 {
		return
	}
	answer := &raftpb.Message{Context: []byte{answered}, RejectHint: m.RejectHint}
	switch m.GetContext()[0] {
	case answered:
		p.mu.Lock()
		defer p.mu.Unlock()
		select {
		case p.answers <- m:
		default:
		}
	case askEntry:
		p.WhileAlive(func() {
			select {
			case entryReads <- struct{}{}:
				defer func() { <-entryReads }()
				answer.Entries = readEntry(log, m)
				p.sendRepair(m.GetFrom(), answer)
			default: // it is asked again
			}
		})
	case isOffline:
		p.PeerOffline(m.GetFrom())
	case askRecopy:
		if m.GetReject() {
			p.answerOffline(log, m, answer)
			return
		}
		p.Replica.Survey(func(s members.Status, err error) {
			answer.Term, answer.Reject = new(uint64(s.Epoch+1)), new(err != nil || !p.consents(log, &s, m.GetFrom()))
			p.sendRepair(m.GetFrom(), answer)
		})
	}
}

// readEntry returns the entry that m asks for, if log has it intact.
func readEntry(log *persistence.Log, m *raftpb.Message) []*raftpb.Entry {
	e, ok, err := log.Find(record.Offset(m.GetCommit()))
	if err != nil || !ok || e.Index != m.GetIndex() || e.Term != m.GetLogTerm() {
		return nil
	}
	batch, err := log.Read(e, nil)
	if err != nil {
		return nil
	}
	return []*raftpb.Entry{{Index: &e.Index, Term: &e.Term, Data: batch}}
}

// consents says whether this leader lets node discard its log: the leader has just read all of
// its own, and the other voters can do without that one. Otherwise it may begin that read.
func (p *Peers) consents(log *persistence.Log, s *members.Status, node uint64) bool {
	if s.Joint() || !p.Readable() {
		return false
	}
	working := len(p.workingISR(s, node))
	if working < len(members.Without(s.Voters, []uint64{node})) && working <= len(s.Voters)/2 || !p.verified(log) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.consentedTo != node && time.Since(p.consentedAt) < consentFor {
		return false
	}
	p.consentedTo, p.consentedAt = node, time.Now()
	return true
}

// workingISR is the ISR without node, and without sick replicas. Those stay in it for a while, and
// in that of an idle partition for good.
func (p *Peers) workingISR(s *members.Status, node uint64) []uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(members.ISR(s), func(n uint64) bool { return n == node || p.works != nil && !p.works(p.ID, n) })
}

// verified reports whether all of log was read lately. Otherwise it begins that read.
func (p *Peers) verified(log *persistence.Log) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.verifiedAt) <= verifiedFor {
		return true
	}
	p.verifying = p.verifying || p.WhileAlive(func() { p.verify(log) })
	return false
}

// verify reads the whole log from the disk. The damage that it meets is reported by the log, and
// has to be patched before the leader consents.
func (p *Peers) verify(log *persistence.Log) {
	var at time.Time
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.verifying, p.verifiedAt = false, at
	}()
	if verifications.Acquire(p.Ctx) != nil {
		return
	}
	defer verifications.Release()
	p.Logger.Info("verifying the log for a replica that has to be copied again", "partition", p.ID.String(), "bytes", p.Replica.Size())
	whole := log.Recordless(func(e persistence.Entry) (err error) {
		if e.Bytes > 0 {
			_, err = log.Read(e, nil)
		}
		return err
	}) == nil
	for from, end := log.Start(), log.Next(); from < end; {
		next, _, err := log.Scrub(from, end, readChunk)
		if p.Ctx.Err() != nil || next <= from {
			return
		}
		from, whole = next, whole && err == nil
	}
	if whole {
		at = time.Now()
	}
}

// answerOffline answers the askRecopy of an offline replica.
func (p *Peers) answerOffline(log *persistence.Log, request, answer *raftpb.Message) {
	from := request.GetFrom()
	reply := func(consents bool) {
		answer.Reject = new(!consents)
		p.sendRepair(from, answer)
	}
	var promised *persistence.EntryID
	if request.GetIndex() > 0 {
		promised = &persistence.EntryID{Index: request.GetIndex(), Term: request.GetLogTerm()}
	}
	p.PeerOffline(from)
	p.InActor(func(v *view.View, covering func(*persistence.EntryID) bool) {
		answer.Commit = new(uint64(max(p.Replica.Size(), 1)))
		follows := v.Lead != 0 && !v.Leads // the leader decides
		// A slow disk may be a hung one, which is about to fail.
		if follows || answer.GetCommit() > request.GetCommit() || log.OnSlowDisk() || !p.Readable() {
			reply(false)
			return
		}
		covers := covering(promised)
		if covers {
			answer.Index = new(uint64(1))
		}
		if !v.Leading || !p.hasSpareCopy(new(p.Replica.Status()), from) {
			reply(covers && p.verified(log))
			return
		}
		// A batch that is damaged here can be repaired from the spare copy, so nothing is verified.
		p.Replica.Survey(func(s members.Status, err error) {
			answer.Term = new(uint64(s.Epoch + 1))
			reply(err == nil && p.hasSpareCopy(&s, from))
		})
	}, func(error) { reply(false) })
}

// hasSpareCopy reports whether a leader and at least one follower work, are in sync, and form a
// quorum without node.
func (p *Peers) hasSpareCopy(s *members.Status, node uint64) bool {
	working := len(p.workingISR(s, node))
	return !s.Joint() && working >= 2 && working > len(s.Voters)/2
}

// AnnounceOffline tells peers that the log is offline.
func (p *Peers) AnnounceOffline(peers []uint64) {
	for _, to := range peers {
		p.sendRepair(to, &raftpb.Message{Context: []byte{isOffline}})
	}
}
