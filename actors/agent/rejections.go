package agent

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/source"
)

// Rejecting occurs in the Reason of a source whose interceptor is failing.
const Rejecting = "of the last events"

// DescribeRejections says what a failing interceptor does. It quotes no event.
func DescribeRejections(r source.Rejections) string {
	verb := "process"
	if r.Code == "parse_failed" {
		verb = "parse"
	}
	percent := 100 * r.RecentRejected / max(r.RecentEvents, 1)
	return fmt.Sprintf("interceptor %s cannot %s %d %% %s (%s)", r.Interceptor, verb, percent, Rejecting, r.Code)
}

// IsRejecting reports whether one of the source's interceptors is failing.
func (s SourceStatus) IsRejecting() bool { return slices.ContainsFunc(s.Rejections, isFailing) }

func isFailing(r source.Rejections) bool { return r.Failing }

// showRejections makes a warning of the first failing interceptor. The source stays ready: otherwise
// any sender of bad lines could take its node out of service. Rejected events that were all dead
// letters are dealt with once the queue is empty.
func (s *SourceStatus) showRejections(list []source.Rejections, lettersWait bool) {
	s.Rejections = list
	for i := range list {
		r := &list[i]
		if !lettersWait && s.DeadLetters["interceptor "+r.Interceptor] >= r.Rejected {
			r.Failing = false
		}
	}
	at := slices.IndexFunc(list, isFailing)
	if at < 0 {
		return
	}
	warning := DescribeRejections(list[at]) + "; try a sample with sluice parse -f"
	switch {
	case s.Reason == "":
		s.Reason = warning
	case s.State == Running:
		s.Reason = warning + "; " + s.Reason
	}
}
