package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Status tells a member of a condition of its group.
type Status = kmsg.StreamsGroupHeartbeatResponseStatus

// The codes of a Status.
const (
	StaleTopology int8 = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// NewStatus formats a status.
func NewStatus(code int8, format string, args ...any) Status {
	return Status{StatusCode: code, StatusDetail: fmt.Sprintf(format, args...)}
}

// Layout is a topology applied to the topics of a cluster. With a Problem it has no tasks.
type Layout struct {
	Problem *Status
	Missing []kmsg.TopicInfo // the internal topics to create
	Tasks   []int32          // how many, by subtopology

	partitions map[string]int32 // of the internal topics
}

// PartitionCount returns 0 for a topic that does not exist.
type PartitionCount func(topic string) int32

func notReady(code int8, format string, args ...any) Layout {
	return Layout{Problem: new(NewStatus(code, format, args...))}
}

// Configure derives the tasks and the sizes of the internal topics from the existing topics.
func (t Topology) Configure(existing PartitionCount) Layout {
	if missing := t.missingSources(existing); len(missing) > 0 {
		return notReady(MissingSourceTopics, "Source topics %s are missing.", summarize(missing))
	}
	l, err := t.derive(existing)
	if err != nil {
		return notReady(IncorrectlyPartitionedTopics, "%v", err)
	}
	missing := map[string]InternalTopic{}
	for _, s := range t.Subtopologies {
		for _, topic := range slices.Concat(s.RepartitionSources, s.Changelogs) {
			has, needs := existing(topic.Name), l.partitions[topic.Name]
			if has == 0 {
				missing[topic.Name] = topic
			} else if has != needs {
				return notReady(IncorrectlyPartitionedTopics, "internal topic %s has %d partitions and needs %d; reset the application", topic.Name, has, needs)
			}
		}
	}
	if len(missing) == 0 {
		return l
	}
	names := slices.Sorted(maps.Keys(missing))
	waiting := notReady(MissingInternalTopics, "Internal topics are missing: %s", summarize(names))
	for _, name := range names {
		waiting.Missing = append(waiting.Missing, missing[name].info(l.partitions[name]))
	}
	return waiting
}

// Has reports whether a task exists.
func (l Layout) Has(task Task) bool {
	return int(task.Subtopology) < len(l.Tasks) && task.Partition >= 0 && task.Partition < l.Tasks[task.Subtopology]
}

func (t Topology) missingSources(existing PartitionCount) (missing []string) {
	for _, s := range t.Subtopologies {
		for _, name := range s.Sources {
			if existing(name) == 0 {
				missing = append(missing, name)
			}
		}
	}
	return sortedSet(missing)
}

// derive needs all source topics to exist.
func (t Topology) derive(existing PartitionCount) (l Layout, err error) {
	if l.partitions, err = t.repartitionCounts(existing); err != nil {
		return l, err
	}
	t.keepExistingSizes(existing, l.partitions)
	count := func(topic string) int32 { return cmp.Or(existing(topic), l.partitions[topic]) }
	total := 0
	for _, s := range t.Subtopologies {
		if err := s.copartition(count, l.partitions); err != nil {
			return l, err
		}
		tasks := largest(s.Inputs(), count)
		for _, topic := range s.Changelogs {
			l.partitions[topic.Name] = max(l.partitions[topic.Name], tasks)
		}
		l.Tasks = append(l.Tasks, tasks)
		total += int(tasks)
	}
	if total > MaxTasks {
		return l, fmt.Errorf("the topology has %d tasks, and the limit is %d; split the application", total, MaxTasks)
	}
	return l, nil
}

// repartitionCounts gives each repartition topic without a fixed size that of its writer's largest input.
func (t Topology) repartitionCounts(existing PartitionCount) (map[string]int32, error) {
	counts := map[string]int32{}
	for _, s := range t.Subtopologies {
		for _, topic := range s.RepartitionSources {
			counts[topic.Name] = topic.Partitions
		}
	}
	t.propagateSizes(existing, counts)
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if counts[name] == 0 {
			return nil, fmt.Errorf("no source topic leads to repartition topic %s, so its partitions cannot be derived", name)
		}
	}
	return counts, nil
}

// propagateSizes completes counts. It visits the subtopologies in order, and one again only when
// an input has got its size, so that a long chain does not stall the coordinator.
func (t Topology) propagateSizes(existing PartitionCount, counts map[string]int32) {
	visited, done := make([]bool, len(t.Subtopologies)), make([]bool, len(t.Subtopologies))
	for slices.Contains(visited, false) {
		for i := range visited {
			if visited[i] {
				continue
			}
			visited[i] = true
			s := t.Subtopologies[i]
			size := s.inputSize(existing, counts)
			if size == 0 {
				continue
			}
			done[i] = true
			for _, name := range s.RepartitionSinks {
				counts[name] = cmp.Or(counts[name], size)
				if reader, read := t.readers[name]; read && !done[reader] {
					visited[reader] = false
				}
			}
		}
	}
}

