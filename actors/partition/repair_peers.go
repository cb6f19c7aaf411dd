package partition

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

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

// repairPeers is a replica's side of these requests.
type repairPeers struct {
	mu      sync.Mutex
	answers chan *raftpb.Message // of the request that waits; nil: none does

	// Of a leader.
	works       func(id ID, node uint64) bool // see Checkup
	verifying   bool
	verifiedAt  time.Time
	consentedTo uint64
	consentedAt time.Time
}

// fetchEntry gets the batch of e from another replica. Equal index and term make it the same entry.
func (p *part) fetchEntry(log *persistence.Log, e persistence.Entry) (batch []byte, from uint64, err error) {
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
func (p *part) askToRecopy(log *persistence.Log) error {
	_, err := p.askPeers(log, &raftpb.Message{Context: []byte{askRecopy}}, func(m *raftpb.Message) bool {
		return !m.GetReject() && int32(m.GetTerm())-1 >= p.epoch.Load() // a later leader counts on this replica
	})
	if err != nil && !errors.Is(err, errNoPeers) {
		return errors.New("it is kept until a leader has verified its own log and can do without it")
	}
	return err
}

// otherMembers are those by the log or by the metadata.
func (p *part) otherMembers(log *persistence.Log) ([]uint64, error) {
	conf, err := storedMembers(log, p.Founders)
	if err != nil {
		return nil, err
	}
	peers := slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing())
	if p.Assigned != nil { // a log that is behind may name only former members
		peers = append(peers, p.Assigned()...)
	}
	slices.Sort(peers)
	return without(slices.Compact(peers), []uint64{p.Node}), nil
}

// askPeers sends a request to the other members, and returns the first answer that is good.
func (p *part) askPeers(log *persistence.Log, request *raftpb.Message, good func(*raftpb.Message) bool) (*raftpb.Message, error) {
	peers, err := p.otherMembers(log)
	if err != nil {
		return nil, err
	}
	if len(peers) == 0 || p.Exchange == nil {
		return nil, errNoPeers
	}
	answers := make(chan *raftpb.Message, askTimes*len(peers))
	p.peers.awaitOn(answers)
	defer p.peers.awaitOn(nil)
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
				if peers = without(peers, []uint64{m.GetFrom()}); len(peers) == 0 {
					return nil, errRefused
				}
			case <-again:
				again = nil
			case <-p.life.Done():
				return nil, errNoAnswer
			}
		}
	}
	return nil, fmt.Errorf("%w: node %d", errNoAnswer, peers[0])
}

func (r *repairPeers) awaitOn(answers chan *raftpb.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answers = answers
}

func (p *part) sendRepair(to uint64, m *raftpb.Message) {
	m.Type, m.To = replica.MsgRepair.Enum(), &to
	p.Exchange.Send(p.group(), []*raftpb.Message{m})
}

// receiveRepair takes a replica.MsgRepair. It does not block.
func (p *part) receiveRepair(m *raftpb.Message) {
	log := p.log.Load()
	if log == nil || len(m.GetContext()) != 1 {
		return
	}
	answer := &raftpb.Message{Context: []byte{answered}, RejectHint: m.RejectHint}
	switch m.GetContext()[0] {
	case answered:
		p.peers.mu.Lock()
		defer p.peers.mu.Unlock()
		select {
		case p.peers.answers <- m:
		default:
		}
	case askEntry:
		p.whileAlive(func() {
			select {
			case entryReads <- struct{}{}:
				defer func() { <-entryReads }()
				answer.Entries = readEntry(log, m)
				p.sendRepair(m.GetFrom(), answer)
			default: // it is asked again
			}
		})
	case isOffline:
		p.peerOffline(m.GetFrom())
	case askRecopy:
		if m.GetReject() {
			p.answerOffline(log, m, answer)
			return
		}
		Ref{p}.Survey(func(s Status, err error) {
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
func (p *part) consents(log *persistence.Log, s *Status, node uint64) bool {
	if s.Joint() || !p.damage.Load().readable() {
		return false
	}
	working := len(p.workingISR(s, node))
	if working < len(without(s.Voters, []uint64{node})) && working <= len(s.Voters)/2 || !p.verified(log) {
		return false
	}
	r := &p.peers
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.consentedTo != node && time.Since(r.consentedAt) < consentFor {
		return false
	}
	r.consentedTo, r.consentedAt = node, time.Now()
	return true
}

// workingISR is the ISR without node, and without sick replicas. Those stay in it for a while, and
// in that of an idle partition for good.
func (p *part) workingISR(s *Status, node uint64) []uint64 {
	r := &p.peers
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(s.isr(), func(n uint64) bool { return n == node || r.works != nil && !r.works(p.ID, n) })
}

// verified reports whether all of log was read lately. Otherwise it begins that read.
func (p *part) verified(log *persistence.Log) bool {
	r := &p.peers
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.verifiedAt) <= verifiedFor {
		return true
	}
	r.verifying = r.verifying || p.whileAlive(func() { p.verify(log) })
	return false
}

// verify reads the whole log from the disk. The damage that it meets is reported by the log, and
// has to be patched before the leader consents.
func (p *part) verify(log *persistence.Log) {
	var at time.Time
	defer func() {
		p.peers.mu.Lock()
		defer p.peers.mu.Unlock()
		p.peers.verifying, p.peers.verifiedAt = false, at
	}()
	if verifications.Acquire(p.life) != nil {
		return
	}
	defer verifications.Release()
	p.Log.Info("verifying the log for a replica that has to be copied again", "partition", p.ID.String(), "bytes", p.index.Load().Size())
	whole := log.Recordless(func(e persistence.Entry) (err error) {
		if e.Bytes > 0 {
			_, err = log.Read(e, nil)
		}
		return err
	}) == nil
	for from, end := log.Start(), log.Next(); from < end; {
		next, _, err := log.Scrub(from, end, readChunk)
		if p.life.Err() != nil || next <= from {
			return
		}
		from, whole = next, whole && err == nil
	}
	if whole {
		at = time.Now()
	}
}
