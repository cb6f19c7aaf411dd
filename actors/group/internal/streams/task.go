package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Task is one partition of a subtopology's inputs.
type Task struct {
	Subtopology int32 // an index into Topology.Subtopologies
	Partition   int32
}

// MarshalText writes a task as Kafka Streams does: 0_3.
func (t Task) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%d_%d", t.Subtopology, t.Partition), nil
}

// UnmarshalText reads what MarshalText wrote.
func (t *Task) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%d_%d", &t.Subtopology, &t.Partition)
	return err
}

func compareTasks(a, b Task) int {
	return cmp.Or(cmp.Compare(a.Subtopology, b.Subtopology), cmp.Compare(a.Partition, b.Partition))
}

// Role is how a member has a task. The numbers are stored.
type Role int8

// The roles. Kafka 4.4 assigns no warm-up tasks.
const (
	Unassigned Role = iota
	Standby         // it keeps a copy of the task's state
	Active          // it processes the task's records
)

// Assignment is the tasks of one member.
type Assignment map[Task]Role

// Tasks are those that a has in a role, sorted.
func (a Assignment) Tasks(role Role) (tasks []Task) {
	for task, has := range a {
		if has == role {
			tasks = append(tasks, task)
		}
	}
	slices.SortFunc(tasks, compareTasks)
	return tasks
}

// Owned returns the tasks that a heartbeat reports, or nil if it has no report.
func (t Topology) Owned(b *kmsg.StreamsGroupHeartbeatRequest) (Assignment, error) {
	if b.ActiveTasks == nil {
		return nil, nil
	}
	owned := Assignment{}
	err := cmp.Or(t.addTasks(owned, b.WarmupTasks, Standby), t.addTasks(owned, b.StandbyTasks, Standby), t.addTasks(owned, b.ActiveTasks, Active))
	return owned, err
}

func (t Topology) addTasks(to Assignment, list []kmsg.TaskIDs, role Role) error {
	for _, ids := range list {
		at, known := t.index(ids.SubtopologyID)
		if !known {
			return fmt.Errorf("the topology has no subtopology %.100q", ids.SubtopologyID)
		}
		for _, partition := range ids.Partitions {
			to[Task{int32(at), partition}] = role
		}
	}
	return nil
}

// Wire returns a for a response. No list is nil, which would mean "unchanged".
func (t Topology) Wire(a Assignment) kmsg.StreamsAssignment {
	return kmsg.StreamsAssignment{ActiveTasks: t.taskIDs(a.Tasks(Active)), StandbyTasks: t.taskIDs(a.Tasks(Standby)), WarmupTasks: []kmsg.TaskIDs{}}
}

func (t Topology) taskIDs(sorted []Task) []kmsg.TaskIDs {
	list := []kmsg.TaskIDs{}
	for i, task := range sorted {
		if i == 0 || task.Subtopology != sorted[i-1].Subtopology {
			list = append(list, kmsg.TaskIDs{SubtopologyID: t.Subtopologies[task.Subtopology].ID})
		}
		last := &list[len(list)-1]
		last.Partitions = append(last.Partitions, task.Partition)
	}
	return list
}

// Partitions returns the existing input partitions of sorted tasks, by topic.
func (t Topology) Partitions(tasks []Task, existing PartitionCount) map[string][]int32 {
	partitions := map[string][]int32{}
	for _, ids := range t.taskIDs(tasks) {
		at, _ := t.index(ids.SubtopologyID)
		for _, topic := range t.Subtopologies[at].Inputs() {
			if n, _ := slices.BinarySearch(ids.Partitions, existing(topic)); n > 0 {
				partitions[topic] = ids.Partitions[:n]
			}
		}
	}
	return partitions
}

// Offsets are sums of the changelog offsets of tasks, as a member reports them.
type Offsets map[Task]int64

// ParseOffsets skips unknown subtopologies: a disk may hold the state of an earlier topology.
func (t Topology) ParseOffsets(wire []kmsg.TaskOffset) Offsets {
	offsets := Offsets{}
	for _, o := range wire {
		if at, known := t.index(o.SubtopologyID); known && len(offsets) < MaxTasks {
			offsets[Task{int32(at), o.Partition}] = o.Offset
		}
	}
	return offsets
}

// WireOffsets returns offsets for a response.
func (t Topology) WireOffsets(offsets Offsets) (wire []kmsg.TaskOffset) {
	for _, task := range slices.SortedFunc(maps.Keys(offsets), compareTasks) {
		wire = append(wire, kmsg.TaskOffset{SubtopologyID: t.Subtopologies[task.Subtopology].ID, Partition: task.Partition, Offset: offsets[task]})
	}
	return wire
}