// inputSize is that of the largest input with a known size, or 0.
func (s Subtopology) inputSize(existing PartitionCount, counts map[string]int32) int32 {
	size := largest(s.Sources, existing)
	for _, topic := range s.RepartitionSources {
		size = max(size, counts[topic.Name])
	}
	return size
}

// keepExistingSizes accepts the size that a repartition topic has, if it is derived from another
// one. Kafka's result for those depends on the order of a hash map, and Kafka may have created them.
func (t Topology) keepExistingSizes(existing PartitionCount, counts map[string]int32) {
	indirect := map[string]bool{}
	for _, s := range t.Subtopologies {
		for _, name := range s.RepartitionSinks {
			indirect[name] = len(s.RepartitionSources) > 0
		}
	}
	for _, s := range t.Subtopologies {
		for _, topic := range s.RepartitionSources {
			if indirect[topic.Name] && topic.Partitions == 0 {
				counts[topic.Name] = cmp.Or(existing(topic.Name), counts[topic.Name])
			}
		}
	}
}

// copartition resizes in derived the repartition topics that s joins with other topics.
func (s Subtopology) copartition(count PartitionCount, derived map[string]int32) error {
	flexible := map[string]bool{}
	for _, topic := range s.RepartitionSources {
		flexible[topic.Name] = topic.Partitions == 0
	}
	for _, group := range s.Copartitioned {
		fixed := slices.DeleteFunc(slices.Clone(group), func(name string) bool { return flexible[name] })
		size := largest(group, count)
		if len(fixed) > 0 {
			size = count(fixed[0])
		}
		for _, name := range group {
			if flexible[name] {
				derived[name] = size
			} else if count(name) != size {
				return fmt.Errorf("topics %s and %s are joined, and have %d and %d partitions; repartition one of them", fixed[0], name, size, count(name))
			}
		}
	}
	return nil
}

func largest(topics []string, count PartitionCount) (n int32) {
	for _, name := range topics {
		n = max(n, count(name))
	}
	return n
}

func summarize(topics []string) string {
	const shown = 3
	if len(topics) <= shown {
		return strings.Join(topics, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(topics[:shown], ", "), len(topics)-shown)
}

// The causes of a Diagnosis, as metrics label them.
const (
	CauseSourceTopics   = "missing_source_topics"
	CausePartitions     = "incorrectly_partitioned_topics"
	CauseInternalTopics = "missing_internal_topics"
	CauseStaleTopology  = "stale_topology"
)

// Diagnosis tells an operator why a group cannot work. The zero value means that it can.
type Diagnosis struct {
	Cause        string
	Detail, Next string
	// CreateFailure is why the internal topics were not created, if that is known.
	CreateFailure string
}

func (d Diagnosis) String() string {
	if d.CreateFailure != "" {
		return fmt.Sprintf("%s, and cannot be created: %s. Correct that, and the next heartbeat creates them", d.Detail, d.CreateFailure)
	}
	return d.Detail + ". " + d.Next
}

// Diagnose explains the layout's Problem.
func (l Layout) Diagnose() Diagnosis {
	if l.Problem == nil {
		return Diagnosis{}
	}
	detail := strings.TrimSuffix(l.Problem.StatusDetail, ".")
	switch l.Problem.StatusCode {
	case MissingSourceTopics:
		return Diagnosis{Cause: CauseSourceTopics, Detail: detail, Next: "Create them with sluice topic create, or correct their names in the application"}
	case MissingInternalTopics:
		return Diagnosis{Cause: CauseInternalTopics, Detail: detail, Next: "The application's log says why they are not created"}
	}
	return Diagnosis{Cause: CausePartitions, Detail: detail, Next: "sluice topic describe shows a topic's partitions"}
}

// DiagnoseStale explains that the members on staleHosts, one each, have an older topology than their group.
func DiagnoseStale(staleHosts []string, members int) Diagnosis {
	if len(staleHosts) == 0 {
		return Diagnosis{}
	}
	detail := fmt.Sprintf("the topology is out of date on %d of its %d members", len(staleHosts), members)
	return Diagnosis{Cause: CauseStaleTopology, Detail: detail, Next: "Upgrade or stop the instance on " + slices.Min(staleHosts) + ", and any like it"}
}
