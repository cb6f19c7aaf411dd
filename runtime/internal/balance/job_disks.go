package balance

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/planner"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// diskMovesMax is how many moves between disks a job stores. The rest is planned again later.
const diskMovesMax = 100

// adoptDiskMoves begins the last stage of a job, when no replica has to change nodes any more.
func (j *job) adoptDiskMoves(moves []planner.DiskMove) {
	j.DiskMoves = slices.Clone(moves[:min(len(moves), diskMovesMax)])
	j.DisksDue = len(moves) > diskMovesMax
	j.Planned = j.Moved + len(moves)
	j.PlannedBytes = j.CopiedBytes
	for _, m := range moves {
		j.PlannedBytes += m.Bytes
	}
}

// activeDiskMoves are the first move of each node, up to MaxMoves. A job that waits has none.
func (j *job) activeDiskMoves() (active []planner.DiskMove) {
	if j.Reason != "" {
		return nil
	}
	for _, m := range j.DiskMoves {
		if len(active) < j.Options.MaxMoves && !slices.ContainsFunc(active, func(other planner.DiskMove) bool { return other.Node == m.Node }) {
			active = append(active, m)
		}
	}
	return active
}

func (j *job) endDiskMove(m planner.DiskMove, refusal string) {
	j.DiskMoves = slices.DeleteFunc(j.DiskMoves, func(other planner.DiskMove) bool { return other == m })
	if refusal != "" {
		j.Failure = fmt.Sprintf("%s-%d on node %d: %s", m.Topic, m.Partition, brokerid.Of(m.Node), refusal)
		return
	}
	j.Moved++
	j.CopiedBytes += m.Bytes
}
