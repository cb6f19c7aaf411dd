package partitionlog

import (
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// Earlier releases stored no snapshot of a log's gaps. Theirs were at least offsetgap.UntrackedMin wide, so
// the time index shows where they can be. The partition's next snapshot stores what is found.

// search scans the lines that are wide enough for such a gap. It leaves the last
// offsets to the next scan, as they may be markers.
func (s *gapScan) search(lines []line) {
	s.Records(s.log.Start())
	for _, l := range lines {
		end := lines[len(lines)-1].next
		if int64(l.next)-s.Next >= offsetgap.UntrackedMin {
			s.scanTo(min(l.next+1, end)) // the marker that ends a gap may begin the next line
		}
		s.Records(min(l.next, end-unreadMax))
	}
}
