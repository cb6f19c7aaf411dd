package requeststats

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// IsRefusal reports whether an error code may need an operator's attention. The other codes
// are routine for healthy clients of a healthy cluster.
func IsRefusal(api kmsg.Key, code int16) bool {
	if code == 0 {
		return false
	}
	switch kerr.TypedErrorForCode(code) {
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return api == kmsg.Produce // others ask whether it exists
	case kerr.UnsupportedVersion:
		return api != kmsg.ApiVersions // which negotiates that way

	// A leader or coordinator moves.
	case kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.ReplicaNotAvailable, kerr.FencedLeaderEpoch,
		kerr.UnknownLeaderEpoch, kerr.OffsetNotAvailable, kerr.NotController, kerr.NetworkException,
		kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator:
		return false

	// A group rebalances, or a transaction ends.
	case kerr.MemberIDRequired, kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID,
		kerr.FencedMemberEpoch, kerr.StaleMemberEpoch, kerr.ConcurrentTransactions, kerr.UnstableOffsetCommit,
		kerr.OperationNotAttempted:
		return false

	// A session starts over.
	case kerr.FetchSessionIDNotFound, kerr.InvalidFetchSessionEpoch, kerr.FetchSessionTopicIDError,
		kerr.InconsistentTopicID, kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.RebootstrapRequired:
		return false

	// A tool probes, or asks for what is already so.
	case kerr.TopicAlreadyExists, kerr.GroupIDNotFound, kerr.TransactionalIDNotFound, kerr.ResourceNotFound,
		kerr.ElectionNotNeeded, kerr.NoReassignmentInProgress, kerr.SecurityDisabled:
		return false
	}
	return true
}

const (
	logInterval = time.Minute
	maxLines    = 30 // in one interval
	// maxLinesPerError keeps a flood of one error from hiding the others.
	maxLinesPerError = 5
)

// Refusal identifies the refusals that one log line stands for.
type Refusal struct {
	API                    string
	Code                   int16
	Host, Principal, Topic string
	Detail                 string // tells apart refusals of which no API is known
}

// LogLimiter allows a line for each distinct Refusal in a logInterval, up to maxLinesPerError
// for an API and code and maxLines in all. The zero value is ready for concurrent use.
type LogLimiter struct {
	mu         sync.Mutex
	start      time.Time // of the current interval
	logged     []Refusal // in it
	suppressed int
}

// Allow reports whether to log r, and if so how many refusals were suppressed since the last line.
func (l *LogLimiter) Allow(r Refusal, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.start) >= logInterval {
		l.start, l.logged = now, nil
	}
	if !l.hasRoomFor(r) {
		l.suppressed++
		return 0, false
	}
	l.logged = append(l.logged, r)
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

func (l *LogLimiter) hasRoomFor(r Refusal) bool {
	sameError := 0
	for _, logged := range l.logged {
		if logged == r {
			return false
		}
		if logged.API == r.API && logged.Code == r.Code {
			sameError++
		}
	}
	return sameError < maxLinesPerError && len(l.logged) < maxLines
}
