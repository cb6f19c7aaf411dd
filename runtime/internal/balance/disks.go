package balance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/planner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// DiskMovePath is where a node answers a planner.DiskMove, to other nodes only.
const DiskMovePath = "/cluster/balance/disk-move"

// DiskMoveState answers DiskMovePath.
type DiskMoveState struct {
	Done    bool   `json:"done,omitempty"`
	Refusal string `json:"refusal,omitempty"`
}

func usable(d persistence.DiskInfo) bool {
	return d.Offline == "" && !d.ReadOnly && !d.Cordoned && !d.Draining
}

// volumes returns one usable directory of each volume.
func volumes(disks []persistence.DiskInfo) (list []persistence.DiskInfo) {
	for _, d := range disks {
		if usable(d) && !slices.ContainsFunc(list, func(other persistence.DiskInfo) bool { return other.Device == d.Device }) {
			list = append(list, d)
		}
	}
	return list
}

func isSlow(d persistence.DiskInfo) bool { return d.Slow }

func (s *Service) logsByName() map[string]*persistence.Log {
	logs := map[string]*persistence.Log{}
	for _, log := range s.env.Store.RaftLogs() {
		logs[log.Name()] = log
	}
	return logs
}

// planDisks plans the moves between this node's volumes.
func (s *Service) planDisks(image *controller.Image, node int32, tolerancePercent int) []planner.DiskMove {
	all := s.env.Store.Disks()
	var disks []planner.Disk
	indexOf := map[string]int{} // in disks, by directory
	for i, volume := range slices.DeleteFunc(volumes(all), isSlow) {
		disks = append(disks, planner.Disk{Dir: volume.Dir, FreeBytes: volume.Room})
		for _, d := range all {
			if usable(d) && d.Device == volume.Device {
				indexOf[d.Dir] = i
			}
		}
	}
	var replicas []planner.Replica
	logs := s.logsByName()
	for _, t := range image.Topics() {
		for index := range int32(len(t.Partitions)) {
			log := logs[partition.LogName(t.ID, index)]
			if log == nil || !slices.Contains(t.Partitions[index].Replicas, node) {
				continue
			}
			if bytes, ok := bytesByDisk(log.Location(), indexOf, len(disks)); ok {
				replicas = append(replicas, planner.Replica{Topic: t.Name, Partition: index, Bytes: bytes})
			}
		}
	}
	return planner.PlanDisks(node, disks, replicas, float64(tolerancePercent)/100)
}

// bytesByDisk returns false for a log that is moving, or has bytes on a disk that takes no part.
func bytesByDisk(at persistence.Location, indexOf map[string]int, disks int) ([]int64, bool) {
	bytes := make([]int64, disks)
	for dir, n := range at.Bytes {
		i, ok := indexOf[dir]
		if !ok {
			return nil, false
		}
		bytes[i] += n
	}
	return bytes, !at.Moving
}

// ServeDiskMove starts a move on this node, or says how it stands.
func (s *Service) ServeDiskMove(_ context.Context, m planner.DiskMove) (DiskMoveState, error) {
	b, err := s.broker()
	if err != nil {
		return DiskMoveState{}, err
	}
	var log *persistence.Log
	if t, ok := b.Catalog.Controller().Image().Topic(m.Topic); ok {
		log = s.logsByName()[partition.LogName(t.ID, m.Partition)]
	}
	if err := s.moveLog(log, m.Dir); err != nil {
		return DiskMoveState{Refusal: err.Error()}, nil
	}
	return DiskMoveState{Done: !log.Location().Moving}, nil
}

// moveLog can be repeated, and then fails if the move can no longer end.
func (s *Service) moveLog(log *persistence.Log, dir string) error {
	if log == nil {
		return errors.New("the replica is gone")
	}
	if slices.ContainsFunc(s.env.Store.Disks(), func(d persistence.DiskInfo) bool { return d.Dir == dir && d.Slow }) {
		return fmt.Errorf("%s is slow", dir)
	}
	return s.env.Store.MoveLog(log, dir)
}

// advanceDiskMoves has each node work on its first move, and takes those that have ended off j.
func (s *Service) advanceDiskMoves(ctx context.Context, j *job) error {
	for _, m := range j.activeDiskMoves() {
		member, err := s.env.Peers.Find(fmt.Sprint(m.Node))
		if err != nil {
			j.endDiskMove(m, err.Error())
			continue
		}
		states, err := ask[DiskMoveState](ctx, s.env.Peers, []peerhttp.Member{member}, DiskMovePath, m)
		if err != nil {
			return err
		}
		if state := states[m.Node]; state.Done || state.Refusal != "" {
			j.endDiskMove(m, state.Refusal)
		}
	}
	return nil
}
